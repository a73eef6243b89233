"""What another user of the machine, or a web page in its browser, gets from a cluster: nothing."""

import http.client
import stat
import subprocess
from pathlib import Path

import grpc
import pytest

from shoal.cluster.event_stream import connect_to_broker
from shoal.cluster.layout import etcd_address
from shoal.cluster.processes import find_cluster_processes
from shoal.cluster.record import ETCD_CLIENT_PORT, ETCD_PEER_PORT, Cluster
from shoal.kvstore.etcd_connection import SERVER_NAME
from shoal.node.config import CONTROL_PORT, JOIN_PORT, METRICS_PORT, OPERATOR_PORT
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.interfaces import NodeUnreachable
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal

KNOWN_PORTS = {ETCD_CLIENT_PORT, ETCD_PEER_PORT, CONTROL_PORT, JOIN_PORT, METRICS_PORT, OPERATOR_PORT}
"""Each is knocked at below; another one has to come with a test of what strangers get there."""


def listening(cluster: Cluster) -> set[int]:
    """TCP ports where somebody listens at the cluster's addresses, but for those that containers publish."""
    begin = f"127.0.{cluster.block}."
    ss = need_command("ss", "iproute2")
    done = subprocess.run([ss, "-Htln"], capture_output=True, text=True, check=True)
    places = (line.split()[3].replace("[::ffff:", "").replace("]", "") for line in done.stdout.splitlines())
    ports = {int(place.rpartition(":")[2]) for place in places if place.startswith(begin)}
    return {port for port in ports if port in range(2000, 3000) or port == METRICS_PORT}


def test_every_port_of_a_cluster_is_one_that_strangers_have_tried(cluster: Cluster) -> None:
    assert listening(cluster) == KNOWN_PORTS


async def test_nodes_and_store_hear_nobody_without_a_certificate(cluster: Cluster) -> None:
    config = cluster.nodes[0].config
    async with NodeClient(f"{config.underlay_address}:{config.control_port}") as client:
        with pytest.raises(NodeUnreachable):
            await client.fetch_status()
    assert cluster.certificate_directory is not None
    authority = (cluster.certificate_directory / "authority" / "ca.pem").read_bytes()
    name = [("grpc.ssl_target_name_override", SERVER_NAME)]
    nameless = grpc.aio.secure_channel(config.store[0], grpc.ssl_channel_credentials(authority), name)
    for untrusted in (grpc.aio.insecure_channel(config.store[0]), nameless):
        async with untrusted as channel:
            with pytest.raises(grpc.aio.AioRpcError) as refused:
                await channel.unary_unary("/etcdserverpb.KV/Range")(b"\n\x01a", timeout=TIMEOUT_S)
            assert refused.value.code() is grpc.StatusCode.UNAVAILABLE


def said(address: str, port: int, method: str, path: str) -> int:
    """The status of an answer; 0 if there is none."""
    connection = http.client.HTTPConnection(address, port, timeout=TIMEOUT_S)
    try:
        connection.request(method, path, headers={"X-Etcd-Cluster-Id": "1"})
        return connection.getresponse().status
    except OSError, http.client.HTTPException:
        return 0
    finally:
        connection.close()


def test_plain_http_gets_no_answer_but_that_a_password_is_missing(cluster: Cluster) -> None:
    node, store = cluster.nodes[0].config.underlay_address, etcd_address(cluster.block)
    assert said(node, METRICS_PORT, "GET", "/metrics") == 401
    for address, port, path in (
        (node, CONTROL_PORT, "/"),
        (node, OPERATOR_PORT, "/_ping"),
        (node, JOIN_PORT, "/authority"),
        (store, ETCD_CLIENT_PORT, "/metrics"),
        (store, ETCD_PEER_PORT, "/members"),
    ):
        assert said(address, port, "GET", path) in (0, 400), f"{address}:{port}{path}"


async def test_files_and_sockets_are_their_owners_alone(cluster: Cluster) -> None:
    """What lies in a directory of mode 0700 is out of reach; sockets do not rely on that."""
    assert stat.S_IMODE(cluster.directory.stat().st_mode) == 0o700
    async with connect_to_broker(cluster.mqtt_broker_address):  # it starts when the nodes are ready
        pass
    sockets = [path for path in cluster.directory.rglob("*") if path.is_socket()]
    assert len(sockets) >= 2 + len(cluster.nodes)
    assert all(not stat.S_IMODE(path.stat().st_mode) & 0o077 for path in sockets)


def test_no_secret_stands_in_a_command_line(cluster: Cluster) -> None:
    """`ps` shows them to everybody."""
    password = (cluster.directory / "metrics-password").read_bytes()
    assert len(password) > 20
    for process in find_cluster_processes(cluster.directory):
        assert password not in Path(f"/proc/{process.pid}/cmdline").read_bytes()


@pytest.mark.long
def test_the_owner_needs_no_more_than_a_name(cluster: Cluster) -> None:
    def shoal(*words: str) -> subprocess.CompletedProcess[str]:
        command = [warm_shoal(), *words, "--name", cluster.name]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    assert "/shoal/v1/nodes/" in shoal("etcdctl", "get", "--prefix", "--keys-only", "/shoal/v1/").stdout
    assert shoal("etcdctl", "no-such-command").returncode == 1
    assert "shoal_members 3.0" in shoal("metrics", "node-1").stdout
    assert shoal("mqtt", "pub", "--retain", "shoal/note", "hello").returncode == 0
    assert shoal("mqtt", "sub", "shoal/note", "-C", "1").stdout == "shoal/note hello\n"
