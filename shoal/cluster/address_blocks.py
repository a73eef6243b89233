"""Reserves a block of loopback addresses, 127.0.K.0/24, for a new cluster.

    start a cluster --> claim: bind a socket in the block --> supervisor --> nodes: each inherits it
                          | in use: try the next block                    free when all have ended

The search begins at a block that depends on the cluster's name: so it gets the same addresses each time, if
they are free. The kernel gives the socket to one process only, also when two start at the same moment or
belong to different users. After a crash there is nothing to clean up.
"""

from __future__ import annotations

import errno
import socket
import zlib
from dataclasses import dataclass

from shoal.cluster.record import BLOCKS_MAX, ETCD_CLIENT_PORT, ClusterError, used_blocks
from shoal.suggestions import DEFAULT_CLUSTER, suggested

NAMED_BLOCKS = range(1, 200)
"""Blocks for clusters with a name. The last blocks are for clusters of a single run."""


@dataclass(frozen=True, slots=True)
class Claim:
    """A block, and the socket that reserves it while any process has it open."""

    block: int
    held: socket.socket


def claim(wanted: int | None = None, *, name: str = DEFAULT_CLUSTER, last: bool = False) -> Claim:
    """Reserve this block, or the first free one for the name, or the last free one. Raises ClusterError."""
    if wanted is not None and not 0 <= wanted < BLOCKS_MAX:
        raise ClusterError(f"--block {wanted} must be between 0 and {BLOCKS_MAX - 1}")
    taken = used_blocks()
    begin = 0 if last else preferred_block(name)
    every = [(begin + step) % BLOCKS_MAX for step in range(BLOCKS_MAX)]
    blocks = every if wanted is None else [wanted]
    for block in reversed(blocks) if last else blocks:
        if block not in taken and (held := _bound(block)) is not None:
            return Claim(block, held)
    if wanted is None:
        raise ClusterError(
            f'all {BLOCKS_MAX} address blocks are in use: "{suggested("down --all")}" stops your clusters'
        )
    raise ClusterError(f"another cluster uses the addresses 127.0.{wanted}.0/24: choose another --block")


def preferred_block(name: str) -> int:
    """Return the block where the search for a cluster of this name begins: 0 for the default cluster."""
    return 0 if name == DEFAULT_CLUSTER else NAMED_BLOCKS[zlib.crc32(name.encode()) % len(NAMED_BLOCKS)]


def _bound(block: int) -> socket.socket | None:
    """Bind a UDP socket with the number of etcd's TCP port, to which nobody sends. None: it is in use."""
    held = socket.socket(type=socket.SOCK_DGRAM)
    try:
        held.bind((f"127.0.{block}.1", ETCD_CLIENT_PORT))
    except OSError as error:
        held.close()
        if error.errno == errno.EADDRINUSE:
            return None
        raise ClusterError(
            f"the addresses 127.0.{block}.0/24 cannot be used: {error.strerror}. "
            "On Linux, all of 127.0.0.0/8 belongs to this machine"
        ) from None
    return held
