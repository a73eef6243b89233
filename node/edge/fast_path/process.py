"""The fast path process. It holds a network namespace with the outer ends of all containers' interfaces.

    eth0 of a container --veth--> nftables --+-- entry found --veth--> eth0 of the receiving container
                                             '-- no entry -----------> the switchboard of the sender's node

Each node tells this process which traffic the kernel may forward (pairs.py). The process updates the nftables
maps in kernel transactions, so no frame is lost, and connections survive.

The keepers of all nodes share this process's user namespace, so that they can put interfaces here. When a
node exits, its forwarding entries are removed. Under Compose, that also happens when its heartbeats end
(heartbeats.py).
"""

import math
import os
import select
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from shoal.system.decoding import prepared
from shoal.system.linux import crun
from shoal.system.machine import timeouts

from ...keeper import messages, user_ids
from .delays.cells import create_cells
from .heartbeats import INTERVAL_S, HeartbeatMonitor
from .interface_counters import open_counter_socket
from .pairs import ForwardingRequest, permitted_lossless_entries
from .rules import ForwardingRuleManager
from .ways import PermittedWays, permitted_ways

SOCKET = "fabric.sock"
"""The socket's name in the cluster's directory."""
CRUN_S = 10.0
"""How long crun may take to make the user namespace, where only crun is allowed to."""
POLL_MS = 1000
"""Time between two checks whether the cluster still exists."""
NODES_MAX = 32_767
"""The most nodes that can connect, counting restarts.

A node's interface indexes start at its number << 16.
"""


_EMPTY = ForwardingRequest(0)
_QUESTIONS = ("asks_idle_times", "asks_flows", "asks_counts_of")


@dataclass(eq=False)
class _Node:
    """A connected node. Docker can give its address to another node while it is disconnected."""

    address: str
    number: int
    heartbeats: HeartbeatMonitor | None = None
    statement: ForwardingRequest = _EMPTY
    previous: ForwardingRequest = _EMPTY


