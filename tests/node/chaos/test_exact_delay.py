"""A delay includes the time that nodes need for a frame."""

import random
from types import SimpleNamespace

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.table import FaultTable
from shoal.node.chaos.underlay import FaultyUnderlay
from shoal.node.interfaces import Channel
from tests.node.chaos.test_wrappers import Names
from tests.shoal.engines.simulator.play import play, settle


@pytest.mark.parametrize(
    ("delay_s", "age_s", "leaves_s", "due_s"),
    [
        (0.05, 0.0, 0.05, 0.05),
        (0.05, 0.01, 0.04, 0.04),
        (0.001, 0.0002, 0.0008, 0.0008),
        (0.001, 0.01, 0, -0.009),
    ],
)
def test_a_delay_counts_from_the_container(delay_s, age_s, leaves_s, due_s) -> None:
    async def scenario(world: World) -> None:
        begun, sent = world.clock.now(), []

        def send_at(_channel, _destination, _flow_hash, _datagram, due: float) -> bool:
            sent.extend((world.clock.now() - begun, due - begun))
            return True

        table = FaultTable(random.Random(1))
        table.frame_sent_at = lambda now: now - age_s
        table.inject_fault(FaultInjectionRequest(Delay(delay_s), Scope(), 10.0), begun)
        inner = SimpleNamespace(send_at=send_at)
        underlay = FaultyUnderlay(inner, table, world.clock, Names(), pytest.fail, pytest.fail)
        assert underlay.send(Channel.DATA, "127.0.0.3", 0, b"datagram")
        await settle(world)
        assert sent == pytest.approx([leaves_s, due_s], abs=1e-5)

    play(scenario, nodes=1, swarm=False)
