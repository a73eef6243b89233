"""Invariants that watch frames: what crosses between networks, and what comes past a partition."""

from dataclasses import replace

import pytest

from shoal.node.datapath.hop import ObservationPoint, ObservedFrameHop
from shoal.node.wire import ethernet
from shoal.runs.checks.invariants import isolation
from shoal.runs.checks.invariants.isolation import NetworkIsolationInvariant
from shoal.runs.checks.invariants.partitions import PartitionBlocksFramesInvariant
from shoal.testbed.snapshot import FaultSnapshot, NetworkSnapshot, SwarmSnapshot
from tests.shoal.runs.checks.invariants.snapshots import UNDERLAY, WEB, moment

BLUE = NetworkSnapshot(id="b1", name="blue", driver="bridge", scope="node-1", subnets=("172.18.0.0/16",))
RED = NetworkSnapshot(id="b2", name="red", driver="bridge", scope="node-1", subnets=("172.19.0.0/16",))
CUT = FaultSnapshot("node-1", "f1", "Partition", peers=("node-2",), planes=("data", "cable"))


def frame(source: str, number: int = 0) -> bytes:
    """An IPv4 frame from an address, as far as invariants read it."""
    packet = bytes(12) + bytes(int(part) for part in source.split(".")) + bytes(4) + bytes([number])
    return ethernet.emit(b"\x02" * 6, b"\x04" * 6, ethernet.TYPE_IPV4, packet)


def hop(
    stage: str, segment: str, content: bytes, port: str = "1a2b/eth0", peer: str = ""
) -> ObservedFrameHop:
    return ObservedFrameHop(1.0, ObservationPoint(stage, segment, port, peer), content)


def watching(*networks: NetworkSnapshot) -> NetworkIsolationInvariant:
    invariant = NetworkIsolationInvariant()
    assert not list(invariant.find_violations(moment(networks=networks)))
    return invariant


def test_a_frame_belongs_where_it_was_sent() -> None:
    invariant = watching(WEB)
    content = frame("10.0.1.2")
    assert not invariant.check_frame_hop("node-1", hop("transmit", "web", content))
    assert not invariant.check_frame_hop("node-1", hop("deliver", "web", content))
    (violation,) = invariant.check_frame_hop("node-1", hop("deliver", "app", content))
    assert violation.sentence == "a frame sent in web on node-1 was delivered to 1a2b/eth0 in app on node-1"
    assert not invariant.check_frame_hop("node-1", hop("deliver", "app", content)), "told once"


def test_a_frame_whose_origin_is_forgotten_does_not_count_as_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(isolation, "FRAMES_MAX", 2)
    invariant = watching(WEB)
    for number in range(6):
        invariant.check_frame_hop("node-1", hop("transmit", "web", frame("10.0.1.2", number)))
    assert invariant.check_frame_hop("node-1", hop("deliver", "app", frame("10.0.1.2", 3)))
    assert not list(invariant.undecided_reasons())
    assert not invariant.check_frame_hop("node-1", hop("deliver", "app", frame("10.0.1.2", 0)))
    assert list(invariant.undecided_reasons())


def test_a_tunnel_leads_to_the_same_network_of_other_nodes_only() -> None:
    invariant = watching(WEB)
    content = frame("10.0.1.2")
    invariant.check_frame_hop("node-1", hop("transmit", "web", content))
    assert invariant.check_frame_hop("node-2", hop("deliver", "web", content)), "it never entered a tunnel"
    other = frame("10.0.1.2", 1)
    invariant.check_frame_hop("node-1", hop("transmit", "web", other))
    invariant.check_frame_hop("node-1", hop("encapsulate", "web", other, peer=UNDERLAY["node-2"]))
    assert not invariant.check_frame_hop("node-2", hop("deliver", "web", other))
    assert invariant.check_frame_hop("node-2", hop("deliver", "app", other))


def test_what_nobody_here_has_sent_comes_from_outside() -> None:
    assert not watching(WEB).check_frame_hop("node-1", hop("deliver", "web", frame("10.0.1.77")))


def test_the_bridges_of_a_host_are_apart() -> None:
    invariant = watching(BLUE, RED)
    (violation,) = invariant.check_frame_hop("node-1", hop("deliver", "blue", frame("172.19.0.2")))
    assert violation.sentence == (
        "a frame from 172.19.0.2 (network red) was delivered to 1a2b/eth0 on node-1 in blue"
    )
    assert not invariant.check_frame_hop("node-1", hop("deliver", "blue", frame("172.18.0.9")))
    assert not invariant.check_frame_hop("node-1", hop("deliver", "blue", frame("192.168.65.4")))
    assert not invariant.check_frame_hop(
        "node-1", hop("deliver", "red", frame("172.18.0.2"), port="node-1/br-1")
    ), "the host"


@pytest.mark.parametrize("network", [WEB, replace(BLUE, name="web")])
def test_nothing_comes_into_an_internal_network(network: NetworkSnapshot) -> None:
    invariant = watching(replace(network, internal=True))
    inside = network.subnets[0].replace("0.0/16", "0.7").replace("0/24", "7").partition("/")[0]
    assert not invariant.check_frame_hop("node-1", hop("deliver", "web", frame(inside)))
    (violation,) = invariant.check_frame_hop("node-1", hop("deliver", "web", frame("192.168.65.4")))
    assert violation.sentence == (
        "a frame from 192.168.65.4 was delivered to 1a2b/eth0 on node-1 in web, which is an internal network"
    )


def arrived(
    fault: FaultSnapshot, segment: str = "web", peer: str = "node-2", *, healed: bool = False
) -> list[str]:
    """What is told of one frame that arrives on node-1 while a fault is in force."""
    invariant = PartitionBlocksFramesInvariant()
    faulty: SwarmSnapshot = moment(faults=(fault,))
    assert not list(invariant.find_violations(faulty))
    assert not invariant.check_frame_hop(
        "node-1", hop("receive", segment, frame("10.0.1.3"), "", UNDERLAY[peer])
    )
    return [v.sentence for v in invariant.find_violations(moment(1.0) if healed else replace(faulty, at=1.0))]


def test_no_frame_comes_past_a_partition() -> None:
    told = ["a frame of web arrived on node-1 from node-2 in spite of partition f1"]
    assert arrived(CUT) == told
    assert arrived(replace(CUT, peers=())) == told
    assert arrived(replace(CUT, networks=("web",))) == told
    assert arrived(CUT, "lan") == ["a frame of lan arrived on node-1 from node-2 in spite of partition f1"]


def test_a_partition_cuts_what_it_is_told_to() -> None:
    assert arrived(replace(CUT, peers=("node-3",))) == []
    assert arrived(replace(CUT, planes=("control",))) == []
    assert arrived(replace(CUT, networks=("app",))) == []
    assert arrived(replace(CUT, incoming=False)) == []
    assert arrived(replace(CUT, whole=False)) == []
    assert arrived(replace(CUT, kind="Loss")) == []
    assert arrived(CUT, healed=True) == [], "it may have been healed before the frame came"
