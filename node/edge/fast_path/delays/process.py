"""The process that releases the frames of all lanes when they are due.

It does nothing else, because each of its pauses makes frames late. It ends with the fast path's process.
"""

import math
import os
import resource
import select
import socket
import time
import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from shoal.system.decoding import prepared
from shoal.system.linux import syscalls

from ....keeper import messages
from ...link_queues import open_link_queues
from ..pairs import CELL_BITS, Effect
from .cells import Field, cell_at, map_cells
from .lane import Lane, Stage
from .queues import READ_MAX, FrameQueue, MessageReader

REST_S = 0.00005
"""The least sleep while frames come and none is overdue. A turn for each frame would starve their senders."""
GONE_MAX = 4096
"""The receivers that are remembered as gone. Their numbers are given out again much later."""
CLOSING_S = 1.0
"""A lane that is no longer used stays open for this long, for the frames that are on their way to it."""


class OpenLane(msgspec.Struct, frozen=True, tag=True):
    """Hands a lane to the process, with the socket of its queue and the cells of each of ``nodes``."""

    number: int
    effects: tuple[Effect, ...]
    mtu: int
    nodes: tuple[int, ...]


class CloseLane(msgspec.Struct, frozen=True, tag=True):
    """Has a lane closed once it is empty."""

    number: int


class ReceiversGone(msgspec.Struct, frozen=True, tag=True):
    """Names receivers whose interfaces no longer exist."""

    receivers: frozenset[int]


type Request = OpenLane | CloseLane | ReceiversGone


@dataclass(eq=False, slots=True)
class _Served:
    lane: Lane
    queue: FrameQueue


class DelayLine:
    """Serves the lanes that the fast path's process sends over ``connection``."""

    def __init__(self, connection: socket.socket, directory: Path) -> None:
        self._connection, self._directory = connection, directory
        self._reader = MessageReader()
        self._epoll = select.epoll()
        self._epoll.register(connection, select.EPOLLIN)
        self._by_fd: dict[int, _Served] = {}
        self._by_number: dict[int, _Served] = {}
        self._busy: set[_Served] = set()
        self._gone: dict[int, None] = {}
        self._closing: dict[_Served, float] = {}

    def run(self) -> None:
        """Serve until the connection ends."""
        while True:
            has_read = False
            for fd, _ in self._epoll.poll(0):
                if (served := self._by_fd.get(fd)) is not None:
                    self._read(served)
                    has_read = True
                elif not self._handle_request():
                    return
            wakes_at = self._release_due_frames()
            if self._closing:
                wakes_at = min(wakes_at, self._close_empty_lanes())
            wait_s = wakes_at - time.monotonic()
            if wait_s <= 0:
                os.sched_yield()  # the receivers that it has just woken may wait for this processor
            elif has_read or wait_s <= REST_S:
                time.sleep(REST_S)
            else:  # epoll's own timeout has only milliseconds
                select.select([self._epoll], [], [], None if wait_s == math.inf else wait_s)

    def _read(self, served: _Served) -> None:
        while True:
            arrivals = self._reader.read(served.queue.fd)
            served.queue.send(served.lane.admit(arrivals, time.time(), time.monotonic()))
            if overflow := served.queue.count_overflow(len(arrivals)):
                served.lane.count_overflow(overflow)
            self._busy.add(served)
            if len(arrivals) < READ_MAX or served.lane.next_due <= time.monotonic():
                return

    def _release_due_frames(self) -> float:
        """Release what is due, and return when the next frame is."""
        next_due, now = math.inf, time.monotonic()
        for served in tuple(self._busy):
            lane = served.lane
            if lane.next_due <= now:
                served.queue.send(lane.release(now, self._gone))
                # The kernel hands the frames to their receivers, one after the other, during that call.
                began, now = now, time.monotonic()
                lane.record_release((began + now) / 2)
            if (due := lane.next_due) == math.inf:
                self._busy.remove(served)
            next_due = min(next_due, due)
        return next_due

    def _close_empty_lanes(self) -> float:
        """Close the lanes whose time is over, and return when that of the next empty one is."""
        for served, closes_at in tuple(self._closing.items()):
            if closes_at <= time.monotonic() and served not in self._busy:
                del self._closing[served], self._by_fd[served.queue.fd]
                self._epoll.unregister(served.queue.fd)
                served.queue.close()
        return min((at for served, at in self._closing.items() if served not in self._busy), default=math.inf)

    def _handle_request(self) -> bool:
        """Handle one request; return False at the end of the connection."""
        message, opened = messages.receive(self._connection)
        if message is None:
            return False
        match _decode(message):
            case OpenLane() as request:
                self._open(request, opened)
            case CloseLane(number):
                self._closing[self._by_number.pop(number)] = time.monotonic() + CLOSING_S
            case ReceiversGone(receivers):
                self._gone |= dict.fromkeys(receivers)
                while len(self._gone) > GONE_MAX:
                    del self._gone[next(iter(self._gone))]
        return True

    def _open(self, request: OpenLane, opened: list[int]) -> None:
        queue_fd, *cell_fds = opened
        cells = dict(zip(request.nodes, map(map_cells, cell_fds), strict=True))
        for fd in cell_fds:
            os.close(fd)
        stages = []
        for effect in request.effects:
            node, place = divmod(effect.id, 1 << CELL_BITS)
            cell = cell_at(cells[node], place)
            empty_at = cell[Field.EMPTY_AT :]
            if effect.link is not None and effect.bits_per_s:
                empty_at = open_link_queues(self._directory)[effect.link :]
            stages.append(Stage(effect, cell, empty_at, cells[node]))
        served = _Served(
            Lane(stages, request.mtu), FrameQueue(socket.socket(fileno=queue_fd), request.number)
        )
        self._by_fd[queue_fd] = self._by_number[request.number] = served
        self._epoll.register(queue_fd, select.EPOLLIN)


def _decode(message: dict[str, Any]) -> Request:
    request: Request = msgspec.convert(message, prepared(OpenLane | CloseLane | ReceiversGone))
    return request


def start_process(directory: Path) -> socket.socket:
    """Fork the process, and return the connection to it. ``directory`` has the queues of the links."""
    own_end, its_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with its_end:
        if os.fork():
            return own_end
        try:
            # The nodes must notice at once when the fast path's process ends.
            for fd in map(int, os.listdir("/proc/self/fd")):
                if fd > 2 and fd != its_end.fileno():
                    os.closerange(fd, fd + 1)  # unlike close(), it accepts that of the listing itself
            _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
            resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
            syscalls.make_timers_exact()
            DelayLine(its_end, directory).run()
        except Exception:  # noqa: BLE001 - nothing of the parent may run here
            traceback.print_exc()
        finally:
            os._exit(0)
