"""The node's side of the fast path: tells it which frames the kernel may forward, and reads its counters.

The node sends *statements* to the fast path process (process.py). A statement lists the traffic that may
bypass the switchboard, the destinations to which containers have sent, and the translated connections. The
first frame to a destination always passes the switchboard.

When less traffic may bypass the switchboard than before, the node waits until the kernel's rules are updated,
so that a new capture misses no frame. The wait blocks the event loop, so it is short. If the update takes
longer, the node records that frames may still bypass its faults.

A statement is sent only after the previous one was answered. Otherwise short-lived connections could build up
a queue of outdated statements, which would delay faults and fill the socket.
"""

import asyncio
import os
import select
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from shoal.system.machine import timeouts

from ...chaos.fast_path_allowlist import NONE
from ...chaos.fast_path_policy import FastPathPolicy
from ...datapath.counters import Counters
from ...keeper import messages
from ...metering.meter import FlowMeter
from ..sockets.link_state import CarrierProbe
from ..veth.wire import VethFrameRelay
from .delays.cells import CellTable, map_cells
from .flow_counts import FastPathFlowReader
from .heartbeats import PERMISSION_S, HeartbeatResponder
from .interface_counters import advance_counter, read_interface_counters
from .pairs import ForwardingRequest
from .process import connect
from .statements import ForwardingRequestBuilder

BLOCK_S = 0.1
"""The longest wait that blocks the event loop: well below the shortest lease, 0.5 s."""
GATHER_S = 0.01
"""How long to collect new pairs before they are sent in one statement."""
REST_FACTOR, REST_S_MAX = 3, 0.5
"""After a response, new pairs wait this multiple of the response time, to leave the CPU to containers."""
GREETING_S = 20.0
"""How long a node's first container waits for the fast path process."""
STALLED_S = 1.0
"""If late heartbeats keep a node off the fast path for this long, its status says so."""
NOT_REACHED = "its process did not answer when the first container started"
COUNT_S = 1.0
"""Time between two reads of the kernel's traffic counters."""


class FastPathConnection:
    """A node's socket connection to the fast path process.

    It also holds file descriptors of that process's user and network namespaces, for the node's keeper to
    join.
    """

    def __init__(self, connection: socket.socket, greeting: dict[str, Any], opened: list[int]) -> None:
        self.number: int = greeting["number"]
        self.remedy: str = greeting["lacking"]
        self.has_ways: bool = greeting["has_ways"]
        """Whether this kernel lets the fast path apply effects."""
        self.has_nat: bool = greeting["has_nat"]
        self.limit: str = greeting["limit"]
        """Which traffic this kernel leaves to the switchboards, and why; "" if none."""
        self.user, self.network, totals, cells = opened
        self.cells = map_cells(cells)
        os.close(cells)
        self.totals = socket.socket(fileno=totals)
        """Reads the counters of the interfaces in the fast path's namespace."""
        self.heartbeats: HeartbeatResponder | None = None
        self.socket = connection

    @classmethod
    async def open(cls, cluster: Path, node: str) -> FastPathConnection:
        """Connect to the fast path process of the cluster in the directory ``cluster``.

        ``node`` is this node's underlay address. Raises ConnectionError if the process is not there, and
        another OSError if the system lacks or forbids something that the fast path needs.
        """
        try:
            connection = connect(cluster)
        except OSError as error:
            raise ConnectionError(NOT_REACHED) from error
        try:
            messages.send(connection, {"node": node}, ())
            greeting, opened = await asyncio.to_thread(_receive_greeting, connection)
            if greeting is None:
                raise ConnectionError(NOT_REACHED)
            if "error" in greeting:
                raise OSError(greeting["error"])
        except OSError:
            connection.close()
            raise
        fast_path = cls(connection, greeting, opened[:4])
        if len(opened) > 4:
            fast_path.heartbeats = HeartbeatResponder(
                socket.socket(fileno=opened[4]), CarrierProbe(node).has_carrier
            )
        return fast_path

    def close(self) -> None:
        """Disconnect from the fast path process, which then removes this node's forwarding entries."""
        self.socket.close()
        self.totals.close()
        if self.heartbeats is not None:
            self.heartbeats.close()
        for file in (self.user, self.network):
            os.close(file)