class FastPathController:
    """Handles the nodes' requests to the fast path process, and updates the kernel's forwarding rules.

    A rule is installed only if both the sending and the receiving node permit its traffic.
    """

    def __init__(self, remedy: str, directory: Path, *, needs_heartbeats: bool = False) -> None:
        """Create the fast path's nftables table, and start its delay line. Raises OSError if the first fails.

        The calling process must already be in a network namespace of its own. ``directory`` is the cluster's.
        """
        self._remedy = remedy
        self._rules = ForwardingRuleManager(has_watchdog=needs_heartbeats)
        self._cells: dict[int, int] = {}
        self._rules.start_delay_line(self._cells, directory)
        self.lanes = self._rules.lanes
        self._namespace_fds = [os.open(f"/proc/self/{name}", os.O_RDONLY) for name in ("ns/user", "ns/net")]
        self._number = 0
        self._is_watchdog_fed = False
        self._nodes: dict[socket.socket, _Node] = {}
        self._frozen: set[str] = set()
        self._permitted = PermittedWays()
        self._is_outdated = False
        """Whether a statement has changed since the rules were computed."""

    def take_statement(self, connection: socket.socket, message: dict[str, Any]) -> None:
        """Store a node's statement, which answer_statement() must follow. Raises msgspec.ValidationError.

        The rules depend on all nodes, so they are computed once for the statements that come together.
        """
        node = self._nodes[connection]
        statement = msgspec.convert(message, prepared(ForwardingRequest), str_keys=True)
        node.previous, node.statement = node.statement, statement
        questions = {name: getattr(statement, name) for name in _QUESTIONS}
        self._is_outdated |= replace(node.previous, number=statement.number, **questions) != statement

    def answer_statement(self, connection: socket.socket) -> None:
        """Bring the kernel's rules up to date, and respond to a node's last statement. Raises OSError."""
        if self._is_outdated:
            self._update_rules()
        messages.send(connection, self._response_to(self._nodes[connection]), ())

    def answer(self, connection: socket.socket, message: dict[str, Any]) -> None:
        """Handle one message to the fast path process, and send the response.

        A message registers a node, reports it as frozen or resumed, or lists the traffic that the kernel may
        forward for it. Raises msgspec.ValidationError, OSError.
        """
        match message:
            case {"node": str(node)}:
                self._register(connection, node)
            case {"freeze": str(node), "on": bool(is_frozen)}:
                if is_frozen != (node in self._frozen):
                    (self._frozen.add if is_frozen else self._frozen.discard)(node)
                    self._update_rules()
                messages.send(connection, {}, ())
            case _:
                self.take_statement(connection, message)
                self.answer_statement(connection)

    def _register(self, connection: socket.socket, address: str) -> None:
        if self._number == NODES_MAX:
            raise OSError(f"the fast path has seen {NODES_MAX} hosts: start the cluster again")
        self._number += 1
        node = self._nodes[connection] = _Node(address, self._number)
        self._cells[node.number] = create_cells()
        self._frozen.discard(address)
        greeting = {
            "number": self._number,
            "lacking": self._remedy,
            "has_ways": self._rules.has_ways,
            "has_nat": self._rules.has_nat,
            "limit": self._rules.limit,
        }
        with ExitStack() as passed:
            totals = passed.enter_context(open_counter_socket())
            descriptors = [*self._namespace_fds, totals.fileno(), self._cells[node.number]]
            if self._rules.watchdog is not None:
                own_end, nodes_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
                node.heartbeats = HeartbeatMonitor(own_end)
                descriptors.append(passed.enter_context(nodes_end).fileno())
            messages.send(connection, greeting, descriptors)

    def check_heartbeats(self) -> None:
        """Give entries only to the nodes that answer, and then feed the watchdog. Raises OSError."""
        assert self._rules.watchdog is not None, "it was made with needs_heartbeats"
        monitors = [node.heartbeats for node in self._nodes.values() if node.heartbeats is not None]
        alive_before = [monitor for monitor in monitors if monitor.is_alive]
        for monitor in monitors:
            monitor.poll(time.monotonic(), is_watchdog_fed=self._is_watchdog_fed)
        alive = [monitor for monitor in monitors if monitor.is_alive]
        if alive != alive_before:
            self._update_rules()
        now = time.monotonic()
        self._is_watchdog_fed = all(monitor.is_recent(now) for monitor in alive)
        if self._is_watchdog_fed:
            self._rules.watchdog.feed()

    def _response_to(self, node: _Node) -> dict[str, Any]:
        before, statement = node.previous, node.statement
        response: dict[str, Any] = {"number": statement.number}
        if losses := before.ids_counted_by_rules | statement.ids_counted_by_rules:
            response["losses"] = self._rules.losses.read_and_reset(losses)
            self._remove_unused_counters()
        if statement.asks_idle_times:
            response["idle"] = self._idle_times_of(node)
        if statement.asks_flows:
            response["flows"] = list(self._rules.recent_flows.read())
        if statement.asks_counts_of is not None:
            (at, rows), own = self._rules.flow_counter.read(), set(statement.asks_counts_of)
            response["counts"] = at, None if rows is None else [row for row in rows if row[1] in own]
        return response

    def _idle_times_of(self, node: _Node) -> dict[str, float]:
        """Return the idle time in seconds of each connection in the kernel, by its place in the statement."""
        idle, times = self._rules.idle_times.read(), {}
        for place, stated in enumerate(node.statement.translations):
            flows = self._permitted.flow_names.get((node.address, stated), ())
            if (idle_s := min((idle.get(flow, math.inf) for flow in flows), default=math.inf)) < math.inf:
                times[str(place)] = idle_s
        return times

    def remove_connection(self, connection: socket.socket) -> None:
        """Remove the forwarding entries of the node that has closed this connection."""
        if (node := self._nodes.pop(connection, None)) is not None:
            if node.heartbeats is not None:
                node.heartbeats.close()
            os.close(self._cells.pop(node.number))
            self._update_rules()
            self._remove_unused_counters()

    def _update_rules(self) -> None:
        self._is_outdated = False
        awake = {
            node.address: node.statement
            for node in self._nodes.values()
            if node.address not in self._frozen and (node.heartbeats is None or node.heartbeats.is_alive)
        }
        permitted = self._permitted = permitted_ways(awake)
        macs = {interface: port.mac for one in awake.values() for interface, port in one.ports.items()}
        self._rules.replace_entries(macs, permitted_lossless_entries(awake), permitted.ways, permitted.ports)
        requests = [one.counted_ports for one in awake.values() if one.counted_ports is not None]
        self._rules.count_frames(
            frozenset(port for ports in requests for port in ports) if requests else None
        )

    def _remove_unused_counters(self) -> None:
        self._rules.losses.remove_all_except(
            {loss for node in self._nodes.values() for loss in node.statement.ids_counted_by_rules}
        )


