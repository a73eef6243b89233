"""Plays users' programs with many seeds, and counts what is found.

python -m tests.tools.programs_under_test [NAME ...] [--seeds 1-1000] [--processes 2] [--story]

A name is a library, such as pysyncobj, or a planted bug, such as vote-forgotten; right:vote-forgotten is the
same program without the bug. With --story, everything that happens is told.
"""

import argparse
import sys
import time

from shoal.cli.seed_ranges import parse_seeds
from tests.tools.programs_under_test.explore import NAMES, explore, played
from tests.tools.programs_under_test.libraries import LIBRARIES
from tests.tools.programs_under_test.planted import BUGS


def main(arguments: list[str]) -> int:
    """Exit code 1 if a library does something new, a bug is not found, or a right program fails."""
    options = _options(arguments)
    seeds = options.seeds
    is_good = True
    for name in options.names or NAMES:
        if options.story:
            for seed in seeds:
                found, run = played(name, seed)
                print(
                    run.story(),
                    *(f"{kind}: {message}\n" for kind, message in found.items()),
                    sep="",
                    end="",
                )
            continue
        begun, shown = time.monotonic(), dict[str, list[int]]()
        for seed, found in explore(name, seeds, options.processes):
            for kind, message in found.items():
                if kind not in shown:
                    print(f"{name}, seed {seed}: {kind}: {message}", flush=True)
                shown.setdefault(kind, []).append(seed)
        rate = len(seeds) / (time.monotonic() - begun) * 60
        counts = (
            ", ".join(f"{kind} in {len(where)} (first {where[:5]})" for kind, where in shown.items())
            or "nothing found"
        )
        print(f"{name}: {len(seeds)} seeds, {counts} ({rate:.0f} seeds a minute)", flush=True)
        known = LIBRARIES[name].known if name in LIBRARIES else ("wrong",) if name in BUGS else ()
        is_good &= set(shown) <= set(known) and (name not in BUGS or bool(shown))
    return 0 if is_good else 1


def _options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.programs_under_test", description=str(__doc__).partition("\n")[0]
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(NAMES))
    parser.add_argument("--seeds", default="1-200", help="one seed, or ranges: 1-100 or 3,7,20-25")
    parser.add_argument("--processes", type=int, default=2)
    parser.add_argument("--story", action="store_true", help="tell all that happens")
    options = parser.parse_args(arguments)
    try:
        options.seeds = parse_seeds(options.seeds)
    except ValueError as error:
        parser.error(f"--seeds: {error}")
    if unknown := set(options.names) - set(NAMES):
        parser.error(f"there is no program {min(unknown)}: choose from {', '.join(NAMES)}")
    return options


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
