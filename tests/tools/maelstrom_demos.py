"""Runs the demo programs of Maelstrom itself, each for its workload.

    python -m tests.tools.maelstrom_demos FOLDER

FOLDER is a checkout of https://github.com/jepsen-io/maelstrom. Programs of languages that are not installed
are left out, and the table says why. This tool builds nothing: first build the programs in Go and Java,
as their pages say.
"""

import shutil
import sys
from dataclasses import replace
from pathlib import Path

from shoal.cli.output import print_table
from shoal.course.maelstrom.network import Latency
from shoal.course.maelstrom.play import play
from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.settings import Limits, Settings
from shoal.course.maelstrom.workloads.workload import Options

DEMOS: tuple[tuple[str, str, str], ...] = (
    ("python/echo.py", "echo", "partition"),
    ("python/broadcast.py", "broadcast", "partition"),
    ("python/raft.py", "lin-kv", "partition"),
    ("js/echo.js", "echo", "partition"),
    ("js/echo_minimal.js", "echo", "partition"),
    ("js/gossip.js", "broadcast", "partition"),
    ("js/crdt_gset.js", "g-set", "partition"),
    ("js/crdt_pn_counter.js", "pn-counter", "partition"),
    ("js/crdt_pn_counter.js", "g-counter", "partition"),
    ("js/single_key_txn.js", "txn-list-append", ""),
    ("js/multi_key_txn.js", "txn-list-append", ""),
    ("ruby/echo.rb", "echo", ""),
    ("ruby/echo_full.rb", "echo", ""),
    ("ruby/broadcast.rb", "broadcast", ""),
    ("ruby/g_set.rb", "g-set", "partition"),
    ("ruby/pn_counter.rb", "pn-counter", "partition"),
    ("ruby/lin_kv_proxy.rb", "lin-kv", ""),
    ("ruby/raft.rb", "lin-kv", "partition"),
    ("ruby/datomic_list_append.rb", "txn-list-append", ""),
    ("go/cmd/maelstrom-echo/maelstrom-echo", "echo", ""),
    ("java/server", "echo", ""),
    ("java/broadcast", "broadcast", ""),
    ("java/g-set", "g-set", ""),
    ("java/g-counter", "g-counter", ""),
    ("java/txn-list-append", "txn-list-append", ""),
)
"""Program, workload, and a fault that it is made for."""
COMMANDS = {"ruby": "ruby", "js": "node", "java": "java"}
NODES = ("n0", "n1", "n2")
SETTINGS = Settings(
    workload="echo",
    options=Options(NODES, concurrency=2 * len(NODES)),
    time_limit_s=15.0,
    rate=10.0,
    latency=Latency(0.005),
    fault_interval_s=4.0,
    jail=Limits(),
)


def main(arguments: list[str]) -> int:
    """Run them all, or those whose path has the second argument in it. Exit code 0 if all pass."""
    folder, only = (
        Path(arguments[0]) / "demo" if arguments and arguments[0] else None,
        "".join(arguments[1:]),
    )
    if folder is None or not folder.is_dir():
        print(
            "name a checkout of jepsen-io/maelstrom: python -m tests.tools.maelstrom_demos FOLDER",
            file=sys.stderr,
        )
        return 2
    rows, failed = [], 0
    for program, workload, fault in DEMOS:
        if only not in program:
            continue
        language = program.partition("/")[0]
        result: Result | str
        if shutil.which(COMMANDS.get(language, "sh")) is None:
            result = f"left out: {COMMANDS[language]} is not installed"
        else:
            result = _run(folder / program, workload, fault)
        if isinstance(result, str):
            rows.append((program, workload, "", result))
            continue
        failed += not result.passed
        reasons = [mistake.sentence.splitlines()[0] for mistake in result.mistakes] or ["passed"]
        rows.append((program, workload, result.clock.partition(":")[0], reasons[0]))
        print(f"{program} {workload}: {reasons[0]}", file=sys.stderr)
    print_table(("PROGRAM", "WORKLOAD", "CLOCK", "RESULT"), rows)
    return 1 if failed else 0


def _run(program: Path, workload: str, fault: str) -> Result | str:
    try:
        choice = choose(str(program), [])
    except StartError as error:
        return f"left out: {error}"
    faults = (fault,) if fault else ()
    return play(replace(SETTINGS, workload=workload, faults=faults), choice, seed=1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
