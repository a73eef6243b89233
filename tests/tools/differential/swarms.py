"""Two swarms of two hosts each, a real one and a simulated one, and how scripts are played on them.

    real        a machine with a kernel of its own (swarm-machine.sh), whose engines have 192.168.65.2 and .3
    simulated   `shoal up`, whose hosts have the same addresses inside the simulation

No host belongs to a swarm when a script begins: it forms its own.
"""

import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from tests.support import debian
from tests.tools.differential import hosts, images, sealed_ping
from tests.tools.differential.packages import NoEngine, Tree
from tests.tools.differential.play import Outcome, Player, Way
from tests.tools.differential.script import FAULTS, Script

HOSTS = (1, 2)
KERNEL = ("trixie", ("user-mode-linux",))
"""6.12 is the newest that Debian has with both IPVS and address translation."""
IMAGES = ("alpine", "nginx")
START_S_MAX = 240.0
COMMAND_S_MAX = 120
"""The real engines' processor is half emulated."""
TIMEOUT_S = 240.0
SIMULATED_TIMEOUT_S = 60.0
POLL_S = 0.5

KINDS = {
    "service": "service ls --format '{{.ID}} {{.Name}}'",
    "node": "node ls --format '{{.ID}} {{.Hostname}}'",
    "secret": "secret ls --format '{{.ID}} {{.Name}}'",
    "config": "config ls --format '{{.ID}} {{.Name}}'",
}
"""What has an identity in a swarm, and how to ask for all of it."""


@dataclass
class SwarmPlayer(Player):
    """Several hosts, node-1 first. ``socket`` is not used."""

    ways: tuple[Way, ...] = ()
    command_s_max: int = COMMAND_S_MAX
    timeout_s: float = TIMEOUT_S

    def __post_init__(self) -> None:
        """Everything is asked with the docker command."""

    def way(self, host: int) -> Way:
        """To the engine of a host."""
        return self.ways[host - 1]

    def clean(self) -> None:
        """Every host leaves its swarm, the manager last, and has no containers or networks of its own.

        A host cannot leave while it waits for containers that do not end by themselves, so they go first.
        """
        for host in reversed(HOSTS):
            deadline = time.monotonic() + self.timeout_s
            while time.monotonic() < deadline and not self.stopped.is_set():
                if left := self.run("docker ps -aq", host=host)[1].split():
                    self.run(f"docker rm -f {' '.join(left)}", host=host)
                if "not part of a swarm" in self.run("docker swarm leave --force", host=host)[2]:
                    break
            self.run("docker network prune -f", host=host)

    def learn_names(self) -> None:
        """Ask who has which identity. What is gone keeps the name that it had."""
        for kind, command in KINDS.items():
            self._learn(kind, command)
        services = [identity for identity, name in self.names.items() if name.startswith("service ")]
        if services:
            form = "--no-trunc --format '{{.ID}} {{.Name}}'"
            self._learn("task", f"service ps {form} {' '.join(services)}")
        for host in HOSTS:
            self._learn("container", "ps -a --no-trunc --format '{{.ID}} {{.Names}}'", host)
            self._learn("network", "network ls --no-trunc --format '{{.ID}} {{.Name}}'", host)

    def _learn(self, kind: str, command: str, host: int = 1) -> None:
        for line in self.run(f"docker {command}", host=host)[1].splitlines():
            identity, _, name = line.partition(" ")
            # An older task of a slot is listed as "\\_ web.1"; the container of a task is called web.1.TASK.
            own = ".".join(name.lstrip(" \\_").split(".")[:2])
            self.names[identity] = f"{kind} {own}"


@dataclass
class RealSwarmPlayer(SwarmPlayer):
    """The real engines, which must also understand a packet of Shoal's."""

    say: debian.Say = print

    def run(self, command: str, begin: str = "", host: int = 1) -> tuple[int, str, str]:
        """Run a docker command, or the stand-in for a fault."""
        return (
            super().run(FAULTS[command], begin, 2) if command in FAULTS else super().run(command, begin, host)
        )

    def play(self, script: Script) -> list[Outcome]:
        """Every step's outcome. An unanswered packet shows as a difference of the last step."""
        outcomes = super().play(script)
        if script.name == sealed_ping.SCRIPT:
            try:
                sealed_ping.check(self)
            except sealed_ping.NoAnswer as error:
                outcomes[-1] = Outcome(1, outcomes[-1].out, str(error))
            else:
                self.say("a real container has answered a ping that Shoal has sealed")
        return outcomes


@contextlib.contextmanager
def real(tree: Tree, say: debian.Say) -> Iterator[tuple[Way, ...]]:
    """Two real engines that have the images which scripts use. Raises NoEngine, NoPackages."""
    kernel = debian.tree(*KERNEL, say)
    with hosts.folder("swarm") as place:
        for host in HOSTS:
            (place / f"node-{host}" / "scratch").mkdir(parents=True)
        script = Path(__file__).with_name("swarm-machine.sh")
        with hosts.namespaces(place, ["sh", str(script), str(kernel), str(tree.root), str(place)]) as process:
            inside = ("nsenter", f"--net=/proc/{hosts.first_process(process)}/ns/net")
            ways = tuple(Way(f"tcp://192.168.65.{host + 1}:2375", inside) for host in HOSTS)
            _wait(ways, process, place)
            for way in ways:
                images.load([*inside, "docker", "--host", way.docker_host], tree.busybox, IMAGES)
                images.load_network_tools([*inside, "docker", "--host", way.docker_host], tree.busybox)
            yield ways


def _wait(ways: tuple[Way, ...], process: subprocess.Popen[bytes], place: Path) -> None:
    deadline = time.monotonic() + START_S_MAX
    for way in ways:
        ask = [*way.before, "docker", "--host", way.docker_host, "version"]
        while subprocess.run(ask, capture_output=True, check=False).returncode != 0:
            if process.poll() is not None or time.monotonic() > deadline:
                raise NoEngine("the machine of the real swarm did not start: " + hosts.last_words(place))
            time.sleep(POLL_S)


@contextlib.contextmanager
def simulated() -> Iterator[tuple[Way, ...]]:
    """Two hosts of a cluster of Shoal's, each on its own. Raises NoEngine."""
    shoal = Path(sys.executable).with_name("shoal")
    with hosts.folder("shoal") as home:
        environment = {**os.environ, "SHOAL_HOME": str(home)}
        up = [shoal, "up", "--detach", "--hosts", str(len(HOSTS)), "--no-swarm"]
        try:
            done = subprocess.run(up, env=environment, capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise NoEngine(f"the emulated hosts did not start: {done.stderr or done.stdout}")
            with_shoal = "env", f"SHOAL_HOME={home}", f"PATH={shoal.parent}:{os.environ['PATH']}"
            yield tuple(Way(_docker_host(shoal, host, environment), with_shoal) for host in HOSTS)
        finally:
            subprocess.run([shoal, "down"], env=environment, capture_output=True, check=False)


def _docker_host(shoal: Path, host: int, environment: dict[str, str]) -> str:
    """From what `shoal env` prints: export DOCKER_HOST=..."""
    said = subprocess.run(
        [shoal, "env", f"node-{host}"], env=environment, capture_output=True, text=True, check=True
    )
    return said.stdout.split("DOCKER_HOST=")[1].split()[0].strip("\"'")
