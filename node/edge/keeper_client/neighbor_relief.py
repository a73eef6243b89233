"""Keeps the containers' ARP entries from filling the machine's neighbor table (keeper/neighbors.py)."""

import asyncio
import contextlib
from pathlib import Path

from ...keeper.requests import NetworkRequestHandlers
from .connection import KeeperClient, KeeperError

STATISTICS = Path("/proc/net/stat/arp_cache")
CROWDED_ENTRIES = 256
"""A quarter of the default limit. With fewer entries on the machine, those of containers stay untouched."""
GATHER_S = 0.05


class NeighborTableRelief:
    """Has the keeper exempt the entries of containers that have sent ARP, while the table is crowded."""

    def __init__(self, keeper: KeeperClient) -> None:
        self._keeper = keeper
        self._networks: dict[str, None] = {}

    def note_arp(self, network: str) -> None:
        """Note that the container with this network namespace has sent a request or a reply."""
        if not self._networks:
            asyncio.get_running_loop().call_later(GATHER_S, self._relieve)
        self._networks[network] = None

    def _relieve(self) -> None:
        networks, self._networks = list(self._networks), {}
        if count_neighbors_of_machine() >= CROWDED_ENTRIES:
            with contextlib.suppress(KeeperError):  # then its containers have gone, too
                self._keeper.send_without_waiting(NetworkRequestHandlers.exempt_neighbors, networks)


def count_neighbors_of_machine() -> int:
    """Return the number of ARP entries in all namespaces; 0 where that is hidden, as in a container."""
    try:
        return int(STATISTICS.read_text().splitlines()[1].split()[0], 16)
    except OSError:
        return 0
