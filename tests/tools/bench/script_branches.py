"""Prints how many seeds the guest plays in a CPU minute: script_branches.py FILE FIRST_SEED."""

import json
import sys
from contextlib import closing
from functools import partial
from pathlib import Path
from statistics import mean

import cpu
from moved import Experiment

from shoal.scenario.files.load import load

BRANCHES, SEEDS_OF_ROOT = 4, 20


def main():
    scenario, first_seed = load(Path(sys.argv[1])), int(sys.argv[2])
    cpu.adopt_orphans()
    with closing(Experiment(scenario)) as experiment:

        def play(seed):
            result = experiment.play_from_snapshot(scenario, seed)
            assert result.guest is not None, result.undecided

        first_s = cpu.spent_s(partial(play, first_seed))  # it boots
        later_s = mean(cpu.spent_s(partial(play, first_seed + 1 + number)) for number in range(BRANCHES))
    root_s = first_s + (SEEDS_OF_ROOT - 1) * later_s
    print(json.dumps({"branch": 60 / later_s, "search": 60 * SEEDS_OF_ROOT / root_s}))


if __name__ == "__main__":
    main()
