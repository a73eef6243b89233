"""Plays seeds on the cluster "default" until one disagrees, and prints the result for launched.py."""

import argparse
import asyncio
import json
from collections import deque

from shoal.cluster.record import require_running_cluster
from tests.tools.fault_model.cases import drawn
from tests.tools.fault_model.paths import Report, play_on_one_swarm


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("seeds", nargs="+", type=int)
    parser.add_argument("--has-fast-path", action="store_true")
    options, report = parser.parse_args(), Report()
    cluster, cases = require_running_cluster("default"), deque(map(drawn, options.seeds))
    asyncio.run(play_on_one_swarm(cluster, cases, report, print, has_fast_path=options.has_fast_path))
    print(json.dumps([report.played, report.counts, "".join(report.disagreements.values())]))


if __name__ == "__main__":
    main()
