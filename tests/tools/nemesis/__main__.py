"""Runs users and faults against one cluster, for some minutes. Exit code 1 if something was found.

python -m tests.tools.nemesis [--seconds 300] [--seed 1] [--nodes 5] [--users 6] [--simulated] [--log FILE]
"""

import argparse
import asyncio
import sys
from pathlib import Path

from tests.tools.nemesis.stress import StressPlan
from tests.tools.nemesis.worlds import live, simulated


def main() -> int:
    """Run the stress test and print a summary."""
    parser = argparse.ArgumentParser(prog="python -m tests.tools.nemesis")
    parser.add_argument("--seconds", type=float, default=300.0)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--nodes", type=int, default=5)
    parser.add_argument("--users", type=int, default=6, help="the clients that send requests")
    parser.add_argument("--simulated", action="store_true", help="on virtual time, where a seed tells all")
    parser.add_argument(
        "--log",
        type=Path,
        default=Path("nemesis.log"),
        help="who did what, a line each; the nodes' own logs lie beside it if something was found",
    )
    options = parser.parse_args()
    plan = StressPlan(options.seconds, options.users)
    with options.log.open("w", buffering=1) as lines:

        def emit(line: str) -> None:
            print(line, file=lines)
            if " FOUND " in line:
                print(line, flush=True)

        if options.simulated:
            history = simulated(options.seed, options.nodes, plan, emit)
        else:
            history = asyncio.run(
                live(options.seed, options.nodes, plan, emit, options.log.with_suffix(".logs"))
            )
    for line in history.memory:
        print(line)
    users, nemeses = history.counts["user"], history.counts["nemesis"]
    print(f"{users} requests, {nemeses} faults and their ends: {len(history.found)} problems ({options.log})")
    return 1 if history.found else 0


if __name__ == "__main__":
    sys.exit(main())
