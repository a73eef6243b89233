"""Reserves a block of loopback addresses, 127.0.K.0/24, for a cluster.

A block is reserved by binding a socket in it; if that address is in use, the next block is tried. The
cluster's processes inherit the socket, so the block is free again when all of them have exited.

The search starts at a hash of the cluster's name, so a cluster gets the same addresses each time they are
free. The bound socket is the lock: only one bind() succeeds, even if two processes race or belong to
different users, and a crash leaves nothing to clean up.
"""

import errno
import socket
import zlib
from dataclasses import dataclass

from shoal.cluster.record import BLOCKS_MAX, ETCD_CLIENT_PORT, Cluster, ClusterError, used_address_blocks
from shoal.system.advice.suggestions import DEFAULT_CLUSTER, suggested_command

NAMED_BLOCKS = range(1, 200)
"""The blocks that cluster names hash to. Higher blocks are left for temporary clusters."""


@dataclass(frozen=True, slots=True)
class LoopbackSubnetReservation:
    """A reservation of the loopback addresses 127.0.BLOCK.0/24 for a cluster.

    The reservation lasts as long as some process keeps the socket ``held`` open.
    """

    block: int
    held: socket.socket


def reserve_address_block(
    wanted: int | None = None, *, name: str = DEFAULT_CLUSTER, last: bool = False
) -> LoopbackSubnetReservation:
    """Reserve a block of loopback addresses, 127.0.K.0/24, for a cluster. Raises ClusterError.

    Pass ``wanted`` to request a specific K, or set ``last`` to get the highest free K. By default, the search
    for a free K starts at a hash of the cluster's name.
    """
    if wanted is not None and not 0 <= wanted < BLOCKS_MAX:
        raise ClusterError(f"--block {wanted} must be between 0 and {BLOCKS_MAX - 1}")
    taken = used_address_blocks()
    begin = 0 if last else preferred_block(name)
    every = [(begin + step) % BLOCKS_MAX for step in range(BLOCKS_MAX)]
    blocks = every if wanted is None else [wanted]
    if last:
        blocks.reverse()
    for block in blocks:
        if block not in taken and (held := _try_lock_loopback_subnet(block)) is not None:
            return LoopbackSubnetReservation(block, held)
    if wanted is None:
        raise ClusterError(
            f"all {BLOCKS_MAX} address blocks are in use: "
            f'"{suggested_command("down --all")}" deletes your clusters'
        )
    raise ClusterError(f"another cluster uses the addresses 127.0.{wanted}.0/24: choose another --block")


def reserve_block_to_resume(cluster: Cluster, wanted: int | None) -> LoopbackSubnetReservation:
    """Reserve addresses for a stopped cluster: its own if they are free, or else others. Raises ClusterError.

    If the user has named a block, ``wanted``, only that block will do.
    """
    if wanted in (None, cluster.block) and (held := _try_lock_loopback_subnet(cluster.block)) is not None:
        return LoopbackSubnetReservation(cluster.block, held)
    return reserve_address_block(wanted, name=cluster.name)


def preferred_block(name: str) -> int:
    """Return the K of the address block 127.0.K.0/24 to try first for a cluster of this name.

    It is 0 for the default cluster, and otherwise a hash of the name.
    """
    return 0 if name == DEFAULT_CLUSTER else NAMED_BLOCKS[zlib.crc32(name.encode()) % len(NAMED_BLOCKS)]


def _try_lock_loopback_subnet(block: int) -> socket.socket | None:
    """Try to reserve the addresses 127.0.BLOCK.0/24 for a cluster, using a bound socket as the lock.

    Return the socket, or None if the addresses are already reserved. It is a UDP socket on etcd's client
    port, which does not conflict with etcd because etcd uses only TCP.
    """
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
