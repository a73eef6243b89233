"""Every example on a real cluster, as the command plays it: the story is the same.

Their verdicts on virtual time are in tests/shoal/scenario/test_examples.py and
tests/shoal/scenario/incidents. test_play.py and tests/contract try the steps and faults on live
clusters, so most examples are left to releases.
"""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.scenario.files.load import load
from shoal.scenario.incidents.incident import names
from tests.support.warm_command import warm_shoal

EXAMPLES = Path(__file__).parents[2] / "examples"
NOT_HERE = {
    "buggy-shop": "test_try.py",
    "gallery": "test_gallery.py",
    "measure": "test_measured_etcd.py and test_own_generator.py",
    "own-program": "test_pages.py",
    "project": "tests/node/images/test_project.py",
    "sites": "test_links.py",
}
"""Folders of examples, and the tests that play them."""
IN_TEST_ALL = ("partition",)

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("lab_home")]


def commands() -> Iterator[object]:
    for file in sorted(EXAMPLES.glob("**/*.yaml")):
        is_here = file.relative_to(EXAMPLES).parts[0] not in NOT_HERE
        if is_here and not load(file).chaos:  # by chance, one of these can fail: finding that is its purpose
            marks = () if file.stem in IN_TEST_ALL else pytest.mark.release
            yield pytest.param(("play", str(file)), id=file.stem, marks=marks)
    # This tests the command. test_incident_pages.py makes and fixes each incident on a real cluster.
    yield pytest.param(("incident", "run", names()[0], "--live"), id="incident")


@pytest.mark.parametrize("command", list(commands()))
def test_it_plays_live_as_it_says(command: tuple[str, ...]) -> None:
    done = subprocess.run([warm_shoal(), *command, "--json"], capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    story = "\n".join(f"{line['at']:9.3f} {line['who']:9} {line['what']}" for line in result["story"])
    assert result["world"] == "live"
    assert result["moments"] > 0, "the invariants were checked"
    # Only a stall that the run has recorded may keep it from passing.
    doubts = result["undecided"]
    assert [doubt for doubt in doubts if not any(stall in doubt for stall in result["troubles"])] == [], story
    assert done.returncode == (3 if doubts else 0), story
