"""Applies faults of the hosts' LAN to traffic between a host and programs of the real machine.

Such traffic uses real sockets, which lose and delay nothing. So faults are applied here, as if the bytes were
split into packets. A stream's losses become retransmission delays, as with TCP.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from ..drivers.machine import LAN_VNI
from ..interfaces import Clock, ProgramConnection
from ..swarm.address_book import LAN
from ..tasks import start_task
from ..wire.super_frame import SuperFrame
from .connections import PacketConntrackState
from .delay_line import DelayedCallbackQueue
from .effects import CombinedFaultEffect
from .faults import Direction, TrafficAttributes
from .kinds import Plane
from .table import FaultTable
from .underlay import HELD_MAX

SEGMENT_BYTES = 1460
"""The payload of a full TCP segment on Ethernet."""
STREAM_HEADERS_BYTES = 90
"""Headers around a segment on the LAN: TCP, IPv4, Ethernet; VXLAN, UDP, IPv4."""
DATAGRAM_HEADERS_BYTES = 78
FRAME_HEADERS_BYTES = 36
AGAIN_S, AGAIN_S_MAX = 0.2, 5.0
"""The initial retransmission timeout (Linux's TCP_RTO_MIN), and its maximum."""
WAITING_MAX = 1024
"""Datagrams that can wait in each direction; more are lost, as in a full queue."""


class FaultyLanLink:
    """Applies LAN faults, such as loss, to traffic between the real machine and an emulated host."""

    def __init__(self, table: FaultTable, clock: Clock) -> None:
        self._table = table
        self.clock = clock
        self.line = DelayedCallbackQueue(clock)
        self._held = 0

    def apply_faults_to_packet(
        self, direction: Direction, size: int, tracked: PacketConntrackState | None
    ) -> CombinedFaultEffect:
        """Return the effect of the LAN's faults on a packet of ``size`` bytes, headers included.

        The direction INCOMING means from the real machine to the emulated host.
        """
        traffic = TrafficAttributes(
            Plane.CABLE, direction, bytes=size, network=LAN, vni=LAN_VNI, tracked=tracked
        )
        return self._table.apply_to_traffic(traffic, self.clock.now())

    def forward_frame(
        self, direction: Direction, frame: bytes, deliver: Callable[[bytes], None], lost: Callable[[], None]
    ) -> None:
        """Forward a frame between a host and the LAN's gateway, applying the LAN's faults.

        ``deliver`` receives the frame, possibly delayed, duplicated or corrupted. If the frame is dropped,
        ``lost`` is called instead.
        """
        if type(frame) is SuperFrame:  # the gateway's stack is emulated
            for segment in frame.split_into_frames():
                self.forward_frame(direction, segment, deliver, lost)
            return
        tracked = self._table.connections.tracking_state_of_frame(frame, self.clock.now())
        treatment = self.apply_faults_to_packet(direction, len(frame) + FRAME_HEADERS_BYTES, tracked)
        if treatment.mode is not None or self._held >= HELD_MAX:
            lost()
            return

        def release() -> None:
            self._held -= 1
            for _ in range(treatment.copies):
                deliver(treatment.apply_corruption(frame))

        self._held += 1
        if treatment.delay_s > 0:
            self.line.schedule_callback(treatment.due, release)
        else:
            release()

    async def sleep_for_tcp_transfer_time(
        self, direction: Direction, count: int, tracked: PacketConntrackState
    ) -> None:
        """Sleep for as long as sending ``count`` bytes over TCP would take under the LAN's faults.

        Lost segments add retransmission timeouts. A ``count`` of 0 stands for one empty segment, such as a
        SYN.
        """
        if self._table.is_empty:
            return
        full, rest = divmod(count, SEGMENT_BYTES)
        segments = [SEGMENT_BYTES] * full
        if rest or not full:
            segments.append(rest)
        retransmit_s = AGAIN_S
        while True:
            treatments = [
                self.apply_faults_to_packet(direction, size + STREAM_HEADERS_BYTES, tracked)
                for size in segments
            ]
            await self.clock.sleep(max(treatment.delay_s for treatment in treatments))
            lost = [size for size, treatment in zip(segments, treatments, strict=True) if _is_lost(treatment)]
            if not lost:
                return
            await self.clock.sleep(retransmit_s)
            retransmit_s = AGAIN_S if len(lost) < len(segments) else min(2 * retransmit_s, AGAIN_S_MAX)
            segments = lost


def _is_lost(treatment: CombinedFaultEffect) -> bool:
    """Return whether faults have dropped or corrupted a packet.

    Corruption counts as loss, because the receiver would discard a packet with a bad checksum.
    """
    return treatment.mode is not None or treatment.flipped_bit is not None


PassPort = Callable[[PacketConntrackState], Awaitable[None]]
"""Waits until the host's port lets traffic of a connection pass. Raises OSError ECONNREFUSED."""


class FaultyStream:
    """A TCP connection from a program on the real machine to an emulated host, subject to LAN faults.

    Data stays in order, so if a fault delays one chunk, all later chunks wait for it.
    """

    def __init__(
        self,
        inner: ProgramConnection,
        link: FaultyLanLink,
        pass_port: PassPort,
        request: PacketConntrackState,
    ) -> None:
        self._inner = inner
        self._link = link
        self._pass_port = pass_port
        self._request, self._reply = request, request._replace(is_reply=True)

    async def read(self) -> bytes:
        if data := await self._inner.read():
            await self._link.sleep_for_tcp_transfer_time(Direction.OUTGOING, len(data), self._reply)
        return data

    async def write(self, data: bytes) -> None:
        await self._link.sleep_for_tcp_transfer_time(Direction.INCOMING, len(data), self._request)
        await self._pass_port(self._request)
        await self._inner.write(data)

    def finish(self) -> None:
        self._inner.finish()

    def close(self) -> None:
        self._inner.close()


class FaultyUdpRelay:
    """A UDP exchange between a program of the real machine and a host, subject to the LAN's faults.

    A delayed datagram does not hold up later datagrams.
    """

    def __init__(
        self,
        inner: ProgramConnection,
        link: FaultyLanLink,
        pass_port: PassPort,
        request: PacketConntrackState,
    ) -> None:
        self._inner = inner
        self._link = link
        self._pass_port = pass_port
        self._request, self._reply = request, request._replace(is_reply=True)
        self._arriving: asyncio.Queue[bytes] = asyncio.Queue(WAITING_MAX)
        self._leaving: asyncio.Queue[bytes] = asyncio.Queue(WAITING_MAX)
        self._work = [
            start_task(self._relay_incoming(), "datagrams in"),
            start_task(self._relay_outgoing(), "datagrams out"),
        ]

    async def _relay_incoming(self) -> None:
        while True:
            data = await self._arriving.get()
            with contextlib.suppress(OSError):  # it is refused, and lost; the next one may get through
                await self._pass_port(self._request)
                await self._inner.write(data)

    async def _relay_outgoing(self) -> None:
        with contextlib.suppress(OSError):  # the container has gone
            while True:
                self._send_with_faults(Direction.OUTGOING, await self._inner.read(), self._leaving)

    def _send_with_faults(self, direction: Direction, data: bytes, to: asyncio.Queue[bytes]) -> None:
        tracked = self._request if direction is Direction.INCOMING else self._reply
        treatment = self._link.apply_faults_to_packet(direction, len(data) + DATAGRAM_HEADERS_BYTES, tracked)
        if _is_lost(treatment):
            return

        def arrive() -> None:
            with contextlib.suppress(asyncio.QueueFull):
                for _ in range(treatment.copies):
                    to.put_nowait(data)

        if treatment.delay_s > 0:
            self._link.line.schedule_callback(treatment.due, arrive)
        else:
            arrive()

    async def read(self) -> bytes:
        return await self._leaving.get()

    async def write(self, data: bytes) -> None:
        self._send_with_faults(Direction.INCOMING, data, self._arriving)

    def finish(self) -> None:
        self._inner.finish()

    def close(self) -> None:
        for task in self._work:
            task.cancel()
        self._inner.close()
