"""The kernel holds exactly the ways that the nodes have agreed on."""

import subprocess
import sys

import pytest

from shoal.node.chaos.table import FAULTS_MAX
from tests.support.session import need_command

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("namespaces")]

BEGIN = """
import collections, socket
from shoal.node.edge.fast_path.pairs import Effect
from shoal.node.edge.fast_path.rules import ForwardingRuleManager
from shoal.node.edge.fast_path.ways import NatRewrite, FastPathEntry
from shoal.node.keeper.interfaces import run_ip_batch
from shoal.node.keeper.nftables import NftCommandRunner

for name in ("client", "task"):
    run_ip_batch([f"link add {name} up type veth peer name {name}-peer", f"link set {name}-peer up"])
client, task = map(socket.if_nametoindex, ("client", "task"))
way = FastPathEntry(task, rewrite=NatRewrite("02:42:0a:00:01:03", "10.0.1.9", "10.0.1.3", 0, 0))
ways = {(client, "10.0.1.7", "10.0.1.2", 5000, 80): way}

macs = collections.defaultdict(lambda: "00:00:00:00:00:00")

def count():
    print(NftCommandRunner().run_commands("list map netdev shoal translated").count("packets"))
"""


def in_namespaces(script: str) -> list[str]:
    need_command("nft", "nftables")
    command = ["unshare", "--map-root-user", "--net", sys.executable, "-c", BEGIN + script]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def test_a_way_ends_with_its_interface_although_its_node_has_not_said_so_yet() -> None:
    script = """
rules = ForwardingRuleManager()
rules.replace_entries(macs, {}, ways)
count()
run_ip_batch(["link delete task"])
rules.replace_entries(macs, {}, ways)
count()
rules.replace_entries(macs, {}, {})
"""
    assert in_namespaces(script) == ["1", "0"]


def test_the_kernel_takes_every_rate_and_as_many_losses_as_a_node_can_have() -> None:
    script = f"""
losses = (Effect(0, 1e-15), *(Effect(number, 1.0) for number in range(1, {FAULTS_MAX})))
rules = ForwardingRuleManager()
lossy = FastPathEntry(task, (losses, losses), 1450)
rules.replace_entries(macs, {{}}, {{(client, "ff:ff:ff:ff:ff:ff"): lossy}})
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as packets:
    packets.sendto(bytes([255] * 6) + bytes(54), ("client-peer", 0))
for asked in ([0], [1, 2], [1]):
    print(*rules.losses.read_and_reset(asked), sep="\\n")
"""
    assert in_namespaces(script) == ["(0, 1, 0)", "(1, 1, 1)", "(2, 1, 0)", "(1, 0, 0)"]


def test_connections_share_the_rules_of_their_losses() -> None:
    """With rules for each, a fault took seconds to reach 1,000 connections, and its counts came late."""
    script = """
rules = ForwardingRuleManager()
for losses in ((), ((Effect(1, 0.1),),)):
    lossy = way._replace(sides=losses, mtu=1450)
    flows = [(client, "10.0.1.7", "10.0.1.2", port, 80) for port in range(5000, 5300)]
    rules.replace_entries(macs, {}, {flow: lossy._replace(replaced=flow) for flow in flows})
count()
print(NftCommandRunner().run_commands("list table netdev shoal").count("numgen"))
"""
    assert in_namespaces(script) == ["300", "1"]


def test_flows_that_nat_makes_alike_get_conntrack_zones_of_their_own() -> None:
    """In one zone, NAT would give the second flow another source port."""
    script = """
flows = [(client, source, "10.0.1.2", 5000, 80) for source in ("10.0.1.7", "10.0.1.8")]
ForwardingRuleManager().replace_entries(macs, {}, {flow: way._replace(replaced=flow[1:3]) for flow in flows})
print(NftCommandRunner().run_commands("list map ip shoal_services destinations").count("10.0.1.3"))
"""
    assert in_namespaces(script) == ["2"]


