"""deploy/stack.yaml on a real Docker Swarm of three machines.

three engines on one cable --> docker stack deploy --> hosts on all machines --> one machine dies
"""

import contextlib
import json
import os
import re
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from tests.tools.compose.images import SERVICES
from tests.tools.compose.project import Expectations, Failed, run
from tests.tools.differential import hosts
from tests.tools.differential.packages import Tree

MACHINES = 3
NODES = 5
"""When a machine takes two of them along, most managers are left, and the swarm has a leader."""
NAME = "shoal"
TIMEOUT_S = 240.0
"""A real swarm takes a quarter of a minute to miss a machine, and starts containers anew 5 s later."""
_PUBLISHED = re.compile(r"\*:(\d+)->2375/tcp")


@dataclass(frozen=True, slots=True)
class Place:
    """Where an emulated host runs: the number of the machine, and the port there."""

    machine: int
    port: int


class Stack(Expectations):
    """The stack, and the machines below it. Every method raises Failed."""

    timeout_s = TIMEOUT_S

    def __init__(self, process: int, machines: list[hosts.Host], home: Path) -> None:
        self._inside = ["nsenter", f"--net=/proc/{process}/ns/net"]
        self.machines = machines
        self._home = home

    def docker(self, machine: int, *arguments: str) -> str:
        """`docker ARGUMENTS` on a machine, 1 to 3: what it printed on stdout."""
        return self._run(f"unix://{self.machines[machine - 1].socket}", arguments)

    def on(self, place: Place, *arguments: str) -> str:
        """`docker ARGUMENTS` on an emulated host."""
        return self._run(f"tcp://192.168.65.{place.machine + 1}:{place.port}", arguments)

    def succeeds(self, place: Place, *arguments: str) -> bool:
        """Whether a docker command does, on an emulated host."""
        try:
            self.on(place, *arguments)
        except Failed:
            return False
        return True

    def places(self) -> dict[str, Place]:
        """Where each emulated host runs, by its name."""
        form = "{{json .}}"
        wanted = ("--filter", "desired-state=running", "--format", form)
        found = {}
        for line in self.docker(1, "service", "ps", *wanted, f"{NAME}_node").splitlines():
            task = json.loads(line)
            if task["CurrentState"].startswith("Running") and (port := _PUBLISHED.search(task["Ports"])):
                name = f"node-{task['Name'].rpartition('.')[2]}"
                found[name] = Place(int(task["Node"].rpartition("-")[2]), int(port[1]))
        return found

    def states(self, place: Place) -> dict[str, str]:
        """Ready or Down: the emulated hosts as one of them sees them."""
        try:
            lines = self.on(place, "node", "ls", "--format", "{{.Hostname}} {{.Status}}").splitlines()
        except Failed:
            return {}
        return {name: state for name, _, state in (line.partition(" ") for line in lines)}

    def _run(self, docker_host: str, arguments: tuple[str, ...]) -> str:
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self._home),
            "DOCKER_HOST": docker_host,
            "ETCD_IMAGE": SERVICES,
            "MQTT_IMAGE": SERVICES,
            "NODES": str(NODES),
        }
        return run([*self._inside, "docker", *arguments], environment)


@contextlib.contextmanager
def machines(tree: Tree, home: Path, images: Path) -> Iterator[Stack]:
    """Three machines that form a swarm and have the images of an archive. Raises NoEngine, Failed."""
    with hosts.machines(tree, MACHINES) as (process, engines):
        stack = Stack(process, engines, home)
        stack.docker(1, "swarm", "init", "--advertise-addr", "192.168.65.2")
        token = stack.docker(1, "swarm", "join-token", "--quiet", "manager").strip()
        for machine in range(2, MACHINES + 1):
            stack.docker(machine, "swarm", "join", "--token", token, "192.168.65.2:2377")
        with ThreadPoolExecutor() as all_at_once:
            load = ("load", "--input", str(images))
            list(all_at_once.map(lambda machine: stack.docker(machine, *load), range(1, MACHINES + 1)))
        yield stack


def is_deployed(stack: Stack) -> str:
    """Hosts start on all machines, and find each other."""
    for number in range(1, MACHINES + 1):
        stack.docker(1, "node", "update", "--label-add", f"etcd={number}", f"node-{number}")
    stack.docker(1, "stack", "deploy", "--resolve-image", "never", "--compose-file", "stack.yaml", NAME)
    stack.until(f"{NODES} hosts run", lambda: len(stack.places()) == NODES)
    places = stack.places()
    used = {place.machine for place in places.values()}
    stack.expect(len(used) == MACHINES, "every machine has hosts", places)
    stack.until("they form a swarm", lambda: _all_ready(stack))
    return f"docker stack deploy: {NODES} emulated hosts on {MACHINES} machines"


def talks_between_machines(stack: Stack) -> str:
    """Containers of hosts on different machines share an overlay network."""
    places = stack.places()
    web, other = (next(p for p in places.values() if p.machine == machine) for machine in (1, 2))
    stack.on(web, "network", "create", "--driver", "overlay", "--attachable", "app")
    stack.on(web, "run", "--detach", "--name", "web", "--network", "app", "nginx")
    fetch = ("run", "--rm", "--network", "app", "alpine", "wget", "-qO-", "http://web")
    stack.until("a page comes from another machine", lambda: stack.succeeds(other, *fetch))
    return "a container on machine 2 gets a page from one on machine 1"


def bears_the_loss_of_a_machine(stack: Stack) -> str:
    """The real swarm starts its hosts elsewhere; they keep their names, and the others talk on."""
    before = stack.places()
    lost = [name for name, place in before.items() if place.machine == MACHINES]
    seer = next(place for place in before.values() if place.machine == 1)
    os.kill(stack.machines[MACHINES - 1].pid, signal.SIGKILL)  # process 1 there: all others end with it
    stack.until("its hosts are missed", lambda: all(stack.states(seer).get(name) == "Down" for name in lost))
    stack.until(
        "they run on other machines",
        lambda: len([p for p in stack.places().values() if p.machine != MACHINES]) == NODES,
    )
    stack.until("all are ready", lambda: _all_ready(stack))
    moved = stack.places()[lost[0]]
    fetch = ("run", "--rm", "--network", "app", "alpine", "wget", "-qO-", "http://web")
    stack.until("a host that has moved reaches the page", lambda: stack.succeeds(moved, *fetch))
    return f"machine {MACHINES} killed: what it had ({', '.join(sorted(lost))}) starts again on the others"


def _all_ready(stack: Stack) -> bool:
    seer = next((place for place in stack.places().values() if place.machine == 1), None)
    states = stack.states(seer) if seer else {}
    return len(states) == NODES and set(states.values()) == {"Ready"}


SCENES = (is_deployed, talks_between_machines, bears_the_loss_of_a_machine)
