"""ipvlan networks as a user meets them: real programs, and the tools that show their packets."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cli.packet_trace import trace
from shoal.cli.trace_text import format_path
from shoal.cluster.record import Cluster, require_running_cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_shoal_capture import Shoal, end, read
from tests.support.waiting import TIMEOUT_S

CONTAINERS = {"ipv-ann": "node-1", "ipv-amy": "node-1", "ipv-ben": "node-2"}


@pytest.fixture(scope="module")
def flat(docker_on: Docker) -> Iterator[None]:
    """A network of both families in VLAN 11, with two containers on node-1 and one on node-2."""
    for number in (1, 2):
        ipv4 = f"--subnet 10.81.0.0/24 --gateway 10.81.0.254 --ip-range 10.81.0.{64 * number}/27"
        ipv6 = f"--ipv6 --subnet fd00:81::/64 --gateway fd00:81::1 --ip-range fd00:81::{number}:0/112"
        create = f"network create -d ipvlan -o parent=eth0.11 {ipv4} {ipv6} ipv-flat"
        assert (done := docker_on(f"node-{number}", *create.split())).code == 0, done
    for name, node in CONTAINERS.items():
        done = docker_on(
            node, "run", "-d", "--name", name, "--network", "ipv-flat", "alpine", "sleep", "1000"
        )
        assert done.code == 0, done
    yield
    for name, node in CONTAINERS.items():
        docker_on(node, "rm", "-f", name)
    for node in ("node-1", "node-2"):
        assert docker_on(node, "network", "rm", "ipv-flat").code == 0


@pytest.mark.long
def test_containers_share_a_mac_and_reach_each_other_in_both_families(flat: None, real: Docker) -> None:
    script = "cat /sys/class/net/eth0/address; grep ^fe80 /proc/net/if_inet6 | cut -c 1-32"
    ann, amy = (
        real("node-1", "exec", name, "sh", "-c", script).out.split() for name in ("ipv-ann", "ipv-amy")
    )
    assert ann[0] == amy[0]
    assert ann[1] != amy[1], "the link-local addresses"
    for target in ("10.81.0.65", "10.81.0.128", "fd00:81::1:1", "fd00:81::2:0"):
        assert (done := real("node-1", "exec", "ipv-ann", "ping", "-c", "1", target)).code == 0, done


@pytest.mark.long
def test_tables_traces_and_captures_find_a_container_by_its_address(
    flat: None, docker: Docker, cluster: Cluster, tshark: str, tmp_path: Path
) -> None:
    shoal, path = Shoal(cluster.name), tmp_path / "amy.pcapng"
    tables, _ = shoal.start("tables", "node-1", "ipv-flat", stdout=subprocess.PIPE).communicate(
        timeout=TIMEOUT_S
    )
    assert [line.split()[2] for line in tables.splitlines() if " 10.81.0." in line] == ["ipv-ann", "ipv-amy"]
    capture = shoal.capture(path, "node-1", "--container", "ipv-amy", "icmp", nodes=1)
    assert docker("node-1", "exec", "ipv-ann", "ping", "-c", "1", "10.81.0.128").code == 0
    present = require_running_cluster(cluster.name)
    walk = trace(present, present.node_by_name("node-2"), "ipv-ben", "10.81.0.65")
    end(capture)
    assert walk.places == ("ipv-ben", "node-2", "LAN", "node-1", "ipv-amy")
    assert "ipvlan row of lan.11: 10.81.0.65 is behind this port" in "\n".join(format_path(walk))
    places = [row["frame.interface_name"] for row in read(tshark, path)]
    assert places == ["node-1 lan.11", "node-1 ipv-amy eth0", "node-1 ipv-amy eth0", "node-1 lan.11"]


@pytest.mark.long
def test_real_programs_in_l3_use_no_arp(real: Docker) -> None:
    subnets = "--subnet 10.82.0.0/24 --subnet 10.83.0.0/24 --ipv6 --subnet fd00:82::/64"
    create = f"network create -d ipvlan -o parent=eth0.12 -o ipvlan_mode=l3 {subnets} ipv-routed"
    assert (done := real("node-3", *create.split())).code == 0, done
    try:
        server = ("--name", "ipv-far", "--network", "ipv-routed", "--ip", "10.83.0.7")
        assert real("node-3", "run", "-d", *server, "alpine", "sleep", "1000").code == 0
        script = "ip link; ip route; ping -c 1 10.83.0.7 && ping -c 1 fd00:82::1"
        done = real("node-3", "run", "--rm", "--network", "ipv-routed", "alpine", "sh", "-c", script)
        assert done.code == 0, done
        assert "NOARP" in done.out
        assert "default dev eth0" in done.out
        assert done.out.count("ttl=64") == 2
    finally:
        real("node-3", "rm", "-f", "ipv-far")
        real("node-3", "network", "rm", "ipv-routed")
