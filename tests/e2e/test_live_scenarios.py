"""Every example and some incidents on a real cluster, as the command plays them: the story is the same.

What the simulated world makes of them is in tests/shoal/scenario/test_examples.py and
tests/shoal/scenario/incidents.
"""

import json
import subprocess
from collections.abc import Iterator
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from shoal.scenario.files.load import load
from shoal.scenario.incidents.incident import incident, names
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from tests.e2e.side_by_side import Environment, side_by_side
from tests.support.warm_command import warm_shoal

EXAMPLES = Path(__file__).parents[2] / "examples"
PLAY_S = 150.0
"""Start, story, recovery and end, on a machine that does other things too."""

pytestmark = [pytest.mark.alone, pytest.mark.long, pytest.mark.timeout(400)]


@dataclass(frozen=True)
class Play:
    """One scenario, and the command that plays it."""

    name: str
    command: tuple[str, ...]
    lasts_s: float

    def __str__(self) -> str:
        return self.name


def lasting(scenario: Scenario) -> float:
    return planned_duration_of(scenario)


def plays() -> Iterator[Play]:
    for file in EXAMPLES.glob("**/*.yaml"):
        if file.parent.name == "buggy-shop":
            continue  # it is for `shoal try`, and has no scenario
        if file.parent.name == "project":
            continue  # it needs a registry: tests/node/images/test_project.py plays it
        if "gallery" in file.relative_to(EXAMPLES).parts:
            continue  # it needs images: test_gallery.py plays it
        scenario = load(file)
        if not scenario.chaos:  # by chance, one of these can fail: finding that is its purpose
            yield Play(file.stem, ("play", str(file)), lasting(scenario))
    for name in names()[::4]:  # test_incident_pages.py makes and fixes each on a real cluster
        found = incident(name)
        run = ("incident", "run", name, "--live")
        yield Play(f"{name}, as it was", run, lasting(found.faulty))
        if name == names()[0]:
            yield Play(f"{name}, fixed", (*run, "--fixed"), lasting(found.fixed))


LONGEST_FIRST = sorted(plays(), key=lambda play: (-play.lasts_s, play.name))


def played(play: Play, environment: Environment) -> dict[str, Any]:
    command = [warm_shoal(), *play.command, "--json"]
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=PLAY_S, env=environment, check=False
    )
    assert done.stdout, done.stderr
    return {"code": done.returncode, **json.loads(done.stdout)}


@pytest.fixture(scope="module")
def results(request: pytest.FixtureRequest, lab_home: Path) -> Iterator[dict[Play, Future[dict[str, Any]]]]:
    """Of all plays, as they come in."""
    with side_by_side(request, "play", played) as coming:
        yield coming


@pytest.mark.parametrize("play", LONGEST_FIRST, ids=str)
def test_it_plays_live_as_it_says(play: Play, results: dict[Play, Future[dict[str, Any]]]) -> None:
    result = results[play].result()
    story = "\n".join(f"{line['at']:9.3f} {line['who']:9} {line['what']}" for line in result["story"])
    assert result["world"] == "live"
    assert result["code"] == 0, story
    assert result["moments"] > 0, "the invariants were checked"