def test_the_kernel_remembers_the_flows_that_it_forwards_and_leaves_the_rest_to_the_switchboard() -> None:
    script = """
from shoal.node.edge.fast_path import recent_flows
from shoal.node.model.address import parse_ip
from shoal.node.wire.ip import ethertype
from shoal.node.wire.ipv4 import Packet

def send(mac, prefix, protocol, header):
    ends = parse_ip(prefix + "1"), parse_ip(prefix + "2")
    packet = Packet(*ends, protocol, bytes.fromhex(header).ljust(20)).emit()
    packets.sendto(bytes([2, 0, 0, 0, 0, mac]) + bytes(6) + ethertype(packet) + packet, ("client-peer", 0))

recent_flows.FLOWS_MAX = 2
rules = ForwardingRuleManager()
lossy = FastPathEntry(task, ((Effect(0, 1e-15),),), 1450)
rules.replace_entries(macs, {(client, "02:00:00:00:00:01"): task}, {(client, "02:00:00:00:00:02"): lossy})
packets = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
switchboard = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
switchboard.bind(("client", 0x800))
switchboard.settimeout(60)
send(1, "fd00::", 17, "0035 0036")
send(1, "fd00::", 1, "8000 0000 0008")
send(1, "10.0.0.", 1, "0800 0000 0007")
send(1, "10.0.0.", 132, "0001 0002")
send(1, "10.0.0.", 6, "0001 0002")
for mac, port in ((3, "0001"), (1, "0002"), (2, "0003"), (1, "0004")):  # no pair, direct, lossy, no room
    send(mac, "10.0.0.", 17, port + "0035")
print(*(switchboard.recv(99)[35] for _ in range(2)))
for *flow, idle_s in sorted(rules.recent_flows.read()):
    assert 0 <= idle_s < 60
    print(*flow)
"""
    assert in_namespaces(script) == [
        "1 4",
        "1 10.0.0.1 10.0.0.2 7 7",
        "1 fd00::1 fd00::2 8 8",
        "17 10.0.0.1 10.0.0.2 2 53",
        "17 10.0.0.1 10.0.0.2 3 53",
        "17 fd00::1 fd00::2 53 54",
        "132 10.0.0.1 10.0.0.2 0 0",
    ]


def test_receivers_with_the_same_address_get_their_own_packets_and_counts() -> None:
    script = """
from shoal.node.model.address import parse_ip
from shoal.node.wire.ipv4 import Packet

run_ip_batch(["link add twin up type veth peer name twin-peer", "link set twin-peer up"])
twin = socket.if_nametoindex("twin")
flows = [(client, "10.0.1.7", "10.0.1.2", port, 80) for port in (5000, 5001, 5002)]
rules = ForwardingRuleManager()
rules.replace_entries(macs, {}, {flow: way._replace(to=to) for flow, to in zip(flows, (task, twin, task))})
for port, receiver in (5000, "task-peer"), (5001, "twin-peer"):
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as packets:
        packets.bind((receiver, 0x800))
        packets.settimeout(60)
        segment = port.to_bytes(2) + bytes.fromhex("0050 00000001 00000001 5010 ffff 0000 0000")
        packet = Packet(parse_ip("10.0.1.7"), parse_ip("10.0.1.2"), 6, segment).emit()
        packets.sendto(bytes([2] * 6) + bytes(6) + bytes([8, 0]) + packet, ("client-peer", 0))
        frame = packets.recv(99)
        print(socket.inet_ntoa(frame[30:34]), int.from_bytes(frame[34:36]))
first, second = rules.idle_times.read(), rules.idle_times.read()
print(*sorted(flow.split()[-3] for flow in first if second[flow] > first[flow] == 0))
"""
    assert in_namespaces(script) == ["10.0.1.3 5000", "10.0.1.3 5001", "5000 5001"]
