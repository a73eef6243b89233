"""The carrier: a sidecar that relays one program's messages over a container network.

It runs in the program's container, and needs only the standard library. It exchanges the program's stdin and
stdout lines with other carriers as UDP datagrams. Over a Unix socket, it reports to the Shoal process that
runs the test, here called the judge: copies of messages to nodes, stderr, and the exit code. One more
container has a carrier without a program, which relays the messages of all clients for the judge.

A datagram holds the sender's name, a space, and a message with its newline. A message that is too long for a
datagram goes over TCP. Undeliverable messages are dropped.
"""

from __future__ import annotations

import json
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

PORT = 7000
"""The port on which each carrier listens, for both UDP and TCP."""
CLIENTS = "clients"
"""The name of the container that all clients and services share."""
JUDGE = "judge.sock"
"""The file name of the judge's Unix socket, in the same directory as this file."""
HEADER = struct.Struct(">cI")
"""The header of each report to the judge: its kind (see below), and the payload length in bytes."""
STARTED, NOT_STARTED, LINE, ERRORS, ENDED = b"s", b"n", b"l", b"e", b"x"

DATAGRAM_BYTES_MAX = 60_000
LINE_BYTES_MAX = (1 << 20) + 1
"""The longest message, including its newline. The judge rejects longer ones."""
PIECE_BYTES = 1 << 16
BUFFER_BYTES = 4 << 20
"""The size of the UDP receive buffer (SO_RCVBUF). The kernel may cap it."""
CONNECTION_S = 10.0
PROBE = b"\n"
"""An empty probe. At startup, a node repeats it until the clients' carrier echoes it, so nothing is lost."""
PROBE_S = 0.1
ADDRESS_S = 2.0
"""How long the resolved address of a container is cached."""
LAST_ERRORS_S = 1.0
"""How long to wait for EOF on stderr after the program exits: a child may still hold it open."""


class SidecarToTestRunnerConnection:
    """A thread-safe Unix socket from a container's sidecar to the Shoal process that runs the test."""

    def __init__(self) -> None:
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.socket.connect(str(Path(__file__).with_name(JUDGE)))
        self._lock = threading.Lock()

    def send_report(self, kind: bytes, content: bytes) -> None:
        """Send a report to the Shoal process that runs the test, prefixed with its kind and length."""
        with self._lock:
            self.socket.sendall(HEADER.pack(kind, len(content)) + content)


class SidecarTransport:
    """Sends and receives Maelstrom messages between containers: over UDP, or over TCP if they are long.

    The callback ``take`` is called with the sender and the content of each received message.
    """

    def __init__(self, name: str, take: Callable[[str, bytes], None], address: str = "") -> None:
        """Bind to ``address``; "" means all addresses of the container."""
        self._name = name.encode()
        self._take = take
        self._addresses: dict[str, tuple[str, float]] = {}
        """The address cache: container name -> (address, expiry time)."""
        self._datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._datagrams.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        self._datagrams.bind((address, PORT))
        self._connections = socket.create_server((address, PORT))

    def start_receiver_threads(self) -> None:
        """Start the threads that receive messages."""
        start_thread(self._receive_datagrams_forever)
        start_thread(self._accept_connections_forever)

    def send(self, container: str, line: bytes) -> None:
        """Send a message to a container."""
        packet = self._name + b" " + line
        if len(packet) > DATAGRAM_BYTES_MAX:
            start_thread(self._send_over_tcp, container, packet)
            return
        try:
            self._datagrams.sendto(packet, (self._resolve_address(container), PORT))
        except OSError:
            return  # drop the message

    def _resolve_address(self, container: str) -> str:
        address, until = self._addresses.get(container, ("", 0.0))
        if time.monotonic() > until:
            address = socket.gethostbyname(container)
            self._addresses[container] = address, time.monotonic() + ADDRESS_S
        return address

    def _send_over_tcp(self, container: str, packet: bytes) -> None:
        try:
            with socket.create_connection((container, PORT), CONNECTION_S) as connection:
                connection.sendall(packet)
        except OSError:
            return  # drop the message

    def _receive_datagrams_forever(self) -> None:
        while True:
            packet, (address, _) = self._datagrams.recvfrom(PIECE_BYTES)
            sender, line = _split_packet(packet)
            if line == PROBE:  # the sender may have restarted with a new address
                self._addresses[sender] = address, time.monotonic() + ADDRESS_S
            self._take(sender, line)

    def _accept_connections_forever(self) -> None:
        while True:
            connection, _ = self._connections.accept()
            start_thread(self._receive_over_tcp, connection)

    def _receive_over_tcp(self, connection: socket.socket) -> None:
        connection.settimeout(CONNECTION_S)
        try:
            with connection, connection.makefile("rb") as file:
                packet = file.read(LINE_BYTES_MAX + DATAGRAM_BYTES_MAX)
        except OSError:
            return  # the message is truncated
        if packet.endswith(b"\n"):
            self._take(*_split_packet(packet))


