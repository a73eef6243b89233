"""Writes and runs batches of nft(8) commands."""

import socket
from collections.abc import Iterable, Iterator
from itertools import batched

from ...keeper.nftables import NftCommandRunner

BATCH_CHARACTERS = 24_000
"""A transaction must fit an ordinary user's netlink buffer of 208 KB, and is larger than its text."""
ELEMENTS_MAX = 200


def run_nft_commands_in_batches(packet_filter: NftCommandRunner, commands: Iterable[str]) -> None:
    """Run nft commands in order, batching them into as few transactions as possible. Raises OSError."""
    batch = ""
    for command in commands:
        if batch and len(batch) + len(command) > BATCH_CHARACTERS:
            packet_filter.run_commands(batch)
            batch = ""
        batch += command + "\n"
    if batch:
        packet_filter.run_commands(batch)


def nft_map_update_commands(verb: str, name: str, listed: Iterable[str]) -> Iterator[str]:
    """Yield the nft commands that add or delete the ``listed`` elements of an nftables map or set.

    ``verb`` is "add" or "delete". ``name`` is the table's name followed by the map's name.
    """
    for some in batched(listed, ELEMENTS_MAX, strict=False):
        yield f"{verb} element {name} {{ {', '.join(some)} }}"


def interface_exists(interface: int) -> bool:
    """Whether this network namespace has an interface with this index."""
    try:
        return bool(socket.if_indextoname(interface))
    except OSError:
        return False
