"""Starts a keeper whose containers can exchange frames: through the switchboard, and directly if possible."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from pathlib import Path

from ...chaos.fast_path_policy import Undisturbed
from ...datapath.counters import Counters
from ...errors import Unavailable
from ...interfaces import Clock
from ..fast_path.client import DirectTraffic, FabricConnection
from ..fast_path.process import SOCKET
from ..veth.wire import End, Wires
from .connection import KeeperClient, KeeperError


async def start_keeper(
    directory: Path,
    clock: Clock,
    counters: Counters,
    undisturbed: Undisturbed | None,
    no_fabric: Callable[[str], None],
) -> KeeperClient:
    """Start a keeper in the fabric of the cluster, or else in namespaces of its own. Raises Unavailable.

    ``no_fabric`` is told why, and also if the fabric ends later. Without ``undisturbed`` none is used.
    """
    if undisturbed is not None and (directory.parent / SOCKET).exists():
        try:
            fabric = await FabricConnection.open(directory.parent, undisturbed.address)
        except OSError as error:
            no_fabric(str(error))
        else:
            if (keeper := await KeeperClient.join(directory, fabric)) is not None:
                wires = await _connect(keeper, clock, counters)
                use_hardware, lost = _abilities(keeper, no_fabric)
                keeper.direct = DirectTraffic(fabric, undisturbed, wires, counters, use_hardware, lost)
                return keeper
            fabric.close()
            no_fabric("its namespaces cannot be entered")
    keeper = await KeeperClient.start(directory)
    await _connect(keeper, clock, counters)
    return keeper


async def _connect(keeper: KeeperClient, clock: Clock, counters: Counters) -> Wires:
    """Let the frames of the keeper's containers reach the switchboard. Raises Unavailable."""
    try:
        _, opened = await keeper.ask("open_packet_sockets")
        ipv4, arp = (socket.socket(fileno=each) for each in opened)
        keeper.wires = Wires(ipv4, arp, clock.now, counters.drop)
    except (KeeperError, OSError) as error:
        keeper.close()
        raise Unavailable(f"real containers can have no network here: {error}") from None
    return keeper.wires


def _abilities(
    keeper: KeeperClient, no_fabric: Callable[[str], None]
) -> tuple[Callable[[End, bool], None], Callable[[str], None]]:
    """What direct traffic needs of the keeper: see DirectTraffic."""

    def use_hardware(end: End, is_much: bool) -> None:
        keeper.tell("leave_to_hardware", name=end.network, interface=end.interface.name, is_much=is_much)

    def lost(reason: str) -> None:
        with contextlib.suppress(KeeperError):  # then its interfaces have gone, too
            keeper.tell("end_direct_traffic")
        no_fabric(reason)

    return use_hardware, lost