def _split_packet(packet: bytes) -> tuple[str, bytes]:
    """Split a packet into the sender's name and the message.

    Malformed packets are tolerated, because the program under test can send to this port too.
    """
    sender, _, line = packet.partition(b" ")
    return sender.decode(errors="replace"), line


class StdioRelayedProcess:
    """The subprocess of the program under test, whose stdin and stdout are relayed over the network.

    Its stderr goes to the Shoal process that runs the test.
    """

    def __init__(
        self, name: str, nodes: frozenset[str], command: list[str], judge: SidecarToTestRunnerConnection
    ) -> None:
        self._nodes = nodes
        self._judge = judge
        self._lock = threading.Lock()
        self._held: list[bytes] | None = []
        """Messages from other nodes, buffered until the program answers ``init``; then None."""
        self._process = subprocess.Popen(  # noqa: S603 - the user's program
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        self._wire = SidecarTransport(name, self._deliver_to_program)
        self._is_connected = threading.Event()
        self._errors = start_thread(self._forward_stderr)

    def wait_until_network_works(self) -> None:
        """Start receiving messages, and block until the clients' container has echoed a probe packet."""
        self._wire.start_receiver_threads()
        while not self._is_connected.is_set():
            self._wire.send(CLIENTS, PROBE)
            self._is_connected.wait(PROBE_S)

    def relay_until_exit(self) -> int:
        """Relay the program's messages until it exits. Return its exit code."""
        assert self._process.stdout is not None
        while line := self._process.stdout.readline(LINE_BYTES_MAX + 1):
            self._route_line(line)
        code = self._process.wait()
        self._errors.join(LAST_ERRORS_S)
        return code

    def _route_line(self, line: bytes) -> None:
        """Send a line of the program's stdout to the container of its destination.

        Malformed lines, and copies of messages to nodes, go to the Shoal process that runs the test.
        """
        try:
            message = json.loads(line)
            destination, kind = message["dest"], message["body"]["type"]
            is_for_node = destination in self._nodes
        except (ValueError, KeyError, TypeError, RecursionError):
            return self._judge.send_report(LINE, line)
        if kind == "init_ok":
            self._deliver_held_messages()
        if is_for_node:
            self._judge.send_report(LINE, line)
        return self._wire.send(destination if is_for_node else CLIENTS, line)

    def _deliver_held_messages(self) -> None:
        """Pass the program the messages that other nodes sent before it had answered its `init` request."""
        with self._lock:
            held, self._held = self._held or [], None
            for line in held:
                self._write_stdin(line)

    def _deliver_to_program(self, sender: str, line: bytes) -> None:
        if line == PROBE:
            return self._is_connected.set()
        with self._lock:
            if self._held is not None and sender in self._nodes:
                self._held.append(line)
            else:
                self._write_stdin(line)
        return None

    def _write_stdin(self, line: bytes) -> None:
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(line)
            self._process.stdin.flush()
        except OSError:
            return  # the program has closed its stdin

    def _forward_stderr(self) -> None:
        assert self._process.stderr is not None
        while text := self._process.stderr.read1(PIECE_BYTES):  # type: ignore[attr-defined]
            self._judge.send_report(ERRORS, text)


def start_thread(work: Callable[..., None], *arguments: object) -> threading.Thread:
    """Run ``work`` in a new daemon thread, and return the thread."""
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def relay_client_messages(judge: SidecarToTestRunnerConnection) -> None:
    """Relay messages between the container network and the test's clients, in both directions.

    The clients run in the Shoal process at the other end of the connection ``judge``.
    """

    def take(sender: str, line: bytes) -> None:
        if line == PROBE:
            wire.send(sender, PROBE)
        else:
            judge.send_report(LINE, sender.encode() + b" " + line)

    wire = SidecarTransport(CLIENTS, take)
    wire.start_receiver_threads()
    judge.send_report(STARTED, CLIENTS.encode())
    for line in judge.socket.makefile("rb"):
        wire.send(json.loads(line)["dest"], line)


def main(name: str, nodes: str, *command: str) -> int:
    """Run ``command`` as the node ``name``, and relay its messages. ``nodes`` is a comma-separated list."""
    judge = SidecarToTestRunnerConnection()
    if name == CLIENTS:
        relay_client_messages(judge)
        return 0
    try:
        program = StdioRelayedProcess(name, frozenset(nodes.split(",")), list(command), judge)
    except OSError as error:
        judge.send_report(
            NOT_STARTED, f"{command[0]} does not start in a container: {error.strerror}".encode()
        )
        return 1
    program.wait_until_network_works()
    judge.send_report(STARTED, name.encode())
    code = program.relay_until_exit()
    judge.send_report(ENDED, str(code).encode())
    return code if code >= 0 else 128 - code


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
