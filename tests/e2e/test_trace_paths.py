"""Traces over all drivers, published ports and the mesh show the known path, and no other connection."""

import asyncio
import itertools
import random
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from shoal.cli.packet_trace import (
    PacketPath,
    ProbeSender,
    capture_during,
    path_of_probe,
    split_destination,
    trace,
)
from shoal.cli.trace_text import format_path, warnings_about
from shoal.cluster.capture.connection import begins_connection
from shoal.cluster.capture.probe import Probe
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.node.model.address import parse_ip
from shoal.node.wire import show, tcp
from shoal.node.wire.tcp_head import peek_tcp_header
from tests.support.raw_engine import RawEngineClient
from tests.support.terminal import terminal
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.long

SWARM = """
eval "$(shoal env node-1)"
on() { docker -H "${DOCKER_HOST/node-1/node-$1}" "${@:2}"; }
run() { on "$1" run -d --name "$2" --network "${@:3}" nginx; }
client() { on "$1" run -d --name "$2" --network "${@:3}" alpine sleep infinity; }
on 1 network create -d overlay --attachable --subnet 10.30.0.0/24 app
on 1 network create -d overlay --attachable -o encrypted --subnet 10.40.0.0/24 safe
on 1 network create --ipv6 --subnet fd00:6::/64 six
for n in 1 2; do
  on $n network create -d macvlan -o parent=eth0.10 --subnet 10.10.0.0/16 --ip-range 10.10.$n.0/24 mac
  on $n network create -d ipvlan -o parent=eth0.20 --subnet 10.20.0.0/16 --ip-range 10.20.$n.0/24 ipv
done
for n in 1 3; do run $n near$n bridge -p 1847$n:80; client $n plain$n bridge; done  # with equal addresses
for net in app safe mac ipv; do client 1 c-$net $net; done
run 2 s-app app --ip 10.30.0.99; run 3 s-safe safe --ip 10.40.0.99
run 2 s-mac mac --ip 10.10.2.9; run 2 s-ipv ipv --ip 10.20.2.9
run 1 s-six six --ip6 fd00:6::9; client 1 c-six six; client 1 c-host host
on 1 service create -d --name shop --network app -p 18480:80 --constraint node.hostname==node-3 nginx
on 1 exec c-app sh -c 'until wget -qO /dev/null shop; do sleep 0.5; done'
"""


class Route(NamedTuple):
    target: str
    places: str
    rules: str = ""
    """The rules that rewrite the first packet."""

    @property
    def client(self) -> list[str]:
        """The container and its node."""
        return self.places.split()[:2]


DIRECT = {
    "172.17.0.2": "plain1 node-1 near1",
    "10.30.0.99": "c-app node-1 tunnel node-2 s-app",
    "10.40.0.99": "c-safe node-1 tunnel node-3 s-safe",
    "10.10.2.9": "c-mac node-1 LAN node-2 s-mac",
    "10.20.2.9": "c-ipv node-1 LAN node-2 s-ipv",
    "[fd00:6::9]": "c-six node-1 s-six",
}
MESH, ALL_RULES = "ingress-sbox tunnel node-3 shop", "MASQUERADE DNAT balancer"
ROUTES = [
    *(Route(target + port, places) for target, places in DIRECT.items() for port in ("", ":80")),
    Route("172.17.0.2:80", "plain3 node-3 near3"),
    Route("192.168.65.2", "plain3 node-3 LAN node-1", "MASQUERADE"),
    Route("192.168.65.4:18473", "plain1 node-1 LAN node-3 near3", "MASQUERADE DNAT"),
    Route("192.168.65.4:18473", "plain3 node-3 docker-proxy near3", "docker-proxy"),
    Route("192.168.65.4:18473", "c-host node-1 LAN node-3 near3", "DNAT"),
    Route("192.168.65.2:18471", "c-host node-1 near1", "DNAT"),
    Route("shop:80", "c-app node-1 lb-app tunnel node-3 shop", "balancer"),
    Route("192.168.65.2:18480", f"plain1 node-1 {MESH}", "DNAT balancer"),
    Route("192.168.65.3:18480", f"plain1 node-1 LAN node-2 {MESH}", ALL_RULES),
    Route("192.168.65.3:18480", f"plain3 node-3 LAN node-2 {MESH}", ALL_RULES),
]


@pytest.fixture(scope="module", params=["simulated", "live"])
def swarm(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, docker_cli: Path
) -> Iterator[Cluster]:
    with terminal(tmp_path_factory.mktemp("paths")) as type_in, pytest.MonkeyPatch.context() as patch:
        patch.setenv("SHOAL_HOME", type_in('echo "$SHOAL_HOME"').strip())
        type_in(f"shoal up -d {'--simulated' if request.param == 'simulated' else '--lease 30'}{SWARM}")
        yield require_running_cluster("default")


def sender_in(swarm: Cluster, container: str, node: str) -> ProbeSender:
    engine = RawEngineClient(swarm.node_by_name(node).config.socket_path, TIMEOUT_S)
    return ProbeSender(engine, container, container, "", is_busybox=not swarm.is_simulated)


