"""tcpdump, iptables, conntrack and bridge show a host as on Docker, and what they show is in force."""

import re
import tempfile
from pathlib import Path

import pytest

from tests.e2e.test_host_network_changes import ADMIN, ONE, TWO, WORDS
from tests.node.images.terminal import Terminal
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]

MORE_WORDS = f"""
admin() {{ docker run --rm {ADMIN} host "$@"; }}
listen() {{ docker run --rm --network host host timeout {TIMEOUT_S:.0f} tcpdump -ntc 6 -i "$@"; }}
"""
TALK = "while echo word; do sleep 0.1; done | nc"
TAKE_PORT = """
import socket, time
with socket.socket(type=socket.SOCK_DGRAM) as rival:
    rival.bind(("", 4789))
    time.sleep(999)
"""
SET_UP = f"""
docker network create -d overlay --attachable --subnet 10.77.0.0/24 over
on node-2 run -d --name far --network over --ip 10.77.0.20 alpine sleep 999
docker run -d --name near --network over alpine ping -i 0.05 10.77.0.20
docker run -d --name web -p 18442:80 -p 18443:7 alpine sh -c 'httpd -h /etc; nc -ll -p 7 -e cat'
on node-2 run -d --name client -p 18444:7 alpine nc -ll -p 7 -e cat
docker run -d --name outward alpine sh -c '{TALK} {TWO} 18444'
on node-2 run -d --name inward alpine sh -c '{TALK} {ONE} 18443'
"""
WEB, OUTWARD = "172.17.0.2", "172.17.0.3"


@pytest.fixture(scope="module")
def shell(docker_cli, crun):
    """Two connections through the NAT of node-1 are open before anybody looks, and must last."""
    need_command("nft", "nftables")
    need_command("tcpdump", "tcpdump")
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        terminal = Terminal(Path(name))
        terminal("shoal up -d --nodes 2 --no-broker")
        try:
            if refusal := terminal('said=$(docker run --rm host true 2>&1) || echo "$said"'):
                pytest.skip(refusal)
            terminal(SET_UP)
            yield lambda script: terminal(WORDS + MORE_WORDS + script)
        finally:
            terminal("shoal down")


def grows(count, why):
    before = count()
    wait_until(lambda: count() > before + 20, why=why)


def expect_speed_and_connections(shell):
    def direct_frames():
        return float(re.findall(r'stage="direct"} (\S+)', shell("shoal metrics node-1"))[0])

    grows(direct_frames, "the overlay does not return to the fast path")
    grows(lambda: shell("docker logs outward").count("word"), "the masqueraded connection has ended")
    grows(lambda: shell("on node-2 logs inward").count("word"), "the connection to the port has ended")
    assert "does not work" not in shell("shoal status")


def test_tcpdump_sees_vxlan_and_both_sides_of_the_nat(shell):
    inside = shell("listen docker0 port 18444")
    assert f"{TWO}.18444 > {OUTWARD}." in inside
    assert ONE not in inside
    outside = shell("listen eth0 port 18444")
    assert f"{TWO}.18444 > {ONE}." in outside
    assert OUTWARD not in outside
    assert f"{WEB}.7 > {TWO}." in shell("listen docker0 port 7")
    assert f"{ONE}.18443 > {TWO}." in shell("listen eth0 port 18443")
    assert re.search(
        rf"> {TWO}.4789: VXLAN.*\n.* > 10.77.0.20: ICMP echo", shell("listen eth0 udp port 4789")
    )
    expect_speed_and_connections(shell)


def test_a_rule_between_two_containers_of_a_bridge_cuts_them_or_is_named(shell):
    shell(f"soon pings outward {WEB}")
    shell(f"admin nft insert rule ip filter DOCKER-USER ip daddr {WEB} meta l4proto icmp drop")
    if Path("/proc/sys/net/bridge").exists():
        shell(f"fails pings outward {WEB}")
    else:
        assert "br_netfilter" in shell(f"soon pings outward {WEB}; shoal status")
    shell(f"admin nft flush chain ip filter DOCKER-USER; soon pings outward {WEB}")


