"""A trace blames a fault only for what has happened to its own packets."""

from unittest.mock import Mock

from shoal.cli.packet_trace import ClusterCapture, PacketHopCollector, path_of_probe
from shoal.cli.trace_text import format_path
from shoal.cluster.capture.probe import Probe
from shoal.node.chaos.faults import Fault, Scope
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.table import ActiveFault
from shoal.node.wire import ethernet, tcp
from tests.support.hops import CLIENT, SERVER, seen, segment

WHO_HAS = (
    b"\xff" * 6 + bytes(6) + ethernet.ARP + b"\0\1\x08\0\6\4\0\1" + bytes(6) + CLIENT + bytes(6) + SERVER
)
FAULTS = (
    ("node-1", Fault("cable", Partition(), Scope(planes=(Plane.CABLE,)), 0, 9)),
    ("node-1", Fault("data", Partition(), Scope(planes=(Plane.DATA,)), 0, 9)),
    ("node-1", Fault("slow", Delay(2.0), Scope(), 0, 9)),
    ("node-1", Fault("port", Partition(), Scope(planes=(Plane.CONTAINERS,)), 0, 9)),
    ("node-3", Fault("far", Partition(), Scope(), 0, 9)),
)


def losses(frame: bytes, *places: str, cut_off=()) -> list[str]:
    """The lines about the loss of a frame, while all FAULTS hit some packets."""
    steps = PacketHopCollector()
    steps.hops = steps.paths.add("node-1", seen(frame, "transmit probe eth0", *places))
    faults = tuple((node, ActiveFault(fault, 9, 1)) for node, fault in FAULTS)
    capture = ClusterCapture(Mock(is_remote=False, nodes=[]), steps, faults, (), cut_off=cut_off)
    probe = Probe("node-1", "probe", SERVER, SERVER, 80)
    path = path_of_probe(capture, Mock(container="probe", route=""), probe, 1, "")
    return [line for line in format_path(path) if "LOST" in line]


def test_faults_on_other_traffic_do_not_hide_unanswered_arp():
    (line,) = losses(WHO_HAS, "deliver web eth0")
    assert line.endswith("ARP for 10.0.1.3: no host or container there has this address")


def test_unanswered_arp_names_the_hosts_that_are_cut_off():
    (line,) = losses(WHO_HAS, "deliver web eth0", cut_off=("node-3",))
    assert "A partition cuts off node-3" in line


def test_only_the_fault_at_the_drop_is_blamed():
    (line,) = losses(segment(tcp.SYN), "encapsulate lan", "underlay_fault lan")
    assert line.startswith("LOST to fault cable on node-1")


def test_a_dropped_copy_of_an_arp_request_leaves_the_cause_open():
    fault, arp = losses(WHO_HAS, "deliver web eth0", "container_fault db eth0")
    assert fault.startswith("MAYBE LOST to fault port")
    assert arp.endswith("answers ARP for 10.0.1.3")


def test_a_delay_is_suspected_of_a_packet_that_has_not_arrived():
    assert losses(WHO_HAS, "encapsulate lan")[0].startswith("MAYBE LOST to fault slow")
