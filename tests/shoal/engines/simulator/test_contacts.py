"""Who has talked, or has tried to talk, to whom in a simulation."""

from collections.abc import Iterator
from pathlib import Path

import pytest

import shoal
from shoal import Swarm
from tests.support.contacts import contacts_of, output_of

UDP = """
import socket, sys
own = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
own.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
own.bind(("", int(sys.argv[1])))
while len(sys.argv) == 2:
    own.sendto(*own.recvfrom(99))
for _ in range(3):
    own.sendto(b"hello", (sys.argv[2], 7000))
    own.recv(99)
"""


@pytest.fixture
def hosts() -> Iterator[Swarm]:
    with shoal.simulated(nodes=2) as swarm:
        swarm.create_network("app", subnet="10.5.0.0/24")
        swarm.create_network("local", driver="bridge", subnet="10.6.0.0/24")
        yield swarm


def run_by_api(
    hosts: Swarm, name: str, on: str = "node-1", script: str = "sleep 999", **host_config: object
) -> None:
    body = {"Image": "alpine", "Cmd": ["sh", "-c", script], "HostConfig": host_config}
    hosts.request(on, "POST", f"/containers/create?name={name}", body)
    hosts.request(on, "POST", f"/containers/{name}/start")


def lan_address(hosts: Swarm) -> str:
    return str(hosts.request("node-2", "GET", "/info")["Swarm"]["NodeAddr"])


def fetch(client: shoal.Container, address: str) -> bool:
    return client.execute("wget", "-qO-", f"http://{address}").code == 0


@pytest.mark.parametrize(("network", "on"), [("app", "node-2"), ("app", "node-1"), ("local", "node-1")])
def test_only_the_side_that_opens_is_a_caller(hosts: Swarm, network: str, on: str) -> None:
    web = hosts.run("web", image="nginx", network=network, on=on)
    hosts.run("idle", network=network)
    client = hosts.run("client", network=network)
    before = hosts.now
    assert fetch(client, "web")
    hosts.sleep(5)
    assert contacts_of(hosts) == {"client > web"}
    assert output_of(hosts).contacts[0].at == pytest.approx(before)
    assert web.ping(client.addresses[0])
    assert contacts_of(hosts) == {"client > web", "web > client"}


def test_the_pings_that_measure_recovery_are_no_contacts(hosts: Swarm) -> None:
    for name, on in (("one", "node-1"), ("two", "node-1"), ("far", "node-2")):
        hosts.run(name, network="app", on=on)
    hosts.kill("node-2")
    hosts.start("node-2")
    hosts.containers["far"].start()
    assert hosts.verdict()
    hosts.sleep(5)
    assert hosts.request("node-2", "GET", "/containers/far/stats?stream=0")["networks"]["eth0"]["rx_packets"]
    assert contacts_of(hosts) == set()


@pytest.mark.parametrize("network", ["app", "local"])
def test_attempts_count(hosts: Swarm, network: str) -> None:
    client, down, cut = (hosts.run(name, network=network) for name in ("client", "down", "cut"))
    address = down.addresses[0]
    down.stop()
    assert not client.ping(address)
    assert not cut.ping("down")
    client.partition(seconds=3)
    assert not client.ping(cut.addresses[0])
    assert not client.ping("DB")
    hosts.sleep(5)
    hosts.run("later", network=network, aliases=["db"])
    assert contacts_of(hosts) == {"client > down", "cut ? down", "client > cut", "client ? later"}


def test_an_address_stands_for_its_holder_at_that_time(hosts: Swarm) -> None:
    early, late, both = (hosts.run(name, network="local") for name in ("early", "late", "both"))
    for name, client in (("old", early), ("new", late)):
        server = hosts.run(name, network="local", address="10.6.0.9")
        assert client.ping("10.6.0.9")
        assert both.ping("10.6.0.9")
        server.remove()
    assert contacts_of(hosts) == {"early > old", "both > old", "late > new", "both > new"}


def test_equal_subnets_and_aliases_are_kept_apart(hosts: Swarm) -> None:
    hosts.create_network("twin", driver="bridge", subnet="10.6.0.0/24", on="node-2")
    hosts.run("near", network="local", address="10.6.0.9", aliases=["db"])
    hosts.run("far", network="twin", address="10.6.0.9", aliases=["db"], on="node-2")
    assert hosts.run("client", network="local").ping("db")
    assert contacts_of(hosts) == {"client > near"}


