"""The parts of the guided tour, in their order."""

import math
import platform
import time
from collections.abc import Callable
from http import HTTPStatus

from shoal.cli.node_calls import call_node, call_nodes
from shoal.cli.packet_trace import trace
from shoal.cli.tour.guide import PING_SUMMARY, Tour
from shoal.cli.tour.lan import show_macvlan
from shoal.cli.tour.plugin import show_network_plugin
from shoal.cli.tour.ports import show_published_port
from shoal.cli.tour.service import show_routing_mesh
from shoal.cli.trace_text import format_path
from shoal.cluster.connections import etcdctl_path_and_environment
from shoal.cluster.lifecycle import kill_pause_or_resume_node, restart
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.datapath.drops import EXPLANATIONS
from shoal.system.machine import timeouts

NODES = ("node-1", "node-2", "node-3")
PARTITION_S = 3.0
ADDRESSES = "/shoal/v1/addresses/"


def _reload_cluster(tour: Tour) -> Cluster:
    assert tour.cluster is not None
    return require_running_cluster(tour.cluster.name)


def show_host_info(tour: Tour) -> None:
    """Show a host's engine version, network drivers, swarm state and networks."""
    tour.print_title("What a host offers", "node-1 $ docker info")
    info = tour.engine_client("node-1").send(api.system.info())
    drivers = info.plugins.network
    tour.print_detail(f"{info.name}: engine {info.server_version}, network drivers {', '.join(drivers)}")
    swarm = info.swarm
    tour.print_output(f"swarm {swarm.local_node_state}, {swarm.nodes} hosts, {swarm.managers} managers")
    tour.report_check_result(
        "the drivers are bridge, host, ipvlan, macvlan, null and overlay",
        {"bridge", "host", "ipvlan", "macvlan", "null", "overlay"} <= set(drivers),
    )
    tour.report_check_result("three hosts form the swarm", swarm.nodes == 3)
    tour.print_command("node-1 $ docker network ls")
    networks = tour.engine_client("node-1").send(api.networks.ls())
    rows = [
        f"{network.id[:12]}   {network.name:<16} {network.driver:<8} {network.scope}"
        for network in sorted(networks, key=lambda network: network.name)
    ]
    tour.print_output("\n".join(rows), "overlay")


def show_real_programs(tour: Tour) -> None:
    """Show that containers run real programs, or why they cannot run here."""
    tour.print_title(
        "Containers run the programs of your machine", "node-1 $ docker run --rm python python --version"
    )
    try:
        _, text = tour.engine_client("node-1").run_container("python", ["python", "--version"])
    except EngineApiError as error:
        if error.is_late or error.status == HTTPStatus.GATEWAY_TIMEOUT:
            raise
        tour.print_message(f"This machine cannot run them: {error}. Instead, containers run stub programs.")
        return
    tour.print_output(text)
    tour.report_check_result(
        "it is the Python that runs this tour", text.split()[-1:] == [platform.python_version()]
    )
    for image in ("alpine", "nginx"):
        _warn_if_simulated(tour, image)


def _warn_if_simulated(tour: Tour, image: str) -> None:
    """Tell the user if an image falls back to stub programs because this machine lacks a package.

    The tour runs offline, so it does not download the missing programs.
    """
    engine = tour.engine_client("node-1")
    created = engine.send(api.containers.create({"Image": f"{image}:built-in"}))
    runtime = engine.send(api.containers.inspect(created.id)).host_config.runtime
    engine.send(api.containers.remove(created.id))
    if runtime == "simulated":
        tour.print_message(
            " ".join((f"The image {image} has only stubs in this tour.", *(created.warnings or ())))
        )


