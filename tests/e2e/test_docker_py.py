"""docker-py, the second client, against a real node."""

from collections.abc import Iterator

import docker
import pytest
from docker import DockerClient
from docker.errors import APIError, NotFound
from docker.models.services import Service
from docker.types import IPAMConfig, IPAMPool, SecretReference

from shoal.cluster.record import Cluster
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long


@pytest.fixture
def client(cluster: Cluster) -> Iterator[DockerClient]:
    """docker-py on node-2."""
    made = docker.DockerClient(
        f"unix://{cluster.node_by_name('node-2').config.socket_path}", timeout=TIMEOUT_S
    )
    yield made
    made.close()


def test_it_runs_a_container_and_gets_all_its_output(client: DockerClient) -> None:
    assert client.containers.run("alpine", ["echo", "hello"], remove=True) == b"hello\n"


def test_it_makes_networks_and_connects_containers(client: DockerClient) -> None:
    network = client.networks.create("by-python", driver="bridge", labels={"made": "here"})
    container = client.containers.run("alpine", ["sleep", "100000"], detach=True, name="by-python-1")
    try:
        network.connect(container, aliases=["other"])
        network.reload()
        assert [each.name for each in network.containers] == ["by-python-1"]
        code, output = container.exec_run(["nslookup", "other"])
        assert code == 0
        assert b"Address: 172." in output
        network.disconnect(container)
    finally:
        container.remove(force=True)
        network.remove()
    with pytest.raises(NotFound, match="network by-python not found"):
        client.networks.get("by-python")


def test_what_it_leaves_out_is_null_and_what_only_it_says_is_kept(client: DockerClient) -> None:
    pool = IPAMPool(subnet="10.91.0.0/24", iprange="10.91.0.128/25", gateway="10.91.0.254")
    network = client.networks.create("by-pool", ipam=IPAMConfig(pool_configs=[pool]))
    near = client.api.create_endpoint_config(link_local_ips=["169.254.8.8"])
    made = client.api.create_container(
        "alpine",
        ["sleep", "100000"],
        host_config=client.api.create_host_config(network_mode="by-pool"),
        networking_config=client.api.create_networking_config({"by-pool": near}),
    )
    try:
        assert network.attrs["IPAM"]["Options"] is None
        client.api.start(made)
        (shown,) = client.api.inspect_container(made)["NetworkSettings"]["Networks"].values()
        assert shown["IPAMConfig"] == {"LinkLocalIPs": ["169.254.8.8"]}
        assert shown["IPAddress"] == "10.91.0.128"
    finally:
        client.api.remove_container(made, force=True)
        network.remove()


def test_it_waits_and_reads_logs(client: DockerClient) -> None:
    container = client.containers.create("alpine", ["sh", "-c", "echo one; echo two >&2; exit 7"])
    container.start()
    assert container.wait()["StatusCode"] == 7
    assert container.logs(stdout=True, stderr=False) == b"one\n"
    assert container.logs(stdout=False, stderr=True) == b"two\n"
    container.remove()


def test_it_hears_of_mistakes(client: DockerClient) -> None:
    with pytest.raises(APIError, match="No such image"):
        client.containers.create("no-such-image")
    with pytest.raises(NotFound, match="No such container: nosuch"):
        client.containers.get("nosuch")


def test_it_sees_the_swarm(client: DockerClient) -> None:
    assert client.info()["Swarm"]["Nodes"] == 3
    assert sorted(node.attrs["Description"]["Hostname"] for node in client.nodes.list()) == [
        "node-1",
        "node-2",
        "node-3",
    ]


def test_it_runs_services_with_secrets(client: DockerClient) -> None:
    secret = client.secrets.create(name="by-python", data=b"swordfish\n")
    reference = SecretReference(secret.id, "by-python")
    service = client.services.create(
        "alpine",
        ["sh", "-c", "cat /run/secrets/by-python; sleep 100000"],
        name="by-python",
        secrets=[reference],
        stop_grace_period=1_000_000_000,
    )
    try:
        wait_until(lambda: is_calm(service, 1), why="its task does not run")
        assert service.scale(3)
        wait_until(lambda: is_calm(service, 3), why="not all tasks run")
        assert service.force_update()
        wait_until(lambda: is_calm(service, 3), why="not all new tasks run")
        assert {*service.logs(stdout=True)} == {b"swordfish\n"}
        with pytest.raises(APIError, match="is in use by the following service: by-python"):
            secret.remove()
    finally:
        service.remove()
        secret.remove()
    with pytest.raises(NotFound, match="service by-python not found"):
        client.services.get("by-python")


def is_calm(service: Service, replicas: int) -> bool:
    """Whether so many tasks run, and no update is under way, which would change the service once more."""
    service.reload()
    tasks = service.tasks({"desired-state": "running"})
    states = [task["Status"]["State"] for task in tasks]
    return (
        states == ["running"] * replicas and service.attrs.get("UpdateStatus", {}).get("State") != "updating"
    )