def _receive_greeting(connection: socket.socket) -> tuple[dict[str, Any] | None, list[int]]:
    try:
        timeouts.Deadline(GREETING_S).wait_readable(connection.fileno())
    except TimeoutError:
        raise ConnectionError(NOT_REACHED) from None
    return messages.receive(connection)


@dataclass(eq=False, repr=False)
class FastPathClient:
    """Tells the fast path process which of a node's traffic may bypass the switchboard, and counts it.

    The callback ``_lost`` is called with the reason if the fast path process ends or fails.
    """

    _fast_path: FastPathConnection
    _fast_path_policy: FastPathPolicy
    _wires: VethFrameRelay
    _counters: Counters
    _lost: Callable[[str], None]
    _meter: FlowMeter

    def __post_init__(self) -> None:
        """Start to read the fast path's responses and counters. This needs a running event loop."""
        self._statements = ForwardingRequestBuilder(
            self._fast_path_policy,
            self._wires,
            self._fast_path.number,
            CellTable(self._fast_path.cells, self._counters),
            self._fast_path.has_ways,
            self._fast_path.has_nat,
        )
        self._fast_path_policy.follow_delay_line(self._statements.read_delay_line_counts)
        self._flows = FastPathFlowReader(self._meter, self._wires, self.schedule_forwarding_request)
        self._permitted = self._applied = NONE
        """The permission in the last statement sent, and the permission in the last statement answered."""
        self.on_loopback_permission: Callable[[bool], None] = lambda is_permitted: None
        """Told with each statement whether the real machine may bypass the LAN (real_machine/loopback.py)."""
        self._stated = ForwardingRequest(0)
        self._asked = self._answered = self._awaited = 0
        self._urgent = 0
        """The number of the last statement that the node blocked for.

        Like ``_awaited``, it is not delayed.
        """
        self._is_due = False
        """Whether a statement waits for the response to the previous one."""
        self._asked_at = self._rests_until = 0.0
        self._giving_up: asyncio.TimerHandle | None = None
        """The timeout, set while the response to statement ``_awaited`` is overdue."""
        self._loop = asyncio.get_running_loop()
        self._gathering: asyncio.TimerHandle | None = None
        self._counting: asyncio.TimerHandle | None = None
        self._may_allow_more = False
        self._fast_path_policy.on_records_changed = self._check_allowlist_soon
        self._fast_path.socket.setblocking(False)
        self._poll = select.poll()
        self._poll.register(self._fast_path.socket, select.POLLIN)
        self._loop.add_reader(self._fast_path.socket.fileno(), self._receive_response)
        self._fast_path_policy.listeners.append(self.send_forwarding_request_now)
        self._fast_path_policy.connection_tracker.set_fast_path(is_present=True)
        self._wires.noticed = self.schedule_forwarding_request

    def schedule_forwarding_request(self) -> None:
        """Send a statement soon, together with other changes."""
        if self._gathering is None and not self.is_closed:
            gather_s = max(GATHER_S, self._rests_until - time.monotonic())
            self._gathering = self._loop.call_later(gather_s, self._send_forwarding_request)

    def _send_forwarding_request(self) -> int:
        """Tell the fast path process which of this node's traffic the kernel should forward.

        If the previous message is still unanswered, sending is deferred until its response arrives. Returns
        the sequence number of the new message.
        """
        if self._gathering is not None:
            self._gathering.cancel()
            self._gathering = None
        self.on_loopback_permission(
            self._fast_path_policy.is_lan_untouched() and not self._meter.is_counting()
        )
        self._is_due = self._answered < self._asked
        if self._is_due:
            return self._asked + 1
        permission = self._permitted = self._fast_path_policy.current_allowlist()
        self._asked += 1
        statement = self._statements.build_request(self._asked, permission)
        if self._fast_path.has_ways:
            self._fast_path_policy.register_callbacks(
                self._fetch_counts, self.schedule_forwarding_request if self._fast_path.has_nat else None
            )
            if self._fast_path.has_nat:
                statement = self._statements.add_translations(statement, permission)
            statement = self._statements.add_impaired_links(statement, permission)
        statement = self._flows.add_question(statement)
        self._stated, self._asked_at = statement, time.monotonic()
        self._check_allowlist_soon()
        try:
            messages.send(self._fast_path.socket, msgspec.to_builtins(statement, str_keys=True), ())
        except OSError as error:
            self._close_after_failure(f"it takes no messages: {error.strerror}")
        return self._asked

    def send_forwarding_request_now(self) -> None:
        """Immediately tell the fast path process which of this node's traffic may bypass the switchboard.

        If this requires new kernel rules, block until they are installed, but for at most BLOCK_S seconds.
        """
        number = self._send_forwarding_request()
        wanted = self._fast_path_policy.current_allowlist() if self._is_due else self._permitted
        if (
            wanted == self._permitted == self._applied
            and self._fast_path_policy.connection_tracker.are_fast_path_flows_imported
        ):
            return
        self._awaited = number
        if self._giving_up is None and not self._wait_for_response(
            number
        ):  # a fast path that is late blocks only once
            self._fast_path_policy.set_frames_may_escape_faults(True)
            self._giving_up = self._loop.call_later(0, self._disconnect_at_deadline, timeouts.Deadline())

    def _fetch_counts(self) -> None:
        """Bring the counts of the effects that the kernel applies up to date.

        For losses, this blocks for up to BLOCK_S seconds, until the fast path process has answered.
        """
        self._statements.read_delay_line_counts()
        if self._stated.ids_counted_by_rules and not self.is_closed:
            self._wait_for_response(self._send_forwarding_request())

    def _wait_for_response(self, number: int) -> bool:
        """Block until the fast path process has answered the request with this sequence number.

        Returns True once the process has answered or disconnected, and False after a timeout of BLOCK_S
        seconds.
        """
        self._urgent, deadline = number, time.monotonic() + BLOCK_S
        while not self.is_closed and self._answered < number:
            if not self._poll.poll(max(0.0, deadline - time.monotonic()) * 1000):
                return False
            self._receive_response()
        return True

    def _disconnect_at_deadline(self, deadline: timeouts.Deadline) -> None:
        if (heartbeats := self._fast_path.heartbeats) is not None and heartbeats.suspend_if_expired():
            # The kernel forwards nothing for this node until the response has come, so there is no hurry.
            self._fast_path_policy.set_frames_may_escape_faults(False)
        elif deadline.is_over():
            self._close_after_failure("its process did not answer in time")
        else:
            self._giving_up = self._loop.call_later(timeouts.STEP_S, self._disconnect_at_deadline, deadline)

    def _cancel_response_timeout(self) -> None:
        if self._giving_up is not None:
            self._giving_up.cancel()
            self._giving_up = None
            if self._fast_path.heartbeats is not None:
                self._fast_path.heartbeats.resume()
            self._fast_path_policy.set_frames_may_escape_faults(False)

    def _receive_response(self) -> None:
        try:
            message, _ = messages.receive(self._fast_path.socket)
        except BlockingIOError:
            return
        except OSError:
            message = None
        if message is None or "error" in message:
            self._close_after_failure("its process has ended" if message is None else message["error"])
        else:
            self._answered, now = message["number"], time.monotonic()
            self._rests_until = now + min(REST_FACTOR * (now - self._asked_at), REST_S_MAX)
            self._applied = self._permitted
            self._statements.apply_response(message)
            self._flows.apply_response(message)
            if self._answered >= self._awaited:
                self._cancel_response_timeout()
            if self._is_due and self._answered < max(self._awaited, self._urgent):
                self._send_forwarding_request()
            elif self._is_due:
                self.schedule_forwarding_request()

    def _close_after_failure(self, reason: str) -> None:
        if not self.is_closed:
            self.close()
            if self._fast_path.heartbeats is not None:  # the rules apply until the watchdog expires
                self._fast_path_policy.set_frames_may_escape_faults(True)
                self._loop.call_later(
                    PERMISSION_S, self._fast_path_policy.set_frames_may_escape_faults, False
                )
            self._lost(reason)

    # -- counting ---------------------------------------------------------------------------------

    def _check_allowlist_soon(self) -> None:
        self._may_allow_more = True
        self._poll_later()

    def _poll_later(self) -> None:
        if self._counting is None and not self.is_closed:
            self._counting = self._loop.call_later(COUNT_S, self._poll_counters_and_policy)

    def _poll_counters_and_policy(self) -> None:
        """Read the counters, and see whether a statement is due. Stop polling while nothing can change."""
        self._counting = None
        if self._wires.destinations or self._stated.translations or self._stated.counted_ports is not None:
            self._poll_later()
        if self._wires.destinations:
            self.count_kernel_forwarded_frames()
        self._flows.withdraw_if_unwanted()
        # Containers that only receive cause no statement when another node gets their network.
        if self._may_allow_more and self._wires.ends:
            self._may_allow_more = False
            if self._fast_path_policy.current_allowlist().allows_more_peers_than(self._permitted):
                self.schedule_forwarding_request()
        if self._stated.ids_counted_by_rules or (
            self._statements.has_connections and self._statements.should_request_idle_times
        ):
            self.schedule_forwarding_request()  # its response has the counts

    def count_kernel_forwarded_frames(self) -> None:
        """Update the node's traffic counters with the frames that the kernel forwarded on the fast path.

        The node never sees these frames, so it compares its own counts with the kernel's interface counters.
        """
        self._statements.read_delay_line_counts()
        for index, end in self._wires.ends.items():
            if (outer := read_interface_counters(self._fast_path.totals, index)) is None:
                continue
            out = advance_counter(end.interface.sent, outer.received, outer.received_bytes)
            self._wires.note_fast_path_traffic(end, out[1])
            got = advance_counter(end.interface.received, outer.sent, outer.sent_bytes)
            self._counters.count_fast_path_frames(*out, got[0])

    @property
    def is_stalled(self) -> bool:
        """Whether the fast path process or this node is so late that the kernel forwards nothing."""
        heartbeats = self._fast_path.heartbeats
        return heartbeats is not None and time.monotonic() - heartbeats.forwarded_at > STALLED_S

    @property
    def has_nat(self) -> bool:
        """Whether the kernel can translate connections."""
        return self._fast_path.has_nat

    @property
    def limit(self) -> str:
        """Which traffic this kernel leaves to the switchboards, and why; "" if none."""
        return self._fast_path.limit

    @property
    def is_closed(self) -> bool:
        """Whether the node has disconnected from the fast path, so that all traffic uses the switchboard."""
        return self._fast_path.socket.fileno() < 0

    def close(self) -> None:
        """Disconnect from the fast path, and cancel all timers."""
        if self.is_closed:
            return
        if self._counting is not None:
            self._counting.cancel()
        self._cancel_response_timeout()
        if self._gathering is not None:
            self._gathering.cancel()
        self._flows.close()
        self.on_loopback_permission(False)
        self._wires.noticed = None
        self._fast_path_policy.connection_tracker.set_fast_path(is_present=False)
        self._fast_path_policy.register_callbacks(self._fetch_counts, None)
        with suppress(ValueError):
            self._fast_path_policy.listeners.remove(self.send_forwarding_request_now)
        self._loop.remove_reader(self._fast_path.socket.fileno())
        self._fast_path.close()
