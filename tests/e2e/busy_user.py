"""Changes a host at random through its Engine API, and remembers what the host has confirmed."""

import base64
import io
import random
import tarfile
import threading
from collections import Counter
from pathlib import Path

from shoal.docker.api.errors import EngineApiError
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until

ROUTES = {
    "volume": "volumes",
    "bridge": "networks",
    "overlay": "networks",
    "secret": "secrets",
    "config": "configs",
    "service": "services",
    "container": "containers",
    "image": "images",
}
OF_ONE_KIND_MAX = 2
SLEEP = ["sleep", "9999"]


class BusyUser:
    """One host's user. A request without an answer may or may not have taken effect."""

    def __init__(self, socket: Path, seed: str) -> None:
        self.engine, self._rng = RawEngineClient(socket, TIMEOUT_S), random.Random(seed)
        self._host = socket.parent.name
        self._writer = f"writer-{self._host}"
        self._objects: dict[tuple[str, str], bool | None] = {}
        """Whether each (kind, name) exists; None if that is unknown."""
        self._files: list[str] = []
        self._count = 0
        self.confirmed: Counter[str] = Counter()

    def set_up(self) -> None:
        """Start the container that writes files, on the overlay "app"."""
        self._run_container(self._writer, Binds=["work:/data"])

    def work(self, is_ending: threading.Event) -> None:
        """Make changes until the host stops answering. That may happen only after ``is_ending`` is set."""
        try:
            while True:
                self._change()
        except EngineApiError, OSError:
            if not is_ending.is_set():
                raise

    def _change(self) -> None:
        self._count += 1
        kind, name = self._rng.choice([*ROUTES, "file", "file"]), f"{self._host}-{self._count}"
        present = [key for key, exists in self._objects.items() if exists and key[0] == kind]
        if kind == "file":
            path = f"{self._rng.choice(['/data', '/etc'])}/{name}"
            if "synced" not in self._execute(f"echo {path} | dd of={path} conv=fsync && echo synced"):
                raise OSError(f"{path} was not written")
            self._files.append(path)
        elif len(present) >= OF_ONE_KIND_MAX:
            self._remove(*self._rng.choice(present))
        else:
            self._objects[kind, name] = None
            self._create(kind, name)
            self._objects[kind, name] = True
        self.confirmed[kind] += 1

    def _create(self, kind: str, name: str) -> None:
        if kind == "container":
            self._run_container(name)
        elif kind == "image":
            self.engine.request_json("POST", "/commit", {}, container=self._writer, repo=name, pause=0)
        else:
            spec = {"Name": name}
            if kind in ("bridge", "overlay"):
                spec["Driver"] = kind
            elif kind in ("secret", "config"):
                spec["Data"] = base64.b64encode(name.encode()).decode()
            elif kind == "service":
                spec["TaskTemplate"] = {
                    "ContainerSpec": {"Image": "alpine", "Args": SLEEP, "StopGracePeriod": 0},
                    "RestartPolicy": {"Condition": "any", "Delay": 1},
                }
            self.engine.request_json("POST", f"/{ROUTES[kind]}/create", spec)

    def _run_container(self, name: str, **options) -> None:
        host = {"RestartPolicy": {"Name": "always"}, "NetworkMode": "app", "Runtime": "crun", **options}
        spec = {"Image": "alpine", "Cmd": SLEEP, "HostConfig": host}
        self.engine.request_json("POST", "/containers/create", spec, name=name)
        self.engine.request_json("POST", f"/containers/{name}/start")

    def _remove(self, kind: str, name: str) -> None:
        self._objects[kind, name] = None
        query = {"force": 1} if kind == "container" else {}
        self.engine.request_json("DELETE", f"/{ROUTES[kind]}/{name}", **query)
        self._objects[kind, name] = False

    def _execute(self, script: str) -> list[str]:
        spec = {"Cmd": ["sh", "-c", script], "AttachStdout": True, "Tty": True}
        created = self.engine.request_json("POST", f"/containers/{self._writer}/exec", spec)["Id"]
        return self.engine.request_bytes("POST", f"/exec/{created}/start", {"Tty": True}).decode().split()

    def check(self) -> None:
        """Assert that all confirmed changes hold, and that a half-made object can be removed."""
        self._wait_until_running(self._writer)
        assert self._execute(f"cat /dev/null {' '.join(self._files)}") == self._files
        for (kind, name), exists in self._objects.items():
            suffix = "/json" if kind in ("container", "image") else ""
            status, _ = self.engine.request("GET", f"/{ROUTES[kind]}/{name}{suffix}")
            if exists is None and status == 200:
                self._remove(kind, name)
                continue
            assert status == (200 if exists else 404), f"the {kind} {name} answers {status}"
            if exists:
                self._check_works(kind, name)
        ping = "ping -c 1 -W 1 writer-node-1 && echo answers"
        wait_until(lambda: "answers" in self._execute(ping), why=f"{self._host} does not reach node-1")

    def _check_works(self, kind: str, name: str) -> None:
        if kind == "container":
            self._wait_until_running(name)
        elif kind == "image":
            saved = io.BytesIO(self.engine.request_bytes("GET", f"/images/{name}/get"))
            with tarfile.open(fileobj=saved) as archive:
                assert "manifest.json" in archive.getnames()

    def _wait_until_running(self, name: str) -> None:
        def is_running():
            state = self.engine.request_json("GET", f"/containers/{name}/json")["State"]
            return state["Status"] == "running"

        wait_until(is_running, why=f"the container {name} does not run")

    def services(self) -> set[str]:
        """Return the services that this user has."""
        return {name for (kind, name), exists in self._objects.items() if exists and kind == "service"}

    def services_running_here(self) -> set[str]:
        """Return the services that have a running container on this host."""
        containers = self.engine.request_json("GET", "/containers/json")
        return {container["Labels"].get("com.docker.swarm.service.name", "") for container in containers}
