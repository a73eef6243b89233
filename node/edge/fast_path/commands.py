"""Writes and runs batches of nft(8) commands."""

from __future__ import annotations

import socket
from collections.abc import Iterable, Iterator

from ..keeper.nftables import Nftables

BATCH_CHARACTERS = 24_000
"""A transaction must fit an ordinary user's netlink buffer of 208 KB, and is larger than its text."""
ELEMENTS_MAX = 200


def run(packet_filter: Nftables, commands: Iterable[str]) -> None:
    """Run commands in their order, in as few transactions as possible. Raises OSError."""
    batch = ""
    for command in commands:
        if batch and len(batch) + len(command) > BATCH_CHARACTERS:
            packet_filter.run(batch)
            batch = ""
        batch += command + "\n"
    if batch:
        packet_filter.run(batch)


def elements(verb: str, name: str, listed: Iterable[str]) -> Iterator[str]:
    """Yield the commands that add elements to a map, or delete them. ``name`` includes the table."""
    found = list(listed)
    for first in range(0, len(found), ELEMENTS_MAX):
        yield f"{verb} element {name} {{ {', '.join(found[first : first + ELEMENTS_MAX])} }}"


def exists(interface: int) -> bool:
    """Whether this network namespace has an interface with this index."""
    try:
        return bool(socket.if_indextoname(interface))
    except OSError:
        return False
