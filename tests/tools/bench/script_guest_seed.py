"""Prints the CPU seconds of one seed in the guest kernel, from boot: script_guest_seed.py FILE SEED."""

import sys
from pathlib import Path

import cpu

from shoal.cluster.testbed.compose import read_model
from shoal.guest.experiment import Experiment
from shoal.scenario.files.load import load


def main():
    scenario = load(Path(sys.argv[1]), read_model=lambda files: read_model(files, sys.stderr.write))
    experiment = Experiment(scenario)

    def play():
        result = experiment.play(scenario, int(sys.argv[2]))
        assert result.guest is not None, result.undecided

    cpu.adopt_orphans()
    print(cpu.spent_s(play))


if __name__ == "__main__":
    main()
