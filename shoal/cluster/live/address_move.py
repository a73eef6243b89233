"""Moves the files of a stopped cluster to other loopback addresses, after its record has got them.

The addresses are also in the certificates (authority.py), in the own store of each node that has joined a
swarm, and in the membership of an etcd with several members. The record keeps the former blocks until all
these have changed. Each step can be repeated, so the next start completes a move that was interrupted.

etcd changes a member's address only while a majority runs at the former addresses, which another cluster has
now. So the members meet in a network namespace of their own, in which all addresses are free.
"""

import asyncio
import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial

from aetcd import rpc

from shoal.cluster.layout import address_in_block, etcd_address
from shoal.cluster.live.cluster_etcd import etcd_binary_of_cluster
from shoal.cluster.live.enrolments import change_store_of_node
from shoal.cluster.live.etcd import EtcdFailed, EtcdMember
from shoal.cluster.live.start_steps import run_step_in_child
from shoal.cluster.live.store_members import EtcdMemberSupervisor
from shoal.cluster.record import Cluster, ClusterError
from shoal.kvstore.errors import StoreError
from shoal.kvstore.etcd import CALL_TIMEOUT_S
from shoal.kvstore.etcd_connection import EtcdConnection
from shoal.node.edge.tls.credentials import load_node_credentials
from shoal.system.advice.suggestions import suggested_command
from shoal.system.linux import crun, namespaces
from shoal.system.linux.links import set_link_up
from shoal.system.machine import timeouts

UNUSED_KEY = b"/shoal/unused"


def check_can_move(cluster: Cluster) -> None:
    """Raise ClusterError if a cluster needs a network namespace to move, and this machine forbids that."""
    if _has_etcd_peers(cluster) and namespaces.try_in_forked_child(_enter_private_network):
        raise ClusterError(
            f"its {cluster.etcd_members} etcd members can move to other addresses only with user namespaces: "
            f'see "{suggested_command("doctor")}", or wait until its own addresses are free'
        )


def _has_etcd_peers(cluster: Cluster) -> bool:
    return cluster.swarm and cluster.etcd_members > 1


def _enter_private_network() -> None:
    crun.enter_user_and_network_namespaces(namespaces.own_id_maps((0, 0)), timeouts.HANG_S)
    set_link_up("lo")


def complete_move(cluster: Cluster, prepare_child: Callable[[], None]) -> None:
    """Change the addresses in a cluster's stores. Its certificates must have them. Raises ClusterError."""

    def move() -> None:
        if _has_etcd_peers(cluster):
            _enter_private_network()
        asyncio.run(_move_stores(cluster))

    run_step_in_child(move, prepare_child, f"its stores cannot move to 127.0.{cluster.block}.0/24")
    cluster.former_blocks = []
    cluster.save_record()


async def _move_stores(cluster: Cluster) -> None:
    moved = partial(address_in_block, former_blocks=cluster.former_blocks, block=cluster.block)
    for entry in cluster.nodes:
        await change_store_of_node(entry.config, moved)
    if _has_etcd_peers(cluster):
        await _move_etcd_members(cluster)


async def _move_etcd_members(cluster: Cluster) -> None:
    """Run the members at their former and new addresses, until each has the new addresses on its disk."""
    processes, binary = EtcdMemberSupervisor(cluster).processes, etcd_binary_of_cluster(cluster)
    members = [process.member for process in processes]
    credentials = load_node_credentials(cluster.nodes[0].config, time.time())
    async with AsyncExitStack() as running:
        for number, process in enumerate(processes, 1):
            addresses = [etcd_address(block, number) for block in (cluster.block, *cluster.former_blocks)]
            urls = ",".join(replace(process.member, address=address).peer_url for address in addresses)
            process.start(binary, [f"--listen-peer-urls={urls}", "--snapshot-count=1"])
            running.callback(process.stop)
        await asyncio.gather(*(process.wait_ready() for process in processes))
        shown = credentials and credentials.grpc_channel_credentials()
        connection = EtcdConnection(members[0].client_endpoint, "etcd", CALL_TIMEOUT_S, shown)
        running.push_async_callback(connection.close)
        deadline = timeouts.Deadline()
        while True:
            try:
                await _update_peer_urls(connection, members)
                return await _wait_for_snapshots(connection, members, deadline)
            except StoreError:  # the members reconnect after each change, and may elect a new leader
                if deadline.is_over():
                    raise
                await asyncio.sleep(timeouts.STEP_S)


async def _update_peer_urls(connection: EtcdConnection, members: list[EtcdMember]) -> None:
    urls = {member.name: member.peer_url for member in members}
    listed = await connection.call_idempotent(connection.cluster.MemberList, rpc.MemberListRequest())
    for member in listed.members:
        if member.name not in urls:
            raise EtcdFailed(f'etcd has the member "{member.name}", which Shoal has not started')
        request = rpc.MemberUpdateRequest(ID=member.ID, peerURLs=[urls[member.name]])
        await connection.call_idempotent(connection.cluster.MemberUpdate, request)


async def _wait_for_snapshots(
    connection: EtcdConnection, members: list[EtcdMember], deadline: timeouts.Deadline
) -> None:
    """Wait until each member has a snapshot with all changes so far. Raises StoreError.

    A member that starts replays its log from its last snapshot. With an older snapshot, it would call the
    former addresses for a moment, and reach the other cluster's etcd.
    """
    status = await connection.call_idempotent(connection.maintenance.Status, rpc.StatusRequest())
    while any(_last_snapshot_index(member) < status.raftIndex for member in members):
        if deadline.is_over():
            raise EtcdFailed(f"etcd has not saved its new addresses in time: {timeouts.REMEDY}")
        # Only a new log entry causes a snapshot. This entry changes nothing, since the key does not exist.
        await connection.call_idempotent(connection.kv.DeleteRange, rpc.DeleteRangeRequest(key=UNUSED_KEY))
        await asyncio.sleep(timeouts.STEP_S)


def _last_snapshot_index(member: EtcdMember) -> int:
    """Return the Raft index of a member's last snapshot. Its file is TERM-INDEX.snap, in hexadecimal."""
    files = member.data_directory.glob("member/snap/*-*.snap")
    return max((int(file.stem.partition("-")[2], 16) for file in files), default=0)