def show_overlay(tour: Tour) -> None:
    """Demonstrate an overlay network that connects containers on three hosts."""
    tour.print_title(
        "One network over three hosts",
        "node-1 $ docker network create -d overlay --attachable app",
        "node-N $ docker run -d --name web-N --network app nginx",
        "node-3 $ docker exec web-3 ping -c 3 -i 0.2 web-1",
    )
    tour.engine_client("node-1").send(
        api.networks.create({"Name": "app", "Driver": "overlay", "Attachable": True})
    )
    for number, node in enumerate(NODES, 1):
        engine = tour.engine_client(node)
        identity = engine.create_container("nginx", [], network="app", name=f"web-{number}")
        engine.send(api.containers.start(identity))
        settings = engine.send(api.containers.inspect(identity)).network_settings.networks["app"]
        tour.print_detail(f"{node}: web-{number} has {settings.address} and {settings.mac_address}")
    ping = ["ping", "-c", "3", "-i", "0.2", "web-1"]
    code, text = tour.retry_until_success(
        lambda: tour.engine_client("node-3").exec_in_container("web-3", ping), " 0% packet loss"
    )
    tour.print_output(text, f"^PING|{PING_SUMMARY}")
    tour.report_check_result("node-3 reaches node-1 by name", code == 0 and " 0% packet loss" in text)


def show_overlay_isolation(tour: Tour) -> None:
    """Show that two overlay networks are separate."""
    tour.print_title(
        "Two overlay networks are separate",
        "node-1 $ docker network create -d overlay --attachable other",
        "node-2 $ docker run --rm --network other alpine ping -c 1 -W 1 10.0.1.2",
    )
    tour.engine_client("node-1").send(
        api.networks.create({"Name": "other", "Driver": "overlay", "Attachable": True})
    )
    code, text = tour.engine_client("node-2").run_container(
        "alpine", ["ping", "-c", "1", "-W", "1", "10.0.1.2"], network="other"
    )
    tour.print_output(text, PING_SUMMARY)
    tour.report_check_result("the network app is unreachable from the network other, as expected", code != 0)
    code, _ = tour.engine_client("node-2").run_container("alpine", ["nslookup", "web-1"], network="other")
    tour.report_check_result("its name does not resolve there, as expected", code != 0)


def show_bridges(tour: Tour) -> None:
    """Show that container names resolve on a user-defined bridge, but not on the default one."""
    tour.print_title(
        "Containers on your own bridge find each other by name",
        "node-2 $ docker network create mine",
        "node-2 $ docker run -d --name one --network mine alpine sleep 600",
        "node-2 $ docker run -d --name plain alpine sleep 600",
        "node-2 $ docker run --rm --network mine alpine ping -c 1 one",
    )
    engine = tour.engine_client("node-2")
    engine.send(api.networks.create({"Name": "mine"}))
    for name, network in (("one", "mine"), ("plain", "bridge")):
        identity = engine.create_container("alpine", ["sleep", "600"], network=network, name=name)
        engine.send(api.containers.start(identity))
    code, text = tour.retry_until_success(
        lambda: engine.run_container("alpine", ["ping", "-c", "1", "one"], network="mine")
    )
    tour.print_output(text, "^PING")
    tour.report_check_result("the name resolves on your own bridge", code == 0)
    tour.print_command("node-2 $ docker run --rm alpine ping -c 1 plain")
    code, text = engine.run_container("alpine", ["ping", "-c", "1", "plain"])
    tour.print_output(text)
    tour.report_check_result("the name does not resolve on the default bridge, as expected", code != 0)
    address = engine.send(api.containers.inspect("plain")).network_settings.networks["bridge"].address
    code, _ = tour.retry_until_success(lambda: engine.run_container("alpine", ["ping", "-c", "1", address]))
    tour.report_check_result(f"but its address, {address}, works", code == 0)


def show_host_and_none_networks(tour: Tour) -> None:
    """Show the interfaces of a container with `--network host`, and of one with `--network none`."""
    tour.print_title("The host and none networks", "node-1 $ docker run --rm --network host alpine ip addr")
    engine = tour.engine_client("node-1")
    _, of_host = engine.run_container("alpine", ["ip", "addr"], network="host")
    tour.print_output(of_host, "inet .* (eth0|docker0)")
    tour.report_check_result(
        "a container on the host network has the addresses of the host",
        "192.168.65." in of_host and "172.17.0.1" in of_host,
    )
    tour.print_command("node-1 $ docker run --rm --network none alpine ip addr")
    _, of_none = engine.run_container("alpine", ["ip", "addr"], network="none")
    tour.print_output(of_none, "inet ")
    tour.report_check_result(
        "a container on the none network has only a loopback interface",
        "127.0.0.1" in of_none and "eth0" not in of_none,
    )


