"""`docker compose` as a user types it in a folder, on the machine of the engine under test."""

import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from tests.tools.compose.images import DEBIAN, NODE_JS, PYTHON, ROOT, SERVICES
from tests.tools.differential.hosts import Host

COMMAND_S_MAX = 120
BUILD_S_MAX = 1200
"""A first build installs about 250 packages."""
TIMEOUT_S = 60.0
POLL_S = 0.2


def run(
    command: list[str],
    environment: dict[str, str],
    folder: Path = ROOT / "deploy",
    timeout_s: float = COMMAND_S_MAX,
) -> str:
    """What a command in a folder prints on stdout. Raises Failed."""
    try:
        done = subprocess.run(
            command,
            cwd=folder,
            env=environment,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            stdin=subprocess.DEVNULL,
            check=False,
        )
    except subprocess.TimeoutExpired as timeout:
        # What it has printed tells a hang from a slow machine. These are bytes, in spite of text=True.
        printed = ((timeout.stdout or b"") + (timeout.stderr or b"")).decode(errors="replace")
        raise Failed(f"{' '.join(command)}: no end after {timeout_s} s\n{printed}") from None
    if done.returncode != 0:
        raise Failed(f"{' '.join(command)}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


class Failed(Exception):
    """A command or an expectation failed; the message says which, and what was seen."""


class Expectations:
    """What a story says that it sees. Every method raises Failed."""

    timeout_s = TIMEOUT_S

    def expect(self, holds: bool, what: str, seen: object) -> None:
        """Something that must be so now."""
        if not holds:
            raise Failed(f"not so: {what}\n{seen}")

    def until(self, what: str, condition: Callable[[], bool]) -> None:
        """Something that must come true within ``timeout_s``."""
        deadline = time.monotonic() + self.timeout_s
        while not condition():
            if time.monotonic() > deadline:
                raise Failed(f"not so after {self.timeout_s:.0f} s: {what}")
            time.sleep(POLL_S)


class Project(Expectations):
    """The compose.yaml of a folder, and what a story about it needs. Every method raises Failed."""

    def __init__(self, host: Host, home: Path, buildx: Path, folder: Path) -> None:
        self.folder, self.host = folder, host
        self._inside = ["nsenter", f"--net=/proc/{host.pid}/ns/net"]
        self.home = home
        plugins = home / ".docker" / "cli-plugins"
        plugins.mkdir(parents=True)
        (plugins / "docker-compose").symlink_to(Path(sys.executable).with_name("docker-compose"))
        (plugins / "docker-buildx").symlink_to(buildx)
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(home),
            "DOCKER_HOST": f"unix://{host.socket}",
            "COMPOSE_PROGRESS": "quiet",
            "PYTHON_IMAGE": PYTHON,
            "NODE_JS_IMAGE": NODE_JS,
            "DEBIAN_IMAGE": DEBIAN,  # for earlier releases
            "SHOAL_NODE_INTERNET": "false",
            "ETCD_IMAGE": SERVICES,
            "MQTT_IMAGE": SERVICES,
        }

    # -- commands ---------------------------------------------------------------------------------

    def docker(self, *arguments: str, **environment: str) -> str:
        """`docker ARGUMENTS`: what it printed on stdout."""
        return self._run(["docker", *arguments], environment)

    def compose(self, *arguments: str) -> str:
        """`docker compose ARGUMENTS`."""
        return self.docker("compose", *arguments)

    def build(self) -> None:
        """`docker compose build`."""
        self.execute(["docker", "compose", "build"], BUILD_S_MAX)

    def execute(self, command: list[str], timeout_s: float) -> str:
        """Run a command on the machine around the containers: what it printed on stdout."""
        return run([*self._inside, *command], self.environment, self.folder, timeout_s)

    def shell(self, script: str) -> str:
        """Run a script on the machine around the containers: all that it printed."""
        return self._run(["bash", "-ec", f"exec 2>&1\n{script}"], {})

    def on(self, index: int, *arguments: str) -> str:
        """`docker ARGUMENTS` on a simulated host, by the port that its container publishes."""
        port = self.compose("port", "--index", str(index), "node", "2375").strip()
        return self.docker(*arguments, DOCKER_HOST=f"tcp://{port}")

    def address(self, index: int) -> str:
        """Where the other nodes find a node."""
        form = "{{.NetworkSettings.Networks.shoal_underlay.IPAddress}}"
        return self.docker("inspect", "--format", form, f"shoal-node-{index}").strip()

    def from_outside(self, index: int, port: int) -> str:
        """The page at a port that a simulated host publishes, as the machine around it gets it."""
        url = f"http://{self.address(index)}:{port}"
        fetch = f"import urllib.request as r; print(r.urlopen('{url}', timeout=5).read())"
        return self.python(fetch)

    def python(self, code: str, *arguments: str) -> str:
        """Run Python on the machine around the containers. It can import the tests."""
        return self._run([sys.executable, "-c", code, *arguments], {"PYTHONPATH": str(ROOT)})

    def _run(self, command: list[str], environment: dict[str, str]) -> str:
        return run([*self._inside, *command], {**self.environment, **environment}, self.folder)

    # -- expectations -----------------------------------------------------------------------------

    def succeeds(self, index: int, *arguments: str) -> bool:
        """Whether a docker command does, on a simulated host."""
        try:
            self.on(index, *arguments)
        except Failed:
            return False
        return True

    def states(self, index: int) -> dict[str, str]:
        """Ready or Down: the nodes as a simulated host sees them."""
        lines = self.on(index, "node", "ls", "--format", "{{.Hostname}} {{.Status}}").splitlines()
        return {name: state for name, _, state in (line.partition(" ") for line in lines)}
