"""Compares network faults with their model: python -m tests.tools.fault_model SEEDS [--paths PATH ...]"""

import argparse
import sys
from functools import partial

from shoal.cli.seed_ranges import is_seed_count, parse_seeds
from tests.tools.fault_model import launched
from tests.tools.fault_model.cases import drawn
from tests.tools.fault_model.paths import PATHS, explore


def main(arguments: list[str]) -> int:
    """Exit code 0 if all cases agree with the model."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.fault_model")
    parser.add_argument("seeds", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25, 7-7")
    parser.add_argument("--paths", nargs="+", choices=[*PATHS, *launched.LAUNCHES], default=PATHS)
    options = parser.parse_args(arguments)
    seeds = range(1, int(options.seeds) + 1) if is_seed_count(options.seeds) else parse_seeds(options.seeds)
    wrong = 0
    for path in options.paths:
        play = launched.explore if path in launched.LAUNCHES else explore
        report = play(path, map(drawn, seeds), partial(print, f"{path}:", flush=True))
        wrong += len(report.disagreements)
        for name, count in sorted(report.counts.items()):
            print(f"{count:9,}  {name}")
        print(f"{path}: {len(report.disagreements)} of {report.played:,} cases disagree with the model")
    return int(bool(wrong))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
