"""Well-known libraries do nothing new in three seeds; planted bugs are found, and replayed byte for byte."""

import os
import subprocess
import sys

import pytest

from tests.support.choice import by_suite, for_releases
from tests.tools.programs_under_test.libraries import LIBRARIES
from tests.tools.programs_under_test.planted import BUGS, SEEDS_MAX

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [1, *for_releases([2, 7])])
@pytest.mark.parametrize("name", LIBRARIES)
@pytest.mark.long
def test_a_library_does_only_what_the_documentation_says(name: str, seed: int) -> None:
    library = LIBRARIES[name]
    run = library.play(seed)
    assert any(operation.function != "state" for operation in run.history)
    assert {kind: text for kind, text in library.judge(run).items() if kind not in library.known} == {}


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", by_suite(BUGS, long=["acknowledged-early"]))
def test_a_planted_bug_is_found_and_replayed(name: str) -> None:
    bug = BUGS[name]
    seed = bug.find()
    assert seed, f"{name} was not found in {SEEDS_MAX} seeds"
    run = bug.play(seed)
    command = [sys.executable, "-m", "tests.tools.programs_under_test", name, "--seeds", str(seed), "--story"]
    again = subprocess.run(command, env=os.environ | {"PYTHONHASHSEED": "7"}, capture_output=True, check=True)
    assert again.stdout.decode() == f"{run.story()}wrong: {bug.judge(run)}\n"
    assert not bug.judge(bug.play(seed, is_planted=False))
