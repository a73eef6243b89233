"""The two Docker hosts that are compared, each in namespaces of its own: a real engine, and a simulated one.

    this process --> unshare --> process 1 of the namespaces: dockerd, or python -m shoal.node
                                   '--> everything else of the host

When process 1 ends, the kernel ends all others there and takes away mounts, devices and networks; and
process 1 ends with this process, however that ends. What has to be removed by hand are a folder, and the
control groups that the real engine's containers leave.
"""

import contextlib
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from shoal.docker.api.errors import EngineApiError
from tests.support.raw_engine import RawEngineClient
from tests.tools.differential import images
from tests.tools.differential.packages import NoEngine, Tree

START_S_MAX = 30.0
STOP_S_MAX = 10.0
POLL_S = 0.02
PREFIX = "shoal-differential-"
ROOT = Path(__file__).parents[3]
CGROUPS = Path("/sys/fs/cgroup")

_NAMESPACES = ["--mount", "--net", "--uts", "--ipc", "--pid", "--fork", "--kill-child=KILL", "--mount-proc"]
_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]


@dataclass(frozen=True, slots=True)
class Host:
    """A running host: its Engine API's socket, and process 1 of its namespaces."""

    socket: Path
    pid: int


@contextlib.contextmanager
def real(tree: Tree) -> Iterator[Path]:
    """A real engine with the catalogue's images; its socket. Raises NoEngine."""
    with engine(tree) as host:
        images.load(["docker", "--host", f"unix://{host.socket}"], tree.busybox)
        yield host.socket


@contextlib.contextmanager
def engine(tree: Tree, data: Path | None = None) -> Iterator[Host]:
    """A real engine that knows what is in the folder ``data``, or nothing. Raises NoEngine."""
    _remove_left_overs()
    with folder("real") as place:
        (place / "scratch").mkdir()
        cgroup = place.name
        script = Path(__file__).with_name("real-host.sh")
        try:
            with _host(
                place, ["sh", str(script), str(tree.root), str(place), cgroup, str(data or "")]
            ) as host:
                yield host
        finally:
            _remove_cgroups(cgroup)


@contextlib.contextmanager
def machines(tree: Tree, number: int) -> Iterator[tuple[int, list[Host]]]:
    """Real engines on one cable, and a process that is connected to it, too. Raises NoEngine."""
    _remove_left_overs()
    with folder("machines") as place:
        folders = [place / f"node-{index + 1}" for index in range(number)]
        for each in folders:
            (each / "scratch").mkdir(parents=True)
        script = Path(__file__).with_name("swarm-hosts.sh")
        try:
            with namespaces(place, ["sh", str(script), str(tree.root), str(place), str(number)]) as process:
                paths = [each / "docker.sock" for each in folders]
                for path in paths:
                    _wait(path, process, place)
                yield first_process(process), [Host(path, _listener(path)) for path in paths]
        finally:
            _remove_cgroups(place.name)


def _listener(path: Path) -> int:
    """The process that listens at a unix socket."""
    with socket.socket(socket.AF_UNIX) as connected:
        connected.connect(str(path))
        credentials = connected.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
        return int(struct.unpack("3i", credentials)[0])


@contextlib.contextmanager
def simulated() -> Iterator[Path]:
    """A simulated host that belongs to no swarm, like the real one; its socket. Raises NoEngine."""
    with folder("simulated") as place:
        node = [sys.executable, "-m", "shoal.node", "--name", "node-1", "--directory", str(place)]
        with _host(place, ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", *node]) as host:
            yield host.socket


@contextlib.contextmanager
def folder(name: str) -> Iterator[Path]:
    """A folder for as long as it is needed, named after this process."""
    made = Path(tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid()}-{name}-"))
    try:
        yield made
    finally:
        shutil.rmtree(made)


def _remove_left_overs() -> None:
    """What a run that was killed had no time to remove."""
    for left in Path(tempfile.gettempdir()).glob(f"{PREFIX}*"):
        if not Path("/proc", left.name.removeprefix(PREFIX).partition("-")[0]).exists():
            _remove_cgroups(left.name)
            shutil.rmtree(left)


@contextlib.contextmanager
def _host(folder: Path, command: list[str]) -> Iterator[Host]:
    """Run ``command`` as process 1 of new namespaces until its engine answers at folder/docker.sock."""
    with namespaces(folder, command) as process:
        path = folder / "docker.sock"
        _wait(path, process, folder)
        yield Host(path, first_process(process))


@contextlib.contextmanager
def namespaces(folder: Path, command: list[str]) -> Iterator[subprocess.Popen[bytes]]:
    """Run ``command`` as process 1 of new namespaces; what it says goes to folder/output.log."""
    with (folder / "output.log").open("wb") as output:
        process = subprocess.Popen(
            [*_WITH_PARENT, "unshare", *_NAMESPACES, *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            cwd=ROOT,
            start_new_session=True,  # Ctrl-C is for this process, which then ends the host
        )
    try:
        yield process
    finally:
        _end(process)


def first_process(process: subprocess.Popen[bytes]) -> int:
    """Process 1 of the namespaces, as this machine knows it. Raises NoEngine."""
    deadline = time.monotonic() + START_S_MAX
    while time.monotonic() < deadline and process.poll() is None:
        if children := _children(process):
            return children[0]
        time.sleep(POLL_S)
    raise NoEngine("a host did not start: its namespaces cannot be made")


def _end(process: subprocess.Popen[bytes]) -> None:
    """Kill process 1 of the namespaces, so that unshare takes note of its end, and ends too."""
    with contextlib.suppress(OSError):  # it has ended already
        for child in _children(process):
            os.kill(child, signal.SIGKILL)
    try:
        process.wait(STOP_S_MAX)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait(STOP_S_MAX)


def _children(process: subprocess.Popen[bytes]) -> list[int]:
    return [int(pid) for pid in Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()]


def _wait(path: Path, process: subprocess.Popen[bytes], folder: Path) -> None:
    engine = RawEngineClient(path)
    deadline = time.monotonic() + START_S_MAX
    while time.monotonic() < deadline and process.poll() is None:
        with contextlib.suppress(EngineApiError):
            engine.request_bytes("GET", "/_ping")
            return
        time.sleep(POLL_S)
    raise NoEngine("a host did not start: " + last_words(folder))


def last_words(folder: Path) -> str:
    """The ends of the logs there."""
    words = [
        line
        for path in sorted(folder.glob("**/*.log"))
        for line in path.read_text(errors="replace").splitlines()[-5:]
    ]
    return " / ".join(words[-10:])


def _remove_cgroups(name: str) -> None:
    """Of every hierarchy, the innermost first; they are empty as soon as the host's processes are gone."""
    deadline = time.monotonic() + STOP_S_MAX
    while found := [path for path in CGROUPS.glob(f"**/{name}") if path.is_dir()]:
        for path in found:
            for inner, _, _ in os.walk(path, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(inner)
        if time.monotonic() > deadline:
            raise NoEngine(f"control groups were left behind: {', '.join(map(str, found))}")
