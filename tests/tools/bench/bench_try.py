"""`shoal try` on the shop of the examples, with and without its bugs, and on a project of ten services."""

from __future__ import annotations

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
from tests.tools.bench import own_cpu
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.networks import require
from tests.tools.bench.versions import CHECKOUT, HERE, Version, both

SHOP = CHECKOUT.root / "examples/buggy-shop"
BUGS = "TIMEOUT", "RESOLVE", "RETRY", "RECONNECT"
TIMEOUT_S = 3600


@dataclass(frozen=True)
class Project:
    """A Compose project that has a folder of tests, and publishes the port SHOP_PORT."""

    folder: Path
    variables: dict[str, str]
    exit_code: int = 0
    records_cpu: bool = False


BUGGY = Project(SHOP, dict.fromkeys(BUGS, "bug"), exit_code=1)
REPAIRED = Project(SHOP, dict.fromkeys(BUGS, "fixed"), records_cpu=True)
TEN = Project(HERE / "ten_services", {})


def run_try(project: Project, shoal: Sequence[str | Path], prefix: Path) -> tuple[int, dict[str, float]]:
    """Try a copy of a project with the command ``shoal``. Return the exit code, and figures in seconds.

    The output goes to PREFIX.json and PREFIX.err.
    """
    recording, figures = Path(f"{prefix}.perf"), {}
    recorder = own_cpu.recorder(recording) if project.records_cpu else []
    tests = CHECKOUT.programs / "pytest", "-p", "no:cacheprovider", "tests"
    port = {"SHOP_PORT": str(free_port("127.0.0.1", socket.SOCK_STREAM))}
    with (
        tempfile.TemporaryDirectory() as folder,
        open(f"{prefix}.json", "w") as result,
        open(f"{prefix}.err", "w", buffering=1) as progress,
    ):
        copy, begun = shutil.copytree(project.folder, Path(folder, project.folder.name)), time.monotonic()
        with subprocess.Popen(
            [*recorder, *shoal, "try", "--json", "--", *tests],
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
    return process.returncode, figures | (own_cpu.read_cpu_s(recording) if recorder else {})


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
def of_shop(project: Project) -> Iterator[Ways]:
    require("redis-server", *(["perf"] if project.records_cpu else []))
    yield both(partial(measure, project)) | {"minute": lambda: 60.0}


@contextmanager
def of_ten_services() -> Iterator[Ways]:
    require("redis-server")
    CHECKOUT.compile()
    yield {"checkout": partial(measure, TEN, CHECKOUT), "goal": lambda: 900.0}


def _benchmark(name: str, ways: Callable[[], AbstractContextManager[Ways]], *rows: Row) -> Benchmark:
    return Benchmark(name, ways, rows, budget_s=0, timeout_s=TIMEOUT_S)


SECTION = Section(
    "Trying a project",
    """
[`shoal try`](experiments/try.md) runs on `examples/buggy-shop`, with its four bugs and after their repair.
It also runs on a correct project of ten services and 17 links, whose tests take 2 s. The baseline is the
release or a fixed time. A run takes minutes, so there is only one round. Shoal's own CPU time is that of the
command, the hosts, etcd, crun and Compose, as recorded by `perf`. It leaves out the tests and
the containers' programs.
""",
    (
        _benchmark(
            "try-buggy",
            partial(of_shop, BUGGY),
            Row("buggy shop: the first error, against a minute", "s", "checkout.first", "minute", most=1),
            Row("buggy shop: the whole command", "s", "checkout.whole", "release.whole", most=0.5),
        ),
        _benchmark(
            "try-repaired",
            partial(of_shop, REPAIRED),
            Row("repaired shop: the whole command", "s", "checkout.whole", "release.whole", most=1),
            Row("repaired shop: Shoal's own CPU time", "s", "checkout.own", "release.own", most=0.5),
        ),
        _benchmark(
            "try-ten",
            of_ten_services,
            Row("ten services: the whole command, against 15 minutes", "s", "checkout.whole", "goal", most=1),
        ),
    ),
)
