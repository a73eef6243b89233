"""Every example is played, and what it says is so: at its nominal times."""

import itertools
from pathlib import Path

import pytest

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import load
from shoal.scenario.files.vary import read_grid
from shoal.scenario.results.result import Result
from tests.support.choice import one_in, sampled

FOLDER = Path(__file__).parents[3] / "examples"
EXAMPLES = sorted(FOLDER.glob("*.yaml"))
"""Those in folders have programs of their own: tests/e2e/test_live_scenarios.py plays them."""
NO_SCENARIOS = {*FOLDER.glob("**/compose.yaml"), FOLDER / "sites/three-regions.yaml"}


def why(result: Result) -> str:
    return "\n".join(failure.text for failure in result.failures)


def test_there_are_examples() -> None:
    assert len(EXAMPLES) >= 8


@pytest.mark.parametrize(
    "file",
    sampled(EXAMPLES, "name-server-silent", "drain", "clock-skew", "partition", "node-crash"),
    ids=lambda file: file.stem,
)
def test_an_example_plays_as_it_says(file: Path) -> None:
    result = play(load(file)).result
    assert result.passed, why(result)
    assert result.moments > 10, "the invariants were hardly looked at"


@pytest.mark.parametrize(
    "file",
    one_in(4, sorted({*FOLDER.glob("**/*.yaml")} - NO_SCENARIOS)),
    ids=lambda file: file.stem,
)
def test_an_example_says_first_what_to_expect(file: Path) -> None:
    scenario = load(file, point=next(read_grid(file).points()) or None)
    assert scenario.timeline or scenario.chaos or scenario.traffic[0].model
    lines = file.read_text().splitlines()
    comment = itertools.takewhile(lambda line: line.startswith("#"), lines)
    assert len(list(comment)) >= 4, "a comment at the top says what to expect and what it teaches"


def test_a_scenario_of_the_gallery_has_at_most_25_lines() -> None:
    files = {*FOLDER.glob("gallery/*/*.yaml")} - {*FOLDER.glob("**/compose.yaml")}
    assert max(len(file.read_text().splitlines()) for file in files) <= 25
