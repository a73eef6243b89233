"""A closed port counts the segments of a super-frame, as `shoal drops` does."""

from shoal.engines.simulator.world import World
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from shoal.node.datapath.drops import DropReason
from shoal.node.drivers.firewall import Firewall
from shoal.node.drivers.machine import LAN_INTERFACE
from shoal.node.wire.super_frame import SuperFrame
from tests.shoal.engines.simulator.play import play
from tests.support.super_frames import whole


def test_hits_and_drops_agree(monkeypatch) -> None:
    async def scenario(world: World) -> None:
        monkeypatch.setattr(Firewall, "is_published", lambda *_: True)
        agent = world.running_agent("node-1")
        stack, now = agent.host.stack, agent.clock.now()
        lan = stack.interfaces[LAN_INTERFACE]
        agent.faults.inject_fault(FaultInjectionRequest(Partition(), Scope(planes=(Plane.PORTS,)), 60), now)
        frame: SuperFrame = whole(src="192.168.65.77", dst=agent.config.lan_address.partition("/")[0])
        stack.receive_frame(LAN_INTERFACE, frame.with_data(lan.mac + frame[6:]), now)
        assert (
            agent.faults.list_active_faults(now)[0].hits
            == agent.counters.total_dropped(DropReason.PORT_CLOSED)
            == 10
        )

    play(scenario)
