"""`shoal try` on the shop with and without its bugs, on a service with PostgreSQL, and on ten services."""

import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from tests.support.addresses import free_port
from tests.tools.bench import memory
from tests.tools.bench.figures import COST_MAX, Benchmark, Row, Section, Ways
from tests.tools.bench.networks import require
from tests.tools.bench.versions import CHECKOUT, HERE, Version, both
from tests.tools.yardstick.runs import folders
from tests.tools.yardstick.table import ORDER_AND_STOCK

SHOP = CHECKOUT.root / "examples/buggy-shop"
BUGS = "TIMEOUT", "RESOLVE", "RETRY", "RECONNECT"
TIMEOUT_S = 3600
MEMORY_GIB = 1.5


@dataclass(frozen=True)
class Project:
    """A Compose project, which consists of folders that are copied over each other."""

    folders: tuple[Path, ...]
    variables: dict[str, str]
    exit_code: int = 0
    tests: tuple[str | Path, ...] = (CHECKOUT.programs / "pytest", "-p", "no:cacheprovider", "tests")
    port_variable: str = "SHOP_PORT"


BUGGY = Project((SHOP,), dict.fromkeys(BUGS, "bug"), exit_code=1)
REPAIRED = Project((SHOP,), dict.fromkeys(BUGS, "fixed"))
TEN = Project((HERE / "ten_services",), {})


def run_try(project: Project, shoal: Sequence[str | Path], prefix: Path) -> tuple[int, dict[str, float]]:
    """Try a copy of a project with the command ``shoal``. Return the exit code, and the figures.

    Times are in seconds, and the peak of memory is in GiB. The output goes to PREFIX.json and PREFIX.err.
    """
    figures = {}
    port = {project.port_variable: str(free_port("127.0.0.1", socket.SOCK_STREAM))}
    with (
        tempfile.TemporaryDirectory() as folder,
        open(f"{prefix}.json", "w") as result,
        open(f"{prefix}.err", "w", buffering=1) as progress,
        memory.sampled_gib() as samples,
    ):
        copy = Path(folder, project.folders[-1].name)
        for part in project.folders:
            shutil.copytree(part, copy, dirs_exist_ok=True)
        begun = time.monotonic()
        with subprocess.Popen(
            [*shoal, "try", "--json", "--", *project.tests],
            cwd=copy,
            env=os.environ | project.variables | port,
            stdin=subprocess.DEVNULL,
            stdout=result,
            stderr=subprocess.PIPE,
            text=True,
        ) as process:
            try:
                for line in process.stderr:
                    progress.write(line)
                    if line.startswith("ERROR"):
                        figures.setdefault("first", time.monotonic() - begun)
                process.wait()
            finally:
                process.terminate()
        figures["whole"] = time.monotonic() - begun
    return process.returncode, figures | {"memory": max(samples, default=0)}


def measure(project: Project, version: Version) -> dict[str, float]:
    """Return the figures of a run, which must reach its end and the right verdict."""
    with tempfile.TemporaryDirectory() as folder:
        code, figures = run_try(project, [version.programs / "shoal"], Path(folder, "try"))
        said = Path(folder, "try.err").read_text()[-2000:]
        assert code == project.exit_code, f"shoal try exits with {code}, not {project.exit_code}\n{said}"
        stopped = json.loads(Path(folder, "try.json").read_text())["stopped"]
        assert not stopped, f"shoal try has stopped early: {stopped}"
    return figures


@contextmanager
def with_redis(project: Project) -> Iterator[Ways]:
    require("redis-server")
    yield both(partial(measure, project)) | {"limit": lambda: MEMORY_GIB}


@contextmanager
def shop() -> Iterator[Ways]:
    require("redis-server")
    yield {"checkout": partial(measure, BUGGY, CHECKOUT)}


@contextmanager
def with_postgres() -> Iterator[Ways]:
    assert any(Path("/usr/lib/postgresql").glob("*/bin/postgres")), "install Debian's postgresql"
    project = Project(
        folders(ORDER_AND_STOCK),
        ORDER_AND_STOCK.variables("fixed"),
        tests=(CHECKOUT.programs / "python", "smoke.py", ORDER_AND_STOCK.tests),
        port_variable="PORT",
    )
    yield both(partial(measure, project))


def _whole(name: str) -> Row:
    return Row(f"{name}: the whole command", "s", "checkout.whole", "release.whole", most=COST_MAX)


def _memory(name: str) -> Row:
    return Row(f"{name}: peak memory, against {MEMORY_GIB} GiB", "GiB", "checkout.memory", "limit", most=1)


def _benchmark(name: str, ways: Callable[[], AbstractContextManager[Ways]], *rows: Row) -> Benchmark:
    return Benchmark(name, ways, rows, timeout_s=TIMEOUT_S, is_default=False)


SECTION = Section(
    "Trying a project",
    """
[`shoal try`](experiments/try.md) runs on `examples/buggy-shop`, with its four bugs and after their repair.
It also runs on two projects that pass: a web service with pooled connections to PostgreSQL, and ten services
with 17 links, whose tests take 2 s. Memory is the sum of the PSS of all processes that the command has
started, including the
containers and the tests. It is sampled every 3 s.
""",
    (
        Benchmark(
            "try-shop",
            shop,
            (
                Row("`shoal try` on `examples/buggy-shop`, in one run", "s", "checkout.whole", baseline=""),
                Row("its first error", "s", "checkout.first", baseline=""),
                Row("its peak memory", "GiB", "checkout.memory", baseline=""),
            ),
            timeout_s=TIMEOUT_S,
        ),
        _benchmark(
            "try-buggy",
            partial(with_redis, BUGGY),
            Row("buggy shop: the first error", "s", "checkout.first", "release.first", most=COST_MAX),
            _whole("buggy shop"),
            _memory("buggy shop"),
        ),
        _benchmark(
            "try-repaired",
            partial(with_redis, REPAIRED),
            _whole("repaired shop"),
            _memory("repaired shop"),
        ),
        _benchmark("try-postgres", with_postgres, _whole("a web service with PostgreSQL")),
        _benchmark("try-ten", partial(with_redis, TEN), _whole("ten services")),
    ),
)