def trace_at_once(swarm: Cluster, routes: list[Route], source_port: int, shop: str) -> list[PacketPath]:
    """Send a probe over each route, each between two other calls to the same target."""
    probes, scripts = [], dict[tuple[str, str], str]()
    for number, route in enumerate(routes):
        (container, node), target = route.client, route.target.replace("shop", shop)
        host, port = split_destination(target)
        sender, address = sender_in(swarm, container, node), parse_ip(host)
        sandbox = "host" if container == "c-host" else container
        own_port = 0 if sender.is_busybox else source_port + number
        probe = Probe(node, sandbox, address, address, int(port) if port else None, own_port)
        probes.append((sender, probe))
        patient = re.sub("(-[wW]) 1", r"\1 20", " ".join(sender.command(probe)))
        other = f"wget -qO /dev/null http://{target}" if port else f"ping -c 1 {host}"
        scripts[container, node] = f"{other} & {patient} & {other} & {scripts.get((container, node), 'wait')}"

    def run(client: tuple[str, str]) -> None:
        sender_in(swarm, *client).engine.exec_in_container(client[0], ["sh", "-c", scripts[client]])

    with ThreadPoolExecutor(len(scripts)) as threads:
        capture, _ = asyncio.run(capture_during(swarm, lambda: [*threads.map(run, scripts)]))
    assert sum(map(begins_connection, capture.steps.hops)) >= 3 * len(routes)
    return [path_of_probe(capture, *sent, 0, "") for sent in probes]


def assert_known_path(route: Route, path: PacketPath) -> None:
    told = "\n".join(format_path(path))
    assert path.answered, told
    assert not warnings_about(path), told
    assert " ".join(place.partition(".")[0] for place in path.places) == route.places, told
    rules = re.findall(r"  (MASQUERADE|DNAT|balancer|docker-proxy)(?: rule|:)", told)
    assert " ".join(rules) == route.rules, told
    assert ("ipvlan row of lan.20: 10.20.2.9" in told) == ("s-ipv" in route.places), told
    segments = [head for step in path.steps if (head := peek_tcp_header(step.frame))]
    firsts = {head.sequence for head in segments if head.flags == tcp.SYN}
    pings = set(re.findall(r"echo (?:request|reply), id \d+, (seq \d+, \d+ bytes)", told))
    assert len(firsts) + len(pings) == 1 + ("docker-proxy" in route.rules), told
    for head in segments:
        assert firsts & {head.sequence, head.sequence - 1, head.acknowledgment - 1}, told
    nodes = [place for place in route.places.split() if place.startswith("node-")]
    answers = (
        step for step in path.steps if re.search("SYN,ACK|echo reply", show.describe_layers(step.frame)[-1])
    )
    assert [node for node, _ in itertools.groupby(step.node for step in answers)] == nodes[::-1], told


def test_neighbour_discovery_is_shown_as_arp_is(swarm: Cluster) -> None:
    found, lost = (trace(swarm, swarm.nodes[0], "c-six", target) for target in ("fd00:6::1", "fd00:6::77"))
    assert (found.places, found.arp_error) == (("c-six", "node-1"), "")
    assert "neighbour advertisement: fd00:6::1 is at" in "\n".join(format_path(found))
    assert "answers neighbour discovery for fd00:6::77" in lost.arp_error


@pytest.mark.parametrize("count", [len(ROUTES), 200])
def test_each_path_is_the_known_one_and_has_no_foreign_packet(swarm: Cluster, count: int) -> None:
    service = RawEngineClient(swarm.nodes[0].config.socket_path).request_json("GET", "/services/shop")
    (shop,) = re.findall(r"10\.30\.0\.\d+", str(service["Endpoint"]))
    for done in range(0, count, len(ROUTES)):
        routes = random.Random(done).sample(ROUTES, len(ROUTES))
        for route, path in zip(routes, trace_at_once(swarm, routes, 2000 + count + done, shop), strict=True):
            assert_known_path(route, path)


def test_the_command_follows_the_mesh(swarm: Cluster) -> None:
    route = ROUTES[-1]
    assert_known_path(route, trace(swarm, swarm.node_by_name("node-3"), "plain3", route.target))


def test_the_mesh_has_no_docker_proxy_at_localhost(swarm: Cluster) -> None:
    told = "\n".join(format_path(trace(swarm, swarm.nodes[0], "c-host", "127.0.0.1:18480")))
    assert "DNAT rule of port 18480" in told
    assert "docker-proxy" not in told


@pytest.mark.release
@pytest.mark.parametrize("swarm", ["another-live"], indirect=True)  # the test changes its hosts for good
def test_paths_stay_the_same_when_the_kernel_routes_for_the_hosts(swarm: Cluster) -> None:
    admin = {
        "Image": "alpine",
        "Cmd": ["sleep", "600"],
        "HostConfig": {"NetworkMode": "host", "CapAdd": ["NET_ADMIN"]},
    }
    for entry in swarm.nodes:
        engine = RawEngineClient(entry.config.socket_path, TIMEOUT_S)
        engine.request_json("POST", "/containers/create", admin, name="admin")
        engine.request_json("POST", "/containers/admin/start")
    for route in (route for route in ROUTES if route.rules):
        container, node = route.client
        path = trace(swarm, swarm.node_by_name(node), container, route.target)
        assert_known_path(route, path)
    routes = [route for route in ROUTES if "shop" not in route.target]
    for first_port in range(4000, 4300, 100):
        for route, path in zip(routes, trace_at_once(swarm, routes, first_port, ""), strict=True):
            assert_known_path(route, path)
