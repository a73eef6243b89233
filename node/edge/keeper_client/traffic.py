"""Starts a keeper whose containers can exchange frames: through the switchboard, and directly if possible."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from pathlib import Path

from ...chaos.fast_path_policy import FastPathPolicy
from ...datapath.counters import Counters
from ...errors import Unavailable
from ...interfaces import Clock
from ..fast_path.client import DirectTraffic, FastPathConnection
from ..fast_path.process import SOCKET
from ..keeper.requests import NetworkRequests
from ..veth.wire import End, Wires
from .connection import ANSWER_S, KeeperClient, KeeperError


async def start_keeper(
    directory: Path,
    clock: Clock,
    counters: Counters,
    policy: FastPathPolicy | None,
    no_fast_path: Callable[[str], None],
) -> KeeperClient:
    """Start a keeper in the fast path of the cluster, or else in namespaces of its own. Raises Unavailable.

    ``no_fast_path`` is told why, and also if the fast path ends later. Without ``policy`` none is used.
    """
    if policy is not None and (directory.parent / SOCKET).exists():
        try:
            fast_path = await FastPathConnection.open(directory.parent, policy.address)
        except OSError as error:
            no_fast_path(str(error))
        else:
            if (keeper := await KeeperClient.join(directory, fast_path)) is not None:
                wires = await _connect(keeper, clock, counters)
                set_offload, lost = _abilities(keeper, no_fast_path)
                keeper.direct = DirectTraffic(fast_path, policy, wires, counters, set_offload, lost)
                return keeper
            fast_path.close()
            no_fast_path("its namespaces cannot be entered")
    keeper = await KeeperClient.start(directory)
    await _connect(keeper, clock, counters)
    return keeper


async def _connect(keeper: KeeperClient, clock: Clock, counters: Counters) -> Wires:
    """Let the frames of the keeper's containers reach the switchboard. Raises Unavailable."""
    try:
        _, opened = await keeper.exchange(NetworkRequests.open_packet_sockets, (), ANSWER_S)
        ipv4, arp = (socket.socket(fileno=each) for each in opened)
        keeper.wires = Wires(ipv4, arp, clock.now, counters.drop)
    except (KeeperError, OSError) as error:
        keeper.close()
        raise Unavailable(f"real containers can have no network here: {error}") from None
    return keeper.wires


def _abilities(
    keeper: KeeperClient, no_fast_path: Callable[[str], None]
) -> tuple[Callable[[End, bool], None], Callable[[str], None]]:
    """What direct traffic needs of the keeper: see DirectTraffic."""

    def set_offload(end: End, enabled: bool) -> None:
        keeper.notify(
            NetworkRequests.set_offload, name=end.network, interface=end.interface.name, enabled=enabled
        )

    def lost(reason: str) -> None:
        with contextlib.suppress(KeeperError):  # then its interfaces have gone, too
            keeper.notify(NetworkRequests.end_direct_traffic)
        no_fast_path(reason)

    return set_offload, lost
