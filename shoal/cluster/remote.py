"""Connects to a swarm on other machines, so that all commands can use it.

It saves the swarm as a cluster of this machine, with a copy of the client certificate. From then on, the
cluster's gateway keeps that record up to date (hosts/gateway.py).
"""

import asyncio
import shutil
import signal
import time
from collections.abc import Sequence
from pathlib import Path

from shoal.cluster.hosts.members import read_nodes
from shoal.cluster.processes import send_signal, wait_for_exit
from shoal.cluster.record import (
    BENCH,
    Cluster,
    ClusterError,
    NodeEntry,
    cluster_directory_path,
    load,
    make_private_directory,
    require_running_cluster,
)
from shoal.kvstore.errors import StoreError, StoreUnavailable
from shoal.kvstore.etcd import EtcdStore
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY
from shoal.node.edge.tls.credentials import ReloadingTlsCredentials
from shoal.node.edge.tls.handshake_errors import check_store_tls_handshake
from shoal.node.errors import NodeError
from shoal.system.machine import timeouts

NO_BLOCK = -1
"""The address block of a remote cluster, which uses no addresses on this machine."""


async def connect(name: str, endpoints: Sequence[str], certificates: Path | None) -> Cluster:
    """Save a cluster record with the nodes of the swarm at these etcd endpoints. Raises ClusterError."""
    directory = cluster_directory_path(name)
    known_cluster = load(name)
    if known_cluster is not None and not known_cluster.is_remote:
        raise ClusterError(f'cluster "{name}" runs on this machine: choose another --name')
    cluster = Cluster(
        name=name, directory=directory, block=NO_BLOCK, swarm=True, tls=certificates is not None, nodes=[]
    )
    cluster.nodes = await _read_nodes(cluster, endpoints, certificates)
    cluster.make_directory()
    if known_cluster is not None and (gateway := known_cluster.supervisor) is not None:
        send_signal(gateway, signal.SIGKILL)  # it has the former endpoints
        wait_for_exit([gateway], timeouts.HANG_S)
    if certificates is not None and certificates != directory / "certificates" / BENCH:
        _copy_certificate(certificates, directory / "certificates" / BENCH)
    cluster.save_record()
    return await asyncio.to_thread(require_running_cluster, name)


async def _read_nodes(
    cluster: Cluster, endpoints: Sequence[str], certificates: Path | None
) -> list[NodeEntry]:
    """Return the swarm's nodes. Raises ClusterError."""
    try:
        credentials = ReloadingTlsCredentials(certificates) if certificates is not None else None
        store = EtcdStore(
            endpoints, credentials=lambda: credentials and credentials.grpc_channel_credentials()
        )
        try:
            nodes = await read_nodes(store, cluster, endpoints)
        except StoreUnavailable:
            await check_store_tls_handshake(endpoints, credentials, time.time())
            raise
        finally:
            await store.close()
    except (StoreError, NodeError, ValueError) as error:
        raise ClusterError(str(error)) from None
    if not nodes:
        raise ClusterError(f"the swarm at {endpoints[0]} has no living host")
    return nodes


def _copy_certificate(certificates: Path, place: Path) -> None:
    """Copy the certificate of the `shoal` command."""
    make_private_directory(place)
    for name in (AUTHORITIES, CERTIFICATE, KEY):
        shutil.copyfile(certificates / name, place / name)
        (place / name).chmod(0o600)
