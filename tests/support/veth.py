"""Containers' interfaces in the real kernel, made as a node's keeper makes them, for programs of a test.

namespace of a container         namespace of a child of the test         the test
eth0 =========== veth ========== n1p2 ---- packet sockets ---- passed on -> sockets
"""

import json
import socket
import subprocess
import sys
from pathlib import Path
from types import TracebackType

from shoal.node.edge.veth.wire import VethEnd
from shoal.node.stack.interface import Interface, Transmit
from tests.support.waiting import TIMEOUT_S

ROOT = Path(__file__).parents[2]
ANSWER_BYTES_MAX = 4096

KEEPER = """
import json, socket, sys

sys.path.append(sys.argv[1])
from shoal.node.keeper.networks import NetworkNamespaceManager

line, networks = socket.socket(fileno=int(sys.argv[2])), NetworkNamespaceManager(1)
if sys.argv[3] == "False":
    networks._diversion = None
socket.send_fds(line, [b"ready"], networks.open_packet_sockets())
while request := line.recv(4096):
    interface = json.loads(request)
    name = interface["addresses"][0]
    networks.create(name)
    ((end, number),) = networks.set_interfaces_and_routes(name, [interface], [])
    line.send(json.dumps([networks.namespace_proc_path(name), end, number]).encode())
"""


def outer_end(name: str, number: int, transmit: Transmit) -> VethEnd:
    """The outer end of an interface eth0, for Wires."""
    interface = Interface(2, "eth0", bytes(6), 1500, None, lambda _: None)
    return VethEnd(name, number, "container/eth0", "container", interface, transmit)


class Container:
    """A network namespace with the interface eth0, whose outer end has a name and a number."""

    def __init__(self, path: str, end: str, number: int, enter: list[str]) -> None:
        self.path = path
        """A file that stands for the namespace."""
        self.end = end
        self.number = number
        self._enter = [*enter, f"--net={path}"]

    def start(self, *command: str) -> subprocess.Popen[str]:
        """Start a program there; its output can be read."""
        return _start(self._enter, command)


class Containers:
    """Makes containers, and removes them all at the end."""

    def __init__(self, *, can_divert: bool = True) -> None:
        """Without ``can_divert``, the keeper behaves as on a kernel without nftables."""
        self._line, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        keeper = [sys.executable, "-S", "-c", KEEPER, str(ROOT), str(theirs.fileno()), str(can_divert)]
        unshare = ["unshare", "--map-root-user", "--net", "--mount"]
        self._keeper = subprocess.Popen([*unshare, *keeper], pass_fds=[theirs.fileno()])
        theirs.close()
        self._enter = ["nsenter", "-t", str(self._keeper.pid), "-U", "--preserve-credentials"]
        _, fds, _, _ = socket.recv_fds(self._line, ANSWER_BYTES_MAX, 8)
        self.sockets = [socket.socket(fileno=fd) for fd in fds]
        """They hear the outer ends of all containers."""

    def add(self, address: str, mac: str, mtu: int = 1450) -> Container:
        """Make one; ``address`` has its prefix length."""
        interface = {"name": "eth0", "addresses": [address], "mac": mac, "mtu": mtu}
        self._line.send(json.dumps(interface).encode())
        answer = self._line.recv(ANSWER_BYTES_MAX)
        assert answer, "the namespaces could not be made"
        return Container(*json.loads(answer), self._enter)

    def start(self, *command: str) -> subprocess.Popen[str]:
        """Start a program between the containers, where the packet sockets are."""
        return _start([*self._enter, "--net"], command)

    def __enter__(self) -> Containers:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._line.close()
        self._keeper.wait(TIMEOUT_S)


def _start(enter: list[str], command: tuple[str, ...]) -> subprocess.Popen[str]:
    return subprocess.Popen([*enter, *command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
