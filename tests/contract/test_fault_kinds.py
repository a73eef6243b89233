"""Every kind of fault is complete, and does what its class declares. A new kind needs no line here."""

import itertools
import random
from dataclasses import dataclass

import pytest

from shoal.node.chaos.connections import PacketConntrackState
from shoal.node.chaos.effects import CombinedFaultEffect
from shoal.node.chaos.faults import Direction, Fault, FaultInjectionRequest, Scope, TrafficAttributes
from shoal.node.chaos.impairments.calls import CallFault
from shoal.node.chaos.impairments.catalog import KINDS
from shoal.node.chaos.impairments.link import Bandwidth, Delay
from shoal.node.chaos.impairments.packet_fault import Harm, PacketFault, Stage
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.kinds import Flows, Kind, Mode, Plane, default_planes
from shoal.node.chaos.table import ActiveFault
from shoal.node.edge.grpc import messages
from shoal.node.wire.super_frame import cut
from tests.support.choice import one_in
from tests.support.fault_examples import EXAMPLE_KINDS
from tests.support.fault_tables import table_with, treat
from tests.support.super_frames import whole

PACKET_FAULTS = [kind for kind in EXAMPLE_KINDS if isinstance(kind, PacketFault)] + [Partition(Mode.REJECT)]
SOME_FLOWS = [flows for flows in Flows if flows is not Flows.ALL]
SUPER_FRAMES = [whole(segments * 1448, mss=1448) for segments in (40, 3, 17, 2, 41)] * 10


class SameChances(random.Random):
    """Draws no number for the bit to flip, so that the order of draws does not change who is hit."""

    def randrange(self, *_) -> int:
        return 0


def harm_of(effect: CombinedFaultEffect) -> set[Harm]:
    done = {
        Harm.DROPS: effect.mode is not None,
        Harm.DAMAGES: effect.flipped_bit is not None,
        Harm.COPIES: effect.copies > 1,
        Harm.DELAYS: effect.delay_s > 0,
    }
    return {harm for harm in Harm if done[harm]}


def harm_to_each_segment(kind: Kind, frames: list[bytes]) -> list[set[Harm]]:
    table = table_with(kind, rng=SameChances(1))
    return [harm_of(effect) for frame in frames for part, effect in treat(table, frame) for _ in cut(part)]


def test_every_kind_has_a_step_and_is_in_the_catalog() -> None:
    assert {type(kind).__name__ for kind in EXAMPLE_KINDS} == set(KINDS)


@pytest.mark.parametrize("kind", EXAMPLE_KINDS, ids=repr)
def test_it_reaches_a_live_host_and_is_listed(kind: Kind) -> None:
    request = FaultInjectionRequest(kind, Scope(planes=default_planes(kind)), 1.0)
    assert messages.injection(messages.fault_injection_to_protobuf(request)) == request
    listed = ActiveFault(Fault("a", kind, request.scope, 0.0, 1.0), 1.0, 0)
    assert messages.parse_active_fault(messages.active_fault_to_protobuf(listed)) == listed


@pytest.mark.parametrize("kind", one_in(4, PACKET_FAULTS), ids=repr)
def test_bulk_tcp_fares_the_same_in_super_frames_and_in_single_segments(kind: PacketFault) -> None:
    segments = [segment for frame in SUPER_FRAMES for segment in frame.split_into_frames()]
    assert harm_to_each_segment(kind, SUPER_FRAMES) == harm_to_each_segment(kind, segments)


@pytest.mark.parametrize("kind", PACKET_FAULTS, ids=repr)
def test_it_does_the_harm_that_it_declares(kind: PacketFault) -> None:
    assert set().union(*harm_to_each_segment(kind, SUPER_FRAMES)) == set(kind.harm)


@pytest.mark.parametrize("kind", PACKET_FAULTS, ids=repr)
def test_it_says_if_it_stops_all_traffic(kind: PacketFault) -> None:
    harms = harm_to_each_segment(kind, [bytes(30)] * 100)
    assert kind.stops_all_traffic(0.0, 1.0) == all(Harm.DROPS in harm for harm in harms)


@pytest.mark.parametrize("kind", PACKET_FAULTS, ids=repr)
def test_it_says_if_it_rejects(kind: PacketFault) -> None:
    table = table_with(kind)
    modes = {effect.mode for frame in SUPER_FRAMES for _, effect in treat(table, frame)}
    assert kind.rejects == (Mode.REJECT in modes)


@pytest.mark.parametrize(
    "kind", [*PACKET_FAULTS, *(Partition(flows=flows) for flows in SOME_FLOWS)], ids=repr
)
def test_it_says_if_it_tells_connections_apart(kind: PacketFault) -> None:
    def effects_on(tracked: PacketConntrackState) -> tuple[CombinedFaultEffect, ...]:
        table = table_with(kind, rng=SameChances(1))
        traffic = TrafficAttributes(Plane.DATA, Direction.OUTGOING, "b", 1500, tracked=tracked)
        return tuple(table.apply_to_traffic(traffic, 1.0) for _ in range(100))

    states = itertools.product((0, 99), (False, True), (False, True))
    first, *others = (effects_on(PacketConntrackState(*state)) for state in states)
    assert kind.needs_connection_tracking == any(effects != first for effects in others)


@pytest.mark.parametrize("kind", [*EXAMPLE_KINDS, Partition(period_s=2.0)], ids=repr)
def test_it_announces_when_it_switches_on_or_off(kind: Kind) -> None:
    for before, now in itertools.pairwise(tenths / 10 for tenths in range(6000)):
        if kind.stops_all_traffic(0.0, before) != kind.stops_all_traffic(0.0, now):
            assert before < kind.next_change_time(0.0, before) <= now


@pytest.mark.parametrize("kind", PACKET_FAULTS, ids=repr)
def test_a_fault_that_only_drops_comes_before_the_others(kind: PacketFault) -> None:
    assert (kind.stage <= Stage.LOSS) == (kind.harm is Harm.DROPS)


@pytest.mark.parametrize("kind", [kind for kind in PACKET_FAULTS if kind.kernel_effect], ids=repr)
def test_the_kernel_stands_in_only_for_what_it_does_itself(kind: PacketFault) -> None:
    loss, bits_per_s, queue_bytes, delay_s = kind.kernel_effect
    if loss:
        in_kernel = Loss(loss)
    elif bits_per_s:
        in_kernel = Bandwidth(bits_per_s, queue_bytes)
    else:
        in_kernel = Delay(delay_s)
    assert harm_to_each_segment(kind, SUPER_FRAMES) == harm_to_each_segment(in_kernel, SUPER_FRAMES)


def test_some_part_of_a_node_applies_each_kind() -> None:
    others = {name for name, kind in KINDS.items() if not issubclass(kind, PacketFault | CallFault)}
    assert others == {"StalledWatch", "ClockSkew", "LinkDown"}, (
        "a wrapper in node/chaos must look up a kind of this sort"
    )


def test_a_fault_does_not_count_the_segments_that_another_has_lost() -> None:
    @dataclass(frozen=True)
    class RegularLoss(Loss):
        def selects(self, packet) -> bool:
            packet.link_state += 1
            return packet.link_state % round(1 / self.rate) == 0

    table = table_with(RegularLoss(1 / 2), RegularLoss(1 / 10))
    treat(table, whole(40_000))
    assert [counts.hits for counts in table.fault_counts(1.0)] == [20, 2]