@pytest.mark.parametrize(
    ("port", "to", "further"),
    [("0", "echo", set()), ("7000", "echo", {"echo > client"}), ("0", "10.6.0.255", {"client > idle"})],
)
def test_udp(hosts: Swarm, tmp_path: Path, port: str, to: str, further: set[str]) -> None:
    (tmp_path / "udp.py").write_text(UDP)
    hosts.run("idle", network="local")
    hosts.run("echo", "python", "udp.py", "7000", files=tmp_path, network="local")
    assert hosts.run("client", "python", "udp.py", port, to, files=tmp_path, network="local").wait() == 0
    assert contacts_of(hosts) == {"client > echo"} | further


def test_a_service_stands_for_its_tasks(hosts: Swarm) -> None:
    assert not hosts.run("asker", network="app").ping("tasks.web")
    spec = {
        "Name": "web",
        "TaskTemplate": {"ContainerSpec": {"Image": "nginx"}, "Networks": [{"Target": "app"}]},
        "Mode": {"Replicated": {"Replicas": 2}},
        "EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": 8080}]},
    }
    hosts.request("node-1", "POST", "/services/create", spec)
    hosts.sleep(5)
    assert fetch(hosts.run("client", network="app"), "web")
    assert fetch(hosts.run("outer", network="local"), f"{lan_address(hosts)}:8080")
    callers = "asker ?", "client >", "outer >"
    assert contacts_of(hosts) == {f"{caller} web.{slot}" for caller in callers for slot in (1, 2)}


def test_the_ports_of_a_host(hosts: Swarm) -> None:
    hosts.run("web", image="nginx", publish=["8080:80"], on="node-2")
    hosts.run("native", image="nginx", network="host", on="node-2")
    host = lan_address(hosts)
    agent = hosts.run("agent", network="host")
    assert fetch(hosts.run("one", network="app"), f"{host}:8080")
    assert fetch(hosts.run("two", network="local"), host)
    assert contacts_of(hosts) == {"one > web", "two > native"}
    assert fetch(agent, f"{host}:8080")
    assert fetch(hosts.containers["native"], "127.0.0.1:8080")
    assert contacts_of(hosts) == {"one > web", "two > native", "agent > web", "native > web"}


def test_a_router_is_a_callee(hosts: Swarm) -> None:
    router = hosts.run("router", network="local")
    script = f"ip route add 10.5.0.0/24 via {router.addresses[0]}; ping 10.5.0.77"
    run_by_api(hosts, "client", script=script, NetworkMode="local", CapAdd=["NET_ADMIN"])
    hosts.sleep(1)
    assert contacts_of(hosts) == {"client > router"}


def test_ipv6(hosts: Swarm) -> None:
    hosts.create_network("six", driver="bridge", subnet6="fd00:6::/64")
    hosts.run("web", image="nginx", network="six", address6="fd00:6::8")
    hosts.run("down", network="six", address6="fd00:6::9").stop()
    client = hosts.run("client", network="six")
    assert fetch(client, "[fd00:6::8]")
    assert not client.ping("fd00:6::9")
    assert contacts_of(hosts) == {"client > web", "client > down"}


def test_shared_namespaces_and_written_volumes_count_both_ways(hosts: Swarm) -> None:
    run_by_api(hosts, "main")
    run_by_api(hosts, "side", NetworkMode="container:main")
    run_by_api(hosts, "writer", Binds=["data:/data"])
    run_by_api(hosts, "reader", Binds=["data:/data:ro", "fixed:/fixed:ro"])
    run_by_api(hosts, "one", NetworkMode="host", Binds=["fixed:/fixed:ro"])
    run_by_api(hosts, "two", NetworkMode="host")
    run_by_api(hosts, "far", on="node-2", NetworkMode="host", Binds=["data:/data"])
    pairs = ("main", "side"), ("writer", "reader"), ("one", "two")
    assert contacts_of(hosts) == {" > ".join(pair[::step]) for pair in pairs for step in (1, -1)}


@pytest.mark.parametrize(
    "limit",
    [
        "node.chaos.contact_tap.CALLS_MAX",
        "testbed.contacts.FACTS_MAX",
        "testbed.contacts.CONTACTS_MAX",
    ],
)
def test_a_full_table_is_a_gap(hosts: Swarm, monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    monkeypatch.setattr(f"shoal.{limit}", 1)
    a, b = (hosts.run(name, network="app") for name in ("one", "two"))
    assert (a.ping("two"), b.ping("one")) == (True, True)
    assert output_of(hosts).contacts_gap
