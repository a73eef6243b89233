"""Applies a host's faults to its telemetry, and to connections from programs of the real machine.

Such a connection is subject first to the delay and loss of the hosts' LAN, and then to faults that close the
published port.

The listening socket stays open, because it belongs to the real machine. If a fault rejects a client, the
connection is reset. If a fault drops the client's traffic, the connection stays open but hangs.
"""

from __future__ import annotations

import errno
from collections.abc import Awaitable, Callable

from ..errors import Unavailable
from ..interfaces import (
    Clock,
    HostPort,
    ProgramConnection,
    RealMachinePortHandle,
    RealMachinePortPublisher,
    Telemetry,
)
from .changes import wait_for_fault_change
from .connections import PacketConntrackState
from .delay_line import DelayedCallbackQueue
from .failpoints import fault_effects_at_published_port
from .faults import Direction, TrafficAttributes
from .kinds import Mode, Plane
from .lan_link import FaultyLanLink, FaultyStream, FaultyUdpRelay
from .table import FaultTable

HELD_MAX = 1000
"""Events that can be delayed at one time; more are lost."""
OUTWARD = TrafficAttributes(Plane.TELEMETRY, Direction.OUTGOING)


class FaultyPortPublisher:
    """Applies faults of the LAN and of published ports to connections from the real machine to a host."""

    def __init__(self, inner: RealMachinePortPublisher, table: FaultTable, clock: Clock) -> None:
        self._inner = inner
        self._table = table
        self._clock = clock
        self._link = FaultyLanLink(table, clock)
        self.on_traffic: Callable[[], None] = lambda: None

    def open_real_port(
        self, port: HostPort, connect: Callable[[], Awaitable[ProgramConnection]]
    ) -> RealMachinePortHandle:

        async def wait_if_port_blocked(tracked: PacketConntrackState) -> None:
            self.on_traffic()
            if port.is_published:
                await self.wait_until_port_open(tracked)

        async def connect_stream() -> ProgramConnection:
            opening = PacketConntrackState(self._table.connections.newest_fault)
            await self._link.sleep_for_tcp_transfer_time(Direction.INCOMING, 0, opening)
            await self._link.sleep_for_tcp_transfer_time(
                Direction.OUTGOING, 0, opening._replace(is_reply=True)
            )
            await wait_if_port_blocked(opening)
            return FaultyStream(
                await connect(), self._link, wait_if_port_blocked, opening._replace(has_payload=True)
            )

        async def connect_datagrams() -> ProgramConnection:
            opening = PacketConntrackState(self._table.connections.newest_fault)
            await wait_if_port_blocked(opening)
            return FaultyUdpRelay(await connect(), self._link, wait_if_port_blocked, opening)

        return self._inner.open_real_port(
            port, connect_stream if port.protocol == "tcp" else connect_datagrams
        )

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        return self._inner.unavailable_error(port)

    def list_open_ports(self) -> tuple[HostPort, ...]:
        return self._inner.list_open_ports()

    async def wait_until_port_open(self, tracked: PacketConntrackState) -> None:
        """Wait for as long as a fault silently drops a client's traffic to a published port.

        Raises OSError (ECONNREFUSED) if a fault actively rejects the traffic instead.
        """
        while True:
            treatment = fault_effects_at_published_port(self._table, self._clock.now(), tracked)
            if treatment.mode is Mode.REJECT:
                raise OSError(errno.ECONNREFUSED, "a fault closes this port")
            if treatment.mode is None:
                return
            await wait_for_fault_change(self._table, self._clock)


class FaultyTelemetry:
    """Wraps a Telemetry, so that faults can drop or delay its events."""

    def __init__(self, inner: Telemetry, table: FaultTable, clock: Clock) -> None:
        self._inner = inner
        self._table = table
        self._clock = clock
        self._line = DelayedCallbackQueue(clock)
        self._held = 0

    def emit(self, event: str, **fields: object) -> None:
        treatment = self._table.apply_to_traffic(OUTWARD, self._clock.now())
        if treatment.mode is not None:
            return
        if treatment.delay_s <= 0:
            self._inner.emit(event, **fields)
        elif self._held < HELD_MAX:
            self._held += 1
            self._line.schedule_callback(treatment.due, lambda: self._emit_delayed(event, fields))

    def can_send_events(self) -> bool:
        """Return whether the active faults currently let telemetry events leave the node."""
        return self._table.apply_to_traffic(OUTWARD, self._clock.now(), can_wait=False).mode is None

    def _emit_delayed(self, event: str, fields: dict[str, object]) -> None:
        self._held -= 1
        self._inner.emit(event, **fields)
