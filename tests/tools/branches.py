"""Compares branches of programs in C, Go and Java with their runs from boot.

    python -m tests.tools.branches 100

Equal runs have the same system calls at the same times, and the same result, logs and recording.
"""

import argparse
import sys
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import closing
from pathlib import Path

from shoal.engines.choice import load_scenario_and_choose_engine
from shoal.engines.guest.experiment import Experiment
from shoal.engines.guest.kernel.build import find_or_build_kernel
from shoal.engines.progress import Progress
from shoal.scenario.results.result import Result
from tests.shoal.engines.guest.compiling import compile_programs
from tests.shoal.engines.guest.scenarios import BRANCHING


def difference(branch: Result, booted: Result) -> str:
    """Return why a branch is not known to equal its run from boot, or ""."""
    if branch.guest is None or booted.guest is None:
        return f"a run did not end: {'; '.join((*branch.undecided, *booted.undecided))}"
    if not branch.steps:
        return "the timeline was not played"
    return "" if branch.guest == booted.guest else f"the branch is {branch.guest}, and not {booted.guest}"


def compare(folder: Path, seeds: Iterable[int]) -> Iterator[tuple[Result, str]]:
    """Yield the branch of each seed, and its difference. ``folder`` has the programs in app/."""
    (folder / "it.yaml").write_text(BRANCHING)
    scenario, _ = load_scenario_and_choose_engine(folder / "it.yaml")
    with closing(Experiment(scenario)) as experiment:
        for seed in seeds:
            branch = experiment.play_from_snapshot(scenario, seed)
            yield branch, difference(branch, experiment.play(scenario, seed))


def main() -> int:
    """Compare the seeds that the command line names, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.branches", description=__doc__)
    parser.add_argument("count", type=int, help="how many seeds to compare")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    chosen = parser.parse_args()
    if chosen.count < 1 or chosen.first < 0:
        parser.error("compare at least one seed, from 0 on")
    find_or_build_kernel(Progress(), downloads=True)
    equal = 0
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "app").mkdir()
        compile_programs(Path(folder, "app"))
        for branch, problem in compare(Path(folder), range(chosen.first, chosen.first + chosen.count)):
            equal += not problem
            said = problem or f"equal, {branch.guest.calls:,} system calls, {branch.verdict.word}"
            print(f"seed {branch.seed}: {said}", flush=True)
    print(f"{equal} of {chosen.count} branches equal their runs from boot")
    return int(equal < chosen.count)


if __name__ == "__main__":
    sys.exit(main())