def show_packet_path(tour: Tour) -> None:
    """Show the path of one ping."""
    tour.print_title("The path of one ping", tour.format_shoal_command("trace node-1/web-1 web-2"))
    cluster = _reload_cluster(tour)
    walk = trace(cluster, cluster.node_by_name("node-1"), "web-1", "web-2")
    tour.print_output(
        "\n".join(format_path(walk)), "^web-1 >|node-1 .*into the tunnel|node-2 .*out of the tunnel"
    )
    stages = [step.point.stage for step in walk.steps]
    tour.report_check_result("the ping was answered", walk.answered)
    tour.report_check_result(
        "it went through a VXLAN tunnel", {"encapsulate", "receive", "deliver"} <= set(stages)
    )


def show_etcd_keys(tour: Tour) -> None:
    """Show that each container's IP address is stored as a key in etcd."""
    question = ("get", "--prefix", "--keys-only", ADDRESSES)
    tour.print_title(
        "The hosts share their state in etcd: each address has a key",
        tour.format_shoal_command(f"etcdctl {' '.join(question)}"),
    )
    binary, environment = etcdctl_path_and_environment(_reload_cluster(tour))
    done = timeouts.run(
        [binary, "--command-timeout=1h", *question], timeouts.Deadline(what="etcdctl"), env=environment
    )
    found = [line for line in done.stdout.splitlines() if line]
    tour.print_output("\n".join(found), r"/10\.0\.1\.[2-4]$")
    tour.report_check_result(
        "the addresses of the three containers are there", sum("/10.0.1." in key for key in found) >= 3
    )


def show_partition(tour: Tour) -> None:
    """Demonstrate a network partition between two hosts, which heals after a few seconds."""
    tour.print_title(
        "A partition between two hosts. It ends by itself",
        tour.format_shoal_command(f"chaos partition node-1 node-3 --for {PARTITION_S:g}s"),
        "node-3 $ docker exec web-3 ping -c 1 -W 1 web-1",
    )
    cluster = _reload_cluster(tour)
    engine, ping = tour.engine_client("node-3"), ["ping", "-c", "1", "-W", "1"]
    lasts_s = PARTITION_S
    while True:
        begun = time.monotonic()
        for node, peer in (("node-1", "node-3"), ("node-3", "node-1")):
            injection = FaultInjectionRequest(Partition(), Scope((peer,), planes=(Plane.DATA,)), lasts_s)
            call_node(
                cluster.node_by_name(node),
                lambda client, injection=injection: client.inject_fault(injection),  # type: ignore[misc]
            )
        code, text = engine.exec_in_container("web-3", [*ping, "web-1"])
        other, _ = tour.retry_until_success(lambda: engine.exec_in_container("web-3", [*ping, "web-2"]))
        if (took_s := time.monotonic() - begun) < lasts_s or other:
            break
        lasts_s = math.ceil(2 * took_s)
        tour.print_message(
            f"This machine is slow, and the partition has ended before the pings. Again, for {lasts_s} s."
        )
    tour.print_output(text, PING_SUMMARY)
    tour.report_check_result("node-1 is unreachable from node-3, as expected", code != 0)
    tour.report_check_result("node-2 is still reachable", other == 0)
    counted = call_node(cluster.node_by_name("node-3"), lambda client: client.fetch_drop_counts())
    lost = sum(drop.count for drop in counted if drop.name == "underlay_fault")
    tour.report_check_result("the lost packets are counted", lost > 0, f"underlay_fault {lost}")
    healed = tour.wait_until(lambda: engine.exec_in_container("web-3", [*ping, "web-1"])[0] == 0)
    tour.report_check_result(
        "the partition has ended by itself", healed is not None, f"after {time.monotonic() - begun:.1f} s"
    )


