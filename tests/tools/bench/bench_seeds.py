"""The CPU time of simulations, against the release. Both versions play the release's files."""

import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from pathlib import Path

from tests.tools.bench import bench_growth
from tests.tools.bench.figures import COST_MAX, Benchmark, Row, Section, Ways
from tests.tools.bench.versions import RELEASE, both

EXAMPLES = RELEASE.root / "examples"
MAELSTROM = (
    *("maelstrom", "test", "--bin", RELEASE.root / "tests/shoal/maelstrom/programs/gossip.py"),
    *("-w", "broadcast", "--node-count", "5", "--topology", "line", "--time-limit", "26", "--rate", "15"),
    *("--nemesis", "partition", "--nemesis-interval", "2", "--seeds", "4"),
)
HOSTS = "{title: Many hosts, nodes: 1000, lasts: 0s, invariants: [views]}"


@contextmanager
def command(*words: str | Path) -> Iterator[Ways]:
    """A `shoal` command that must pass."""
    yield both(lambda version: version.cpu_s(*words))


@contextmanager
def hosts() -> Iterator[Ways]:
    """A swarm that forms, until all hosts have the same view of it."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "hosts.yaml").write_text(HOSTS)
        with command("sim", f"{folder}/hosts.yaml") as ways:
            yield ways


def _command(name: str, ways: Callable[[], AbstractContextManager[Ways]], what: str) -> Benchmark:
    return Benchmark(name, ways, (Row(what, "CPU s", most=COST_MAX),), shares_core=True)


def _steady(what: str, key: str) -> Row:
    return Row(what, "CPU ms", f"checkout.{key}", f"release.{key}", most=COST_MAX)


SECTION = Section(
    "Simulations",
    """
The rows in seconds give the CPU time of a whole command. The rows in milliseconds leave out the start of the
hosts, and so are the better guide to a long search.
""",
    (
        _command(
            "scenarios",
            partial(command, "sim", EXAMPLES / "partition.yaml", "--seeds", "16"),
            "simulator: 16 seeds of `examples/partition.yaml`",
        ),
        _command(
            "programs",
            partial(command, "sim", EXAMPLES / "own-program/partition.yaml", "--seeds", "4"),
            "simulator: 4 seeds of the Python programs in `examples/own-program/partition.yaml`",
        ),
        _command(
            "maelstrom",
            partial(command, *MAELSTROM),
            "Maelstrom: 4 seeds of broadcast under partitions, five nodes in Python",
        ),
        _command("hosts", hosts, "simulator: the start of 1,000 hosts"),
        Benchmark(
            "update",
            lambda: nullcontext(both(lambda version: version.script("script_update.py"))),
            (
                Row(
                    "a virtual second of a rolling update of 1,000 tasks on 50 hosts", "CPU ms", most=COST_MAX
                ),
            ),
            shares_core=True,
        ),
        Benchmark(
            "virtual-time",
            lambda: nullcontext(both(lambda version: version.script("script_virtual_time.py"))),
            (
                _steady("a virtual second of three Python programs with ten heartbeats", "election"),
                _steady("a virtual second of three Python programs with 30 HTTP requests", "http"),
                _steady("a virtual second of three stub programs with one ping each", "pings"),
                _steady("the start of a simulated Python program, beyond that of a stub program", "start"),
            ),
            shares_core=True,
        ),
        bench_growth.BENCHMARK,
    ),
)
