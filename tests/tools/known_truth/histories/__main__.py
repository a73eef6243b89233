"""python -m tests.tools.known_truth.histories SEEDS"""

import argparse
import sys
from collections import Counter

from shoal.cli.seed_ranges import is_seed_count, parse_seeds
from shoal.scenario.results.failure_ids import failure_id
from tests.tools.known_truth.histories.properties import drawn, trials


def main(arguments: list[str]) -> int:
    """Exit code 0 if the accepted bugs and the right twins pass, and nothing else does."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.known_truth.histories")
    parser.add_argument("seeds", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25")
    given = parser.parse_args(arguments).seeds
    seeds = range(1, int(given) + 1) if is_seed_count(given) else parse_seeds(given)
    counts: Counter[tuple[str, str]] = Counter()
    broken = 0
    for case in map(drawn, seeds):
        for trial in trials(case):
            verdict = trial.result.verdict
            counts[trial.what, verdict.word] += 1
            if trial.is_broken:
                broken += 1
                ids = [*map(failure_id, verdict.findings)]
                print(f"{trial.what}: {verdict.word} {ids}\n  {case}\n  {verdict}", flush=True)
    for (what, word), count in sorted(counts.items()):
        print(f"{what:22} {word:10} {count:6,}")
    print(f"{broken} of {counts.total():,} histories break a property")
    return int(bool(broken))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
