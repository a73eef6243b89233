"""Machines for tests: network namespaces with one address each, on one switch, gone afterwards.

namespace 10.0.0.1     namespace 10.0.0.2     ...
    '------ veth pairs ----+--- bridge in a namespace of its own
"""

import os
import secrets
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.waiting import TIMEOUT_S, wait_until

PROGRAMS = Path(sys.executable).parent


@dataclass(frozen=True)
class Program:
    """A process of a machine, and the file with all that it says."""

    process: subprocess.Popen[bytes]
    log: Path

    def until_said(self, words: str) -> None:
        """Return once it has said so; it must not end before."""
        wait_until(
            lambda: words in self.log.read_text() or self.process.poll() is not None,
            why=f"no {words!r}",
        )
        assert words in self.log.read_text(), self.log.read_text()

    def end(self) -> str:
        """Wait for its end; its last line."""
        self.process.wait(TIMEOUT_S)
        return self.log.read_text().strip().splitlines()[-1]

    def all(self) -> str:
        """Wait for its end; everything that it said."""
        self.process.wait(TIMEOUT_S)
        return self.log.read_text()


@dataclass(frozen=True)
class Machine:
    """A namespace with one address, a directory, and what runs in it."""

    namespace: str
    address: str
    port: str
    """The other end of its cable, at the switch."""
    directory: Path
    programs: list[Program] = field(default_factory=list)

    def start(self, *command: str) -> Program:
        """Start a program in the machine's directory; ours are on its PATH."""
        log = self.directory / f"program-{len(self.programs)}.log"
        inside = ["nsenter", f"--net=/run/netns/{self.namespace}", *command]
        environment = {**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}"}
        with log.open("wb") as output:
            process = subprocess.Popen(
                inside, cwd=self.directory, env=environment, stdout=output, stderr=subprocess.STDOUT
            )
        self.programs.append(Program(process, log))
        return self.programs[-1]


@dataclass(frozen=True)
class Room:
    """Machines and their switch."""

    machines: list[Machine]
    switch: str

    def unplug(self, machine: Machine) -> None:
        """Its cable is out: the carrier is gone on both ends."""
        ip("-n", self.switch, "link", "set", machine.port, "down")

    def plug(self, machine: Machine) -> None:
        """And in again."""
        ip("-n", self.switch, "link", "set", machine.port, "up")


@contextmanager
def open_room(names: Sequence[str], directory: Path, network: str) -> Iterator[Room]:
    """Machines of these names, at .1, .2 and so on of a network such as "10.0.0"."""
    unique = secrets.token_hex(3)
    machines = [
        Machine(f"shoal-{unique}-{number}", f"{network}.{number}", f"port{number}", directory / name)
        for number, name in enumerate(names, start=1)
    ]
    switch = f"shoal-{unique}-switch"
    made: list[str] = []
    try:
        for namespace in (switch, *(machine.namespace for machine in machines)):
            ip("netns", "add", namespace)
            made.append(namespace)
            ip("-n", namespace, "link", "set", "lo", "up")
        ip("-n", switch, "link", "add", "bridge", "type", "bridge")
        ip("-n", switch, "link", "set", "bridge", "up")
        for machine in machines:
            _connect(machine, switch)
        yield Room(machines, switch)
    finally:
        for program in [program for machine in machines for program in machine.programs]:
            program.process.kill()
            program.process.wait()
        for namespace in made:
            ip("netns", "delete", namespace)


def _connect(machine: Machine, switch: str) -> None:
    machine.directory.mkdir()
    inside = ("peer", "name", "eth0", "netns", machine.namespace)
    ip("-n", switch, "link", "add", machine.port, "type", "veth", *inside)
    ip("-n", switch, "link", "set", machine.port, "master", "bridge", "up")
    ip("-n", machine.namespace, "address", "add", f"{machine.address}/24", "dev", "eth0")
    ip("-n", machine.namespace, "link", "set", "eth0", "up")


def ip(*arguments: str) -> None:
    """One command of iproute2."""
    subprocess.run(["ip", *arguments], check=True, capture_output=True)