class FastPathServer:
    """The socket server of the fast path process: accepts the nodes' connections and reads their messages.

    The namespaces and forwarding rules are set up only when the first node registers.
    """

    def __init__(self, listener: socket.socket, directory: Path, *, needs_heartbeats: bool = False) -> None:
        self._needs_heartbeats = needs_heartbeats
        self._next_check_at = 0.0
        self._listener, self._directory = listener, directory
        self._fast_path: FastPathController | None = None
        self._error = ""
        self._poll = select.poll()
        self._poll.register(self._listener, select.POLLIN)
        self._connections: dict[int, socket.socket] = {}

    def serve_once(self) -> None:
        """Wait up to POLL_MS milliseconds for new connections and messages, and handle those that arrive."""
        wait_ms: float = POLL_MS
        if self._needs_heartbeats and self._fast_path is not None:
            if time.monotonic() >= self._next_check_at:
                self._next_check_at = time.monotonic() + INTERVAL_S
                self._fast_path.check_heartbeats()
            wait_ms = 1000 * max(0.0, self._next_check_at - time.monotonic())
        stating: list[socket.socket] = []
        for ready, _ in self._poll.poll(wait_ms):
            if ready == self._listener.fileno():
                connection, _ = self._listener.accept()
                connection.setblocking(False)
                self._connections[connection.fileno()] = connection
                self._poll.register(connection, select.POLLIN)
            elif ready not in self._connections:
                self._attend_to_delay_line(ready)
            else:
                with self._closing_on_error(connection := self._connections[ready]):
                    self._handle_message(connection, stating)
        for connection in stating:
            with self._closing_on_error(connection):
                self._get_or_create_controller().answer_statement(connection)

    def _attend_to_delay_line(self, ready: int) -> None:
        lanes = self._get_or_create_controller().lanes
        assert lanes is not None, "only its sockets are left"
        if ready == lanes.connection.fileno():
            # Its queues lose every frame now. The nodes take over as soon as this process has gone.
            raise SystemExit("the delay line of the fast path has ended")
        lanes.forget_gone_receivers()

    def _handle_message(self, connection: socket.socket, stating: list[socket.socket]) -> None:
        """Handle one message. If it is a statement, add its connection to ``stating``, for a later answer."""
        message, _ = messages.receive(connection)
        if message is None:
            self._close(connection)
        elif self._fast_path is None and "freeze" in message:
            messages.send(connection, {}, ())  # no node has real containers
        elif "number" in message:
            self._get_or_create_controller().take_statement(connection, message)
            stating.append(connection)
        else:
            self._get_or_create_controller().answer(connection, message)

    @contextmanager
    def _closing_on_error(self, connection: socket.socket) -> Iterator[None]:
        try:
            yield
        except (OSError, msgspec.ValidationError, KeyError, ValueError) as error:
            if connection.fileno() < 0:
                raise  # the kernel has not removed a closed node's entries
            with suppress(OSError):
                messages.send(connection, {"error": str(error)}, ())
            self._close(connection)

    def _close(self, connection: socket.socket) -> None:
        del self._connections[connection.fileno()]
        self._poll.unregister(connection)
        with connection:
            if self._fast_path is not None:
                self._fast_path.remove_connection(connection)

    def _get_or_create_controller(self) -> FastPathController:
        """Return the object that manages the forwarding rules; on first use, create it and its namespaces.

        Raises OSError if the system does not allow the namespaces or the rules.
        """
        if self._fast_path is None and not self._error:
            try:
                ids = user_ids.find()
                crun.enter_user_and_network_namespaces(
                    ids.uid_and_gid_maps, CRUN_S * timeouts.timeout_scale_factor()
                )
                self._fast_path = FastPathController(
                    ids.remedy, self._directory, needs_heartbeats=self._needs_heartbeats
                )
                if (lanes := self._fast_path.lanes) is not None:
                    self._poll.register(lanes.connection, select.POLLIN)
                    self._poll.register(lanes.links, select.POLLIN)
            except OSError as error:
                self._error = error.strerror or str(error)
        if self._fast_path is None:
            raise OSError(self._error)
        return self._fast_path


def listen(directory: Path) -> socket.socket:
    """Create the listening socket of a cluster's fast path, with mode 0600. Raises OSError."""
    listening = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    (directory / SOCKET).unlink(missing_ok=True)  # of the cluster's last run
    before = os.umask(0o177)
    try:
        listening.bind(str(directory / SOCKET))
    finally:
        os.umask(before)
    listening.listen(socket.SOMAXCONN)  # all nodes may connect at once, and none waits for room
    return listening


def connect(directory: Path) -> socket.socket:
    """Return a non-blocking connection to the fast path of a cluster. Raises OSError."""
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK)
    try:
        connection.connect(str(directory / SOCKET))
    except OSError:
        connection.close()
        raise
    return connection


def is_listening(directory: Path) -> bool:
    """Return whether the fast path process of a cluster accepts connections."""
    try:
        connect(directory).close()
    except OSError:
        return False
    return True


def serve(directory: Path, listening: socket.socket, *, needs_heartbeats: bool = False) -> None:
    """Run the fast path's server on a listening socket, until the cluster's directory is deleted."""
    server = FastPathServer(listening, directory, needs_heartbeats=needs_heartbeats)
    while directory.exists():
        server.serve_once()
