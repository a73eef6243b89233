"""Asks a live cluster's supervisor to take members of the swarm's store down, and to bring them back."""

import asyncio

from shoal.cluster import lifecycle
from shoal.cluster.record import ClusterError, ClusterTimedOut, require_running_cluster
from shoal.node.errors import TimedOut
from shoal.testbed.interface import Unsupported


async def kill_store_member_temporarily(cluster: str, member: int, duration_s: float) -> None:
    """Take one member of the store down for ``duration_s``. Raises TimedOut or Unsupported."""
    try:
        await asyncio.to_thread(
            lifecycle.send_supervisor_command,
            require_running_cluster(cluster),
            command="lose-store-member",
            member=str(member),
            duration_s=f"{duration_s:g}",
        )
    except ClusterTimedOut as error:
        raise TimedOut(str(error)) from None
    except ClusterError as error:
        raise Unsupported(str(error)) from None


async def restart_killed_store_members(cluster: str) -> None:
    """Ask a live cluster's supervisor to restart all etcd members that were killed. Raises ClusterError."""
    await asyncio.to_thread(
        lifecycle.send_supervisor_command, require_running_cluster(cluster), command="restore-store-members"
    )