def show_host_crash(tour: Tour) -> None:
    """Show what happens when a host dies and comes back."""
    tour.print_title(
        "A host crashes",
        "node-3 $ docker run -d --restart always --name always --network app alpine sleep 600",
        tour.format_shoal_command("kill node-3"),
    )
    engine = tour.engine_client("node-3")
    body = {
        "Image": "alpine",
        "Cmd": ["sleep", "600"],
        "HostConfig": {"NetworkMode": "app", "RestartPolicy": {"Name": "always"}},
    }
    identity = engine.send(api.containers.create(body, "always")).id
    engine.send(api.containers.start(identity))
    cluster = _reload_cluster(tour)
    victim = cluster.node_by_name("node-3").config.underlay_address
    kill_pause_or_resume_node(cluster.name, "node-3", "kill")

    def is_removed_from_tables() -> bool:
        tables = call_node(cluster.node_by_name("node-1"), lambda client: client.forwarding_tables("app"))
        return all(row.vtep != victim for segment in tables for row in segment.forwarding)

    took = tour.wait_until(is_removed_from_tables)
    tour.report_check_result(
        "its containers are gone from the other hosts' tables",
        took is not None,
        f"after {took or 0:.1f} s",
    )
    code, _ = tour.engine_client("node-1").exec_in_container("web-1", ["nslookup", "web-3"])
    tour.report_check_result("the names of its containers are gone", code != 0)
    code, _ = tour.retry_until_success(
        lambda: tour.engine_client("node-1").exec_in_container("web-1", ["ping", "-c", "1", "web-2"])
    )
    tour.report_check_result("containers on other hosts still work", code == 0)
    tour.print_title("The host starts again", tour.format_shoal_command("restart node-3"))
    restart(cluster.name, "node-3")

    def is_restarted_container_reachable() -> bool:
        return (
            tour.engine_client("node-1").exec_in_container("web-1", ["ping", "-c", "1", "-W", "1", "always"])[
                0
            ]
            == 0
        )

    took = tour.wait_until(is_restarted_container_reachable)
    tour.report_check_result(
        "the container with --restart always runs again", took is not None, f"after {took or 0:.1f} s"
    )
    tour.print_command("node-3 $ docker ps -a")
    states = tour.engine_client("node-3").send(api.containers.ps(ended=True))
    for container in states:
        tour.print_output(f"{container.name:<8} {container.status}")
    tour.report_check_result(
        "its other containers have stopped, as after a real crash",
        any("Exited (255)" in container.status for container in states),
    )


def show_drops(tour: Tour) -> None:
    """Demonstrate `shoal drops`: print how many packets each node has dropped, and why."""
    tour.print_title("Shoal counts every dropped packet, with the reason", tour.format_shoal_command("drops"))
    cluster = _reload_cluster(tour)
    answers = call_nodes(cluster.nodes, lambda client: client.fetch_drop_counts())
    meanings = {drop.value: text for drop, text in EXPLANATIONS.items()}
    names, rows = set(), []
    for entry, counted in zip(cluster.nodes, answers, strict=True):
        for drop in counted:
            names.add(drop.name)
            rows.append(
                f"{entry.config.name}  {drop.segment or '-':<8} {drop.name:<22} {drop.count:>3}  "
                f"{meanings.get(drop.name, '')}"
            )
    tour.print_output("\n".join(rows), " lan +macvlan_parent")
    tour.report_check_result(
        "each reason has an explanation", bool(names) and names <= meanings.keys() | {"underlay_overrun"}
    )


SCENES: tuple[Callable[[Tour], None], ...] = (
    show_host_info,
    show_real_programs,
    show_overlay,
    show_overlay_isolation,
    show_bridges,
    show_host_and_none_networks,
    show_published_port,
    show_routing_mesh,
    show_macvlan,
    show_network_plugin,
    show_packet_path,
    show_etcd_keys,
    show_partition,
    show_host_crash,
    show_drops,
)
