"""Prints how many distinct crash points a search hits in its first CPU minute: script_crash_points.py FILE.

The boots count. The seed that passes the minute does not, and failures do not end the search.
"""

import itertools
import os
import re
import sys
from contextlib import closing
from pathlib import Path

import cpu
from moved import Experiment

from shoal.scenario.files.load import load

POINT = re.compile(r"just (before|after) (\w+) \d+ of (\S+)")


def main():
    scenario, points = load(Path(sys.argv[1])), set()
    cpu.adopt_orphans()
    with closing(Experiment(scenario)) as experiment:
        end_s = cpu.tree_s(os.getpid()) + 60
        for seed in itertools.count():
            result = experiment.play_from_snapshot(scenario, seed)
            assert result.guest is not None, result.undecided
            if cpu.tree_s(os.getpid()) > end_s:
                break
            points.update(point for fault in result.faults for point in POINT.findall(fault.what))
    print(len(points))


if __name__ == "__main__":
    main()
