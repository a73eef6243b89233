"""In CI, each test function runs at least one case, and each `further` case has its turn."""

import random
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.turns import TURNS, waiting_cases

SAMPLE = """
import pytest

@pytest.mark.further
@pytest.mark.parametrize("case", range(3))
def test_only_further(case): pass

def test_ordinary(): pass
"""


@pytest.mark.parametrize("seed", range(5))
def test_every_function_runs_in_each_turn_and_every_case_in_some_turn(seed):
    rng = random.Random(seed)
    cases = {}
    for function in range(20):
        ordinary_count = rng.choice((0, 1))
        for index in range(rng.choice((1, 2, 7, 100))):
            cases[f"test_{function}[{index}]"] = index >= ordinary_count
    further = {case for case, is_further in cases.items() if is_further}
    never_run = set(cases)
    for turn in range(seed, seed + TURNS):
        waiting = waiting_cases(cases.items(), turn)
        assert waiting <= further
        assert len(waiting) > len(further) / 2
        assert len({case.partition("[")[0] for case in cases.keys() - waiting}) == 20
        never_run &= waiting
    assert never_run == set()


def test_a_costly_second_case_runs_in_only_one_turn():
    cases = [("test_system[play]", True), ("test_system[sim]", True)]
    turns = [turn for turn in range(TURNS) if "test_system[sim]" not in waiting_cases(cases, turn)]
    assert len(turns) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("options", "summary"), [((), "4 passed"), (("--turn=2dfa",), "2 passed, 2 desel")])
def test_the_option_deselects_cases(tmp_path, options, summary):
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    command = [sys.executable, "-m", "pytest", "-p", "tests.support.turns", *options, tmp_path]
    done = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True)
    assert summary in done.stdout
