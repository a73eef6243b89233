"""python -m tests.tools.known_truth.replies COUNT [--cuts]"""

import argparse
import sys
from collections import Counter

from shoal.cli.seed_ranges import is_seed_count, parse_seeds
from tests.tools.known_truth.replies.cases import PAIRS, drawn
from tests.tools.known_truth.replies.play import CONVERSATIONS, cuts, played


def main(arguments: list[str]) -> int:
    """Exit code 0 if each wrong store and each right twin gets its true verdict."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.known_truth.replies")
    parser.add_argument("seeds", help="a count (starting at 1), or ranges: 1-100, 3,7,20-25")
    parser.add_argument("--cuts", action="store_true", help="also cut each driver's replies at every byte")
    options = parser.parse_args(arguments)
    seeds = range(1, int(options.seeds) + 1) if is_seed_count(options.seeds) else parse_seeds(options.seeds)
    counts: Counter[tuple[str, str]] = Counter()
    mistakes = 0
    for run in (played(case) for seed in seeds for case in drawn(seed)):
        counts[run.truth, run.result.verdict.word] += 1
        if run.mistake:
            mistakes += 1
            print(f"{run.mistake}\n  {run.case}\n  {run.result.sentence}", flush=True)
    for (truth, word), count in sorted(counts.items()):
        print(f"truth: {truth:10} verdict: {word:10} {count:6,}")
    print(f"{mistakes} of {counts.total():,} runs have a mistake")
    if options.cuts:
        found = [each for system, model in PAIRS if model in CONVERSATIONS for each in cuts(system, model)]
        wrong = [*filter(None, found)]
        print(*wrong, f"{len(wrong)} of {len(found):,} cut conversations have a mistake", sep="\n")
        mistakes += len(wrong)
    return int(bool(mistakes))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
