"""Connects to a swarm on other machines, so that `shoal` can inspect it and inject faults.

It reads the live nodes and their addresses from etcd, and saves them as a cluster on this machine, together
with a copy of the client certificate.
"""

from __future__ import annotations

import shutil
import time
from collections.abc import Sequence
from pathlib import Path

from shoal.cluster.record import (
    BENCH,
    Cluster,
    ClusterError,
    NodeEntry,
    cluster_directory_path,
    load,
    make_private_directory,
)
from shoal.kvstore.errors import StoreError, StoreUnavailable
from shoal.kvstore.etcd import EtcdStore
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY, NodeConfig
from shoal.node.edge.tls.credentials import ReloadingTlsCredentials
from shoal.node.edge.tls.handshake_errors import check_store_tls_handshake
from shoal.node.errors import NodeError
from shoal.node.model.member import Member, NodeRecord
from shoal.node.state import keys
from shoal.node.state.codec import decode

NO_BLOCK = -1
"""The address block of a remote cluster, which uses no addresses on this machine."""


async def connect(name: str, endpoints: Sequence[str], certificates: Path | None) -> Cluster:
    """Save a cluster record with the live nodes of the swarm at these etcd endpoints. Raises ClusterError."""
    directory = cluster_directory_path(name)
    known_cluster = load(name)
    if known_cluster is not None and not known_cluster.is_remote:
        raise ClusterError(f'cluster "{name}" runs on this machine: choose another --name')
    members, records = await _read_members(endpoints, certificates)
    make_private_directory(directory.parent)
    make_private_directory(directory)
    if certificates is not None and certificates != directory / "certificates" / BENCH:
        _copy_certificate(certificates, directory / "certificates" / BENCH)
    cluster = Cluster(
        name=name,
        directory=directory,
        block=NO_BLOCK,
        swarm=True,
        tls=certificates is not None,
        nodes=[],
    )
    for member in members:
        config = _reconstruct_node_config(member, records[member.name].role, cluster, endpoints)
        cluster.nodes.append(NodeEntry(config=config, state="elsewhere"))
    cluster.save_record()
    return cluster


async def _read_members(
    endpoints: Sequence[str], certificates: Path | None
) -> tuple[list[Member], dict[str, NodeRecord]]:
    """Return the living members, and all node records by name. Raises ClusterError."""
    try:
        credentials = ReloadingTlsCredentials(certificates) if certificates is not None else None
        store = EtcdStore(
            endpoints, credentials=lambda: credentials and credentials.grpc_channel_credentials()
        )
        try:
            alive, all_nodes = await store.list(keys.MEMBERS), await store.list(keys.NODES)
        except StoreUnavailable:
            await check_store_tls_handshake(endpoints, credentials, time.time())
            raise
        finally:
            await store.close()
        records = {node.name: node for node in (decode(item.value, NodeRecord) for item in all_nodes.items)}
        members = [decode(item.value, Member) for item in alive.items]
    except (StoreError, NodeError, ValueError) as error:
        raise ClusterError(str(error)) from None
    members = [member for member in members if member.name in records]
    if not members:
        raise ClusterError(f"the swarm at {endpoints[0]} has no living node")
    return sorted(members, key=lambda member: (len(member.name), member.name)), records


def _reconstruct_node_config(
    member: Member, role: str, cluster: Cluster, endpoints: Sequence[str]
) -> NodeConfig:
    """Reconstruct a remote node's configuration from its records in etcd."""
    return NodeConfig(
        name=member.name,
        cluster=cluster.name,
        directory=cluster.directory / member.name,
        underlay_address=member.underlay_address,
        lan_address=f"{member.lan_address}/24",
        control_port=int(member.control_address.rpartition(":")[2]),
        store=tuple(endpoints),
        role=role,
        certificates=cluster.certificate_directory and cluster.certificate_directory / member.name,
    )


def _copy_certificate(certificates: Path, place: Path) -> None:
    """Copy the certificate of the `shoal` command."""
    make_private_directory(place)
    for name in (AUTHORITIES, CERTIFICATE, KEY):
        shutil.copyfile(certificates / name, place / name)
        (place / name).chmod(0o600)
