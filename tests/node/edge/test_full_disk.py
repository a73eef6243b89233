"""The disk of a node becomes full: a real, small file system, in a mount namespace of the node's own."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from shoal.docker.api.errors import EngineApiError
from tests.support.addresses import some_address
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until

ROOT = Path(__file__).parents[3]
DISK, LARGER_DISK = "4m", "16m"
NETWORKS_MAX = 200
"""Made until the disk is noticed: SQLite uses room again that it has had."""
MOUNT = 'mount -t tmpfs -o size="$1" none "$2" && shift 2 && exec "$@"'


@dataclass
class Place:
    """A node on a disk of its own, seen from outside."""

    engine: RawEngineClient
    disk: Path

    def fill(self) -> None:
        """Leave not a byte."""
        with (self.disk / "filler").open("wb", buffering=0) as filler, contextlib.suppress(OSError):
            while True:
                filler.write(b"x" * 4096)


@pytest.fixture
def place(tmp_path: Path, needs_root: None, request: pytest.FixtureRequest) -> Iterator[Place]:
    directory, socket = tmp_path / "node-1", tmp_path / "docker.sock"
    directory.mkdir()
    node = [sys.executable, "-m", "shoal.node", "--name", "node-1", "--directory", str(directory)]
    node += ["--socket", str(socket), "--underlay-address", some_address()]
    size = getattr(request, "param", DISK)
    process = subprocess.Popen(
        ["unshare", "--mount", "sh", "-c", MOUNT, "sh", size, str(directory), *node],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    try:
        assert "answers at" in process.stdout.readline()
        yield Place(RawEngineClient(socket, TIMEOUT_S), Path(f"/proc/{process.pid}/root{directory}"))
    finally:
        process.terminate()
        process.communicate(timeout=TIMEOUT_S)


def refusal(place: Place) -> EngineApiError:
    """What a user is told once nothing can be kept any more."""
    place.fill()
    for number in range(NETWORKS_MAX):
        try:
            place.engine.request_json("POST", "/networks/create", {"Name": f"n{number}"})
        except EngineApiError as error:
            return error
    raise AssertionError("the disk is full, and everything is kept")


@pytest.mark.long
def test_what_runs_goes_on_what_would_be_kept_is_refused_and_room_is_all_it_takes(place: Place) -> None:
    engine = place.engine
    engine.request_json("POST", "/networks/create", {"Name": "app"})
    for name, command, restart in (
        ("web", [], "no"),
        ("probe", [], "no"),
        ("once", ["nc", "-l", "-p", "99"], "always"),  # it ends after its first connection
    ):
        policy = {"NetworkMode": "app", "RestartPolicy": {"Name": restart}}
        body = {"Image": "alpine" if command else "nginx", "HostConfig": policy, "Cmd": command or None}
        identity = engine.request_json("POST", "/containers/create", body, name=name)["Id"]
        engine.request_json("POST", f"/containers/{identity}/start")

    refused = refusal(place)
    assert refused.status == 503
    assert "the node's own store cannot be reached, so nothing was changed" in str(refused)
    assert "state.db cannot be written: database or disk is full" in str(refused)
    assert engine.exec_in_container("probe", ["wget", "-qO-", "http://web"])[0] == 0
    assert engine.exec_in_container("probe", ["nc", "once", "99"])[0] == 0
    engine.request_json("POST", "/containers/web/stop", t=1)

    (place.disk / "filler").unlink()
    engine.request_json("POST", "/networks/create", {"Name": "more"})
    wait_until(lambda: engine.request_json("GET", "/containers/web/json")["State"]["Status"] == "exited")
    engine.request_json("POST", "/containers/web/start")
    wait_until(lambda: engine.exec_in_container("probe", ["nc", "once", "99"])[0] == 0)


@pytest.mark.parametrize("place", [LARGER_DISK], indirect=True)
@pytest.mark.long
def test_what_fills_the_disk_can_be_removed(place: Place) -> None:
    for name in ("one", "two"):
        place.engine.request_json("POST", "/networks/create", {"Name": name})
    place.fill()
    for name in ("one", "two"):
        place.engine.request_json("DELETE", f"/networks/{name}")
    names = {network["Name"] for network in place.engine.request_json("GET", "/networks")}
    assert names == {"bridge", "host", "none"}
