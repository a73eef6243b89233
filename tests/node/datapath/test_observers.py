"""Those who look on at a switchboard: several at once, and what they hear of drops elsewhere."""

from shoal.node.datapath.counters import Counters
from shoal.node.datapath.drops import DropReason
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.node.datapath.segment import Port, Segment
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.datapath.vtep import Vtep
from shoal.node.interfaces import Channel

ONE, TWO, FAR = b"\x02\x42\x0a\0\1\2", b"\x02\x42\x0a\0\1\3", b"\x02\x42\x0a\0\1\4"


class Node:
    """Two ports and a peer. What comes to the second port, and what goes to the peer, is dropped there."""

    def __init__(self) -> None:
        self.counters = Counters()
        self.board = Switchboard(self._send, self.counters)
        segment = Segment("app", "app", Vtep(4097))
        assert segment.vtep is not None
        segment.vtep.static[FAR] = "127.0.0.3"
        self.board.add_segment(segment)
        self.port = Port("one/eth0", ONE, lambda *_: None)
        self.board.plug(segment, self.port)
        self.board.plug(
            segment, Port("two/eth0", TWO, lambda *_: self.counters.record_drop(DropReason.NO_LISTENER))
        )

    def _send(self, *_: object) -> bool:
        self.counters.record_drop(DropReason.UNDERLAY_FAULT)
        return True

    def transmit(self, destination: bytes) -> None:
        self.board.transmit(self.port, destination + ONE + b"\x08\0hello", 1.0)


def told(hops: list[ObservedFrameHop]) -> list[tuple[str, str, DropReason | None, bool]]:
    return [
        (
            hop.forwarding_stage,
            hop.bridge_port_name or hop.peer_underlay_address,
            hop.drop_reason,
            hop.point.is_outgoing,
        )
        for hop in hops
    ]


def test_several_hear_the_same_until_each_has_enough() -> None:
    node, first_hops, second_hops = Node(), list[ObservedFrameHop](), list[ObservedFrameHop]()
    end_one = node.board.observers.add(lambda *moved: first_hops.append(ObservedFrameHop(*moved)))
    end_two = node.board.observers.add(lambda *moved: second_hops.append(ObservedFrameHop(*moved)))
    node.transmit(TWO)
    assert told(first_hops) == told(second_hops) != []
    end_one()
    node.transmit(TWO)
    assert len(second_hops) == 2 * len(first_hops)
    end_two()
    assert node.board.observers.emit is None


def test_a_stack_that_drops_what_it_was_given_is_heard_with_the_frame() -> None:
    node, hops = Node(), list[ObservedFrameHop]()
    node.board.observers.add(lambda *moved: hops.append(ObservedFrameHop(*moved)))
    node.transmit(TWO)
    assert told(hops) == [
        ("transmit", "one/eth0", None, True),
        ("deliver", "two/eth0", None, False),
        ("drop", "two/eth0", DropReason.NO_LISTENER, False),
    ]
    assert hops[2].frame == hops[0].frame
    node.counters.record_drop(
        DropReason.NO_ROUTE
    )  # nobody has a frame in hand: a program's packet that was never one
    assert len(hops) == 3


def test_what_a_fault_swallows_is_heard_in_the_tunnel_on_both_sides() -> None:
    node, hops = Node(), list[ObservedFrameHop]()
    node.board.observers.add(lambda *moved: hops.append(ObservedFrameHop(*moved)))
    node.transmit(FAR)
    assert told(hops)[1:] == [
        ("encapsulate", "127.0.0.3", None, True),
        ("drop", "127.0.0.3", DropReason.UNDERLAY_FAULT, True),
    ]
    node.board.observers.report_incoming_fault_drop(
        Channel.DATA, "app", "127.0.0.4", bytes(8) + hops[0].frame, 2.0
    )
    assert told(hops)[3:] == [("drop", "127.0.0.4", DropReason.UNDERLAY_FAULT, False)]
    assert hops[3].frame == hops[0].frame
