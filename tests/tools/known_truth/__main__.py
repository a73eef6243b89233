"""Checks verdicts against known truth: python -m tests.tools.known_truth SEEDS [--jobs N] [--undecided]"""

import argparse
import multiprocessing
import os
import sys
from collections import Counter

from shoal.cli.seed_ranges import is_seed_count, parse_seeds
from tests.tools.known_truth.cases import drawn
from tests.tools.known_truth.explore import checked

UNDECIDED_MAX = 0.05
"""Of the runs without a stall."""


def main(arguments: list[str]) -> int:
    """Exit code 0 if no run breaks a property, and few are undecided."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.known_truth")
    parser.add_argument("seeds", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--undecided", action="store_true", help="print the undecided runs without a stall")
    options = parser.parse_args(arguments)
    seeds = range(1, int(options.seeds) + 1) if is_seed_count(options.seeds) else parse_seeds(options.seeds)
    counts: Counter[tuple[bool, str, str]] = Counter()
    wrong = 0
    with multiprocessing.Pool(options.jobs, maxtasksperchild=20) as pool:
        for number, judged in enumerate(pool.imap(checked, map(drawn, seeds), 10), 1):
            store = (
                "right" if judged.case.is_right else "wrong, seen" if judged.is_visible else "wrong, not seen"
            )
            counts[bool(judged.case.stall), store, judged.word] += 1
            wrong += bool(judged.wrong)
            if judged.wrong or (options.undecided and judged.word == "undecided" and not judged.case.stall):
                print(
                    f"{judged.wrong or judged.word}\n  {judged.case}\n  {judged.said}",
                    flush=True,
                )
            if number % 100 == 0:
                print(f"{number:,} of {len(seeds):,} runs", file=sys.stderr, flush=True)
    for (stalls, store, word), count in sorted(counts.items()):
        print(f"{'with' if stalls else 'without':7} a stall  {store:16} {word:10} {count:6,}")
    calm = Counter(word for (stalls, _, word) in counts.elements() if not stalls)
    share = calm["undecided"] / max(1, calm.total())
    print(
        f"{wrong} of {len(seeds):,} runs break a property; {share:.1%} of those without a stall are undecided"
    )
    return int(bool(wrong) or share >= UNDECIDED_MAX)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
