"""Connects the `shoal` command to the nodes and the store of a cluster, with the right certificate."""

import os
import time
from collections.abc import Callable
from pathlib import Path

from shoal.cluster.live.etcd import EtcdFailed, find_binary
from shoal.cluster.record import BENCH, RPC_SOCKET, Cluster, ClusterError, is_simulated, operator_certificates
from shoal.cluster.trace_notes import own_mark
from shoal.kvstore.etcd import EtcdStore
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY, NodeConfig
from shoal.node.edge.grpc.client import TIMEOUT_S, NodeClient
from shoal.node.edge.tls.credentials import ReloadingTlsCredentials
from shoal.node.edge.tls.handshake_errors import check_tls_handshake
from shoal.node.errors import Unavailable

SHARED_S = 0.02
"""What each further node adds to the timeout of calls that go to many nodes at once."""


def timeout_for_many(timeout_s: float, count: int) -> float:
    """Return the timeout of each of ``count`` calls at once. Their answers wait for one process."""
    return timeout_s + SHARED_S * (count - 1)


def connect_node(
    config: NodeConfig, timeout_s: float = TIMEOUT_S, is_up: Callable[[], bool] | None = None
) -> NodeClient:
    """Connect to a node over gRPC. Raises Unavailable if the certificate cannot be read."""
    if is_simulated(config):
        client = NodeClient(f"unix:{config.directory / RPC_SOCKET}", timeout_s)
    else:
        address = f"{config.underlay_address}:{config.control_port}"
        client = NodeClient(address, timeout_s, _load_client_credentials(config), is_up)
    client.trace_mark = own_mark()
    return client


def connect_store(cluster: Cluster) -> EtcdStore:
    """Connect to the etcd of a cluster's swarm. Raises Unavailable if the certificate cannot be read."""
    config = cluster.nodes[0].config
    credentials = _load_client_credentials(config)
    return EtcdStore(
        cluster.etcd_endpoints, credentials=lambda: credentials and credentials.grpc_channel_credentials()
    )


def etcdctl_path_and_environment(cluster: Cluster) -> tuple[Path, dict[str, str]]:
    """Return the path of etcdctl, and an environment for this cluster's store. Raises ClusterError."""
    if not cluster.etcd_endpoints:
        raise ClusterError(f'cluster "{cluster.name}" has no swarm, so it has no store')
    # The user may have settings for another store.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCDCTL_")}
    environment |= {"ETCDCTL_API": "3", "ETCDCTL_ENDPOINTS": ",".join(cluster.etcd_endpoints)}
    if cluster.certificate_directory is not None:
        held = cluster.certificate_directory / BENCH
        for name, file in (("CACERT", AUTHORITIES), ("CERT", CERTIFICATE), ("KEY", KEY)):
            environment[f"ETCDCTL_{name}"] = str(held / file)
    try:
        return find_binary("etcdctl"), environment
    except EtcdFailed as error:
        raise ClusterError(str(error)) from None


async def describe_failed_call(config: NodeConfig, error: Exception) -> str:
    """Describe why a call did not reach a node: a refused TLS handshake, or else the call's ``error``."""
    if (credentials := _load_client_credentials(config)) is None:
        return str(error)
    address = f"{config.underlay_address}:{config.control_port}"
    try:
        await check_tls_handshake(address, credentials, time.time())
    except Unavailable as refusal:
        return str(refusal)
    return str(error)


def _load_client_credentials(config: NodeConfig) -> ReloadingTlsCredentials | None:
    """Load the client certificate of the `shoal` command, which is stored next to the node's."""
    return None if config.certificates is None else ReloadingTlsCredentials(operator_certificates(config))