def test_the_rules_follow_networks_and_ports_and_are_in_force(shell):
    need_command("iptables", "iptables")
    listing = "admin sh -c 'iptables -S; iptables -t nat -S' 2>/dev/null"
    before = shell(listing)
    shell("docker network create --subnet 10.9.0.0/20 -o com.docker.network.bridge.name=side side")
    shell("docker run -d --name side --network side -p 18445:80 alpine httpd -f -h /etc")
    shown = shell("admin iptables -t nat -S")
    assert "-A POSTROUTING -s 10.9.0.0/20 ! -o side -j MASQUERADE" in shown
    assert "-A DOCKER ! -i side -p tcp -m tcp --dport 18445 -j DNAT --to-destination 10.9.0.2:80" in shown
    shell("admin iptables -D DOCKER-ISOLATION-STAGE-1 -i side ! -o side -j DOCKER-ISOLATION-STAGE-2")
    shell(f"soon page {ONE}:18445")
    shell("admin iptables -D DOCKER -d 10.9.0.2 ! -i side -o side -p tcp --dport 80 -j ACCEPT")
    shell(f"fails page {ONE}:18445; soon eval 'shoal drops | grep not_published'")
    shell(
        "admin iptables -t nat -D DOCKER ! -i side -p tcp --dport 18445 -j DNAT --to-destination 10.9.0.2:80"
    )
    shell(f"soon page {ONE}:18445")  # through docker-proxy
    shell("docker rm -f side; docker network rm side")
    assert shell(listing) == before
    expect_speed_and_connections(shell)


def test_conntrack_and_the_bridge_know_what_came_before_them(shell):
    need_command("conntrack", "conntrack")
    shown = shell("admin conntrack -L")
    assert re.search(rf"ESTABLISHED src={TWO} dst={ONE} .*dport=18443 src={WEB} dst={TWO} sport=7 ", shown)
    assert re.search(rf"ESTABLISHED src={OUTWARD} dst={TWO} .* src={TWO} dst={ONE} sport=18444 ", shown)
    assert "counters of iptables miss earlier connections" in shown
    mac = shell("docker exec web cat /sys/class/net/eth0/address").strip()
    assert re.search(rf"{mac} dev veth\w+ master docker0", shell("admin bridge fdb show br docker0"))


def test_the_port_of_the_overlays_stays_open_and_its_device_is_hidden(shell):
    assert "vxlan" not in shell("admin ip -d link")
    shell("soon eval 'admin ss -Huln | grep 0.0.0.0:4789'")
    shell("soon pings near 10.77.0.20")


def test_a_vxlan_device_of_the_user_shares_the_port_of_the_overlays(shell):
    for number, other in ((1, TWO), (2, ONE)):
        device = f"ip link add mine up type vxlan id 77 remote {other} dstport 4789 dev eth0"
        shell(
            f"on node-{number} run --rm {ADMIN} host sh -c '{device}; ip a add 10.8.0.{number}/24 dev mine'"
        )
    shell("soon pings web 10.8.0.2; soon pings near 10.77.0.20")
    shell(f"for n in 1 2; do on node-$n run --rm {ADMIN} host ip link delete mine; done")
    expect_speed_and_connections(shell)


def without_arp_and_numbers(trace):
    """Return the packets of a trace. Whether it has ARP depends on the age of the senders' caches."""
    packets = [packet for packet in trace.strip().split("\n\n") if not packet.startswith("ARP ")]
    text = re.sub(r", [\d.]+ m?s\b", "", "\n\n".join(packets))  # a duration of zero is left out
    return re.sub(r"[\d. ]+", " ", text)


def test_a_trace_is_the_same_whether_or_not_the_kernel_forwards(shell):
    def hops():
        targets = f"node-2/client {ONE}:18442", f"node-1/web {TWO}", f"node-1/outward {WEB}:80"
        return "\n".join(without_arp_and_numbers(shell(f"shoal trace {target}")) for target in targets)

    before = hops()
    shell(f"docker run -d --name admin {ADMIN} host sleep 999")
    try:
        assert hops() == before
    finally:
        shell("docker rm -f admin")


def test_the_open_port_follows_the_swarm(shell):
    """This test comes last, because it ends the swarm."""
    shell("admin true; docker swarm leave --force")
    shell("soon eval 'sockets=$(admin ss -Huln) && ! echo $sockets | grep :4789'")

    shell(f"docker run -d --name watcher {ADMIN} host sleep 999")
    shell(f"docker run -d --name rival --network host python python -c '{TAKE_PORT}'")
    shell("soon eval 'admin ss -Huln | grep :4789'; docker swarm init")
    shell("soon eval 'docker logs watcher 2>&1 | grep 4789/udp'")
    shell("docker rm -f rival; soon eval 'admin ss -Huln | grep 0.0.0.0:4789'")

    shell("docker swarm leave --force; docker swarm init --data-path-port 7789")
    shell("soon eval 'admin ss -Huln | grep 0.0.0.0:7789'")
