"""Checks the verdicts of `shoal try` on generated projects. With `--pairs`, it checks `--accept`."""

import argparse
import multiprocessing
import os
import sys
from collections import Counter

from shoal.cli.seed_ranges import is_seed_count, parse_seeds
from tests.tools.known_truth.projects.draw import check_pair, check_project

MUST_PASS = ("right", "accepted")
PASSED_MIN, NAMED_MIN = 0.98, 0.9


def main(arguments):
    """Return 0 if no wrong project passes, no right one fails, and few are undecided or without a name."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.known_truth.projects")
    parser.add_argument("seeds", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25")
    parser.add_argument("--pairs", action="store_true", help="accept one bug, and plant another")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_args(arguments)
    seeds = range(1, int(options.seeds) + 1) if is_seed_count(options.seeds) else parse_seeds(options.seeds)
    counts, expected = Counter(), Counter()
    with multiprocessing.Pool(options.jobs, maxtasksperchild=20) as pool:
        for number, checks in enumerate(pool.imap(check_pair if options.pairs else check_project, seeds), 1):
            for truth, word, is_named, description in checks:
                counts[truth, word] += 1
                is_expected = word == "passed" if truth in MUST_PASS else is_named
                expected[truth in MUST_PASS, is_expected] += 1
                if not is_expected:
                    print(
                        f"{truth}, but {word}{'' if truth in MUST_PASS else ', not named'}: {description}",
                        flush=True,
                    )
            if number % 50 == 0:
                print(f"{number:,} of {len(seeds):,} seeds", file=sys.stderr, flush=True)
    for (truth, word), count in sorted(counts.items()):
        print(f"{truth:10} {word:10} {count:6,}")
    false = sum(word == ("failed" if truth in MUST_PASS else "passed") for truth, word in counts.elements())
    passed, named = (
        1 - expected[kind, False] / max(1, expected[kind, True] + expected[kind, False])
        for kind in (True, False)
    )
    print(f"{false} false verdicts; {passed:.1%} of right projects pass, and {named:.1%} of bugs are named")
    return int(bool(false) or passed < PASSED_MIN or named < NAMED_MIN)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
