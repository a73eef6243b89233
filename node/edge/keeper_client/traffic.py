"""Starts a keeper, and connects its containers to the switchboard and, if possible, to the fast path."""

import contextlib
import socket
from collections.abc import Callable
from functools import partial
from pathlib import Path

from shoal.system.machine import shared_heap

from ...datapath.counters import Counters
from ...errors import TimedOut, Unavailable
from ...host_kernel.parts import HostParts
from ...interfaces import Clock
from ...keeper.clocks import kernel_supports_clock_faults as is_guest_kernel
from ...keeper.requests import NetworkRequestHandlers
from ...model.status import FastPathStatus
from ..fast_path.client import FastPathClient, FastPathConnection
from ..fast_path.process import SOCKET, is_listening
from ..veth.wire import VethFrameRelay
from .connection import ANSWER_S, KeeperClient, KeeperError
from .neighbor_relief import NeighborTableRelief


async def start_keeper(
    directory: Path,
    clock: Clock,
    counters: Counters,
    host: HostParts | None,
    no_fast_path: Callable[[str], None],
) -> KeeperClient:
    """Start a keeper, and connect its containers to the switchboard and, if possible, to the fast path.

    The fast path is not used if ``host`` is None. If it is unusable, now or later, ``no_fast_path`` is
    called with the reason. Raises Unavailable.
    """
    status = FastPathStatus("off")
    if host is not None and (directory.parent / SOCKET).exists():
        try:
            fast_path = await FastPathConnection.open(directory.parent, host.fast_path.address)
        except OSError as error:
            status = FastPathStatus(
                "lost" if isinstance(error, ConnectionError) else "unsupported", str(error)
            )
        else:
            with contextlib.ExitStack() as unless_used:
                unless_used.callback(fast_path.close)
                if keeper := await KeeperClient.start_in_fast_path_namespaces(directory, fast_path):
                    wires = await _connect_switchboard(keeper, clock, counters)
                    lost = partial(_on_fast_path_lost, keeper, fast_path, no_fast_path)
                    keeper.direct = FastPathClient(
                        fast_path, host.fast_path, wires, counters, lost, host.meter
                    )
                    unless_used.pop_all()
                    return keeper
            status = FastPathStatus("unsupported", "its namespaces cannot be entered")
        no_fast_path(status.reason)
    keeper = await KeeperClient.start(directory)
    keeper.without_fast_path = status
    await _connect_switchboard(keeper, clock, counters)
    return keeper


def read_fast_path_status(directory: Path, keeper: KeeperClient | None) -> FastPathStatus:
    """Return whether the containers of the node in ``directory`` can use the fast path, and why not."""
    if keeper is None or keeper.is_closed:
        if not (directory.parent / SOCKET).exists():
            return FastPathStatus("off")
        return (
            FastPathStatus("unused")
            if is_listening(directory.parent)
            else FastPathStatus("lost", "its process accepts no connection")
        )
    if keeper.direct is None:
        return keeper.without_fast_path
    if keeper.direct.is_stalled:
        return FastPathStatus("stalled", "its process is paused, or the machine is overloaded")
    return FastPathStatus("limited", keeper.direct.limit) if keeper.direct.limit else FastPathStatus("on")


async def _connect_switchboard(keeper: KeeperClient, clock: Clock, counters: Counters) -> VethFrameRelay:
    """Connect the keeper's packet sockets to the switchboard. Raises Unavailable."""
    # In the guest kernel computing takes no time, so every burst is sudden.
    saves_memory = shared_heap.is_one_of_many_children() and not is_guest_kernel()
    try:
        _, opened = await keeper.call_with_descriptors(
            NetworkRequestHandlers.open_packet_sockets, (), ANSWER_S
        )
        keeper.wires = VethFrameRelay(
            [socket.socket(fileno=fd) for fd in opened],
            clock.now,
            counters.record_drop,
            saves_memory=saves_memory,
        )
    except (KeeperError, OSError) as error:
        keeper.close()
        if isinstance(error, TimedOut):
            raise
        raise Unavailable(f"real containers can have no network here: {error}") from None
    keeper.wires.on_arp = NeighborTableRelief(keeper).note_arp
    return keeper.wires


def _on_fast_path_lost(
    keeper: KeeperClient, fast_path: FastPathConnection, no_fast_path: Callable[[str], None], reason: str
) -> None:
    """Handle the end of the fast path process: remove its kernel rules, and report the reason."""
    if fast_path.heartbeats is None:  # else the watchdog ends the traffic, and other nodes keep their rules
        with contextlib.suppress(KeeperError):  # then its interfaces have gone, too
            keeper.send_without_waiting(NetworkRequestHandlers.end_direct_traffic)
    keeper.direct, keeper.without_fast_path = None, FastPathStatus("lost", reason)
    no_fast_path(reason)
