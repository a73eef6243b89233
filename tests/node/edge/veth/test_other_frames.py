"""Tagged frames and all EtherTypes reach the switchboard as on a wire, with or without nftables."""

import asyncio
import json
import struct
import sys

import pytest
from scapy.layers.inet import IP, TCP, UDP
from scapy.layers.l2 import Ether

from shoal.node.keeper.diversion import SWEEP_EVERY
from shoal.node.wire import vlan
from shoal.node.wire.checksum import checksum
from shoal.node.wire.super_frame import pseudo_header
from tests.e2e.frame_probe import MARK
from tests.node.edge.fast_path.test_rules import in_namespaces
from tests.node.edge.veth.test_wire import MTU, Pair, output, rebuilt
from tests.support.veth import ROOT, Containers
from tests.support.waiting import until

ADDRESSES = bytes.fromhex("02420a000103 02420a000102")
TAGS = "8100a064", "81000000", "88a80007", "88a8000781000064", "8100000781000064"
SEND = """
import socket, sys
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
    raw.setsockopt(263, 15, 1)  # PACKET_VNET_HDR
    raw.bind(("eth0", 0))
    for frame in sys.argv[1:]:
        raw.send(bytes.fromhex(frame))
"""
RECEIVE = f"""
import json, sys
sys.path.append("{ROOT}/tests/e2e")
from frame_probe import listen, receive
listen(mac := "02:42:0a:00:01:03")
print(flush=True)
frames = []
while len(frames) < int(sys.argv[1]) and (more := receive(mac, 60)):
    frames += more
print(json.dumps(frames))
"""


@pytest.fixture(params=["diverted", "tapped"])
async def pair(namespaces, request):
    with Containers(can_divert=request.param == "diverted") as containers:
        made = Pair(containers, MTU)
        made.is_diverted = request.param == "diverted"
        yield made
        made.wires.close()


def offloaded(tags, transport, payload, segment_bytes=0):
    """Return a virtio header and a frame whose checksum, and perhaps segmentation, is left to the device."""
    packet = bytearray(bytes(IP(src="10.100.0.1", dst="10.100.0.2") / transport / payload))
    place = 16 if packet[9] == 6 else 6
    begun = checksum(pseudo_header(bytes(packet[:20]), packet[9], len(packet) - 20)) ^ 0xFFFF
    packet[20 + place : 22 + place] = begun.to_bytes(2)
    start = 34 + len(tags)
    header = struct.pack("=BBHHHH", 1, int(segment_bytes > 0), start + 20, segment_bytes, start, place)
    return (header + ADDRESSES + tags + b"\x08\x00" + packet).hex()


@pytest.mark.long
async def test_offloads_are_finished_behind_all_tags_and_full_frames_arrive(pair):
    segment = MARK.ljust(MTU - 40, b".")
    sent = []
    for tags in map(bytes.fromhex, TAGS):
        sent += (
            offloaded(tags, UDP(sport=7, dport=9), MARK * 2),
            offloaded(tags, TCP(), segment * 3, len(segment)),
        )
    # Without nftables, a packet socket can exceed the MTU only by one tag of 802.1Q.
    refused = 0 if pair.is_diverted else 9
    receiver = pair.two.start(sys.executable, "-c", RECEIVE, str(4 * len(TAGS) - refused))
    await asyncio.to_thread(receiver.stdout.readline)
    assert await output(pair.one, sys.executable, "-c", SEND, *sent) == ""
    arrived = json.loads((await asyncio.to_thread(receiver.communicate))[0])
    await until(lambda: len(pair.whole) >= 4 * len(TAGS))
    assert [vlan.split(frame)[0].hex() for frame in pair.whole] == [tags for tags in TAGS for _ in range(4)]
    untagged = [vlan.without_tags(frame) for frame in pair.whole]
    assert [bytes(Ether(frame)[IP].payload.payload) for frame in untagged] == [
        MARK * 2,
        *[segment] * 3,
    ] * len(TAGS)
    assert untagged == list(map(rebuilt, untagged))
    assert pair.drops.total() == refused
    assert set(arrived) <= {frame.hex() for frame in pair.whole}
    assert len(arrived) == len(pair.whole) - refused


async def test_each_frame_is_read_once(pair):
    kinds = "0800", "0806", "86dd", "88b5", "0040", "810000640800", "810000000806", "88a8006486dd"
    frames = [ADDRESSES + bytes.fromhex(kind) + bytes(64) for kind in kinds]
    await output(pair.one, sys.executable, "-c", SEND, *((bytes(10) + frame).hex() for frame in frames))
    await until(lambda: len(pair.whole) >= len(frames))
    assert (sorted(pair.whole), pair.drops) == (sorted(frames), {})


@pytest.mark.slow
@pytest.mark.usefixtures("namespaces")
def test_the_rules_of_gone_interfaces_are_removed():
    script = f"""
from shoal.node.keeper.diversion import FrameDiversion
diversion = FrameDiversion(NftCommandRunner())
diversion.add("client", client)
diversion.add("task", task)
run_ip_batch(["link delete task", "link add last index {SWEEP_EVERY} type veth peer name last-peer"])
diversion.add("last", {SWEEP_EVERY})
rules = NftCommandRunner().run_commands("list table netdev shoal_frames")
print(rules.count("chain p"), rules.count(" : 0x") + rules.count(' : "'), "task" in rules)
"""
    assert in_namespaces(script) == ["2 2 False"]
