"""When containers may exchange frames past the switchboard: nobody looks on, and nothing is broken."""

import asyncio
from collections.abc import Callable
from dataclasses import replace

from shoal.engines.simulator.loop import VirtualClock
from shoal.engines.simulator.world import World
from shoal.node.chaos.fast_path_allowlist import NONE, FastPathAllowlist
from shoal.node.chaos.fast_path_policy import FastPathPolicy
from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.kernel_effects import KernelCounts
from shoal.node.chaos.kinds import Plane
from shoal.node.datapath.drops import DropReason
from shoal.node.interfaces import Clock, Timer
from shoal.node.model.network import NetworkSpec
from tests.shoal.engines.simulator.play import play, start

NODES = ("node-1", "node-2", "node-3")


class BusyClock(VirtualClock):
    """The clock of a node that does nothing else for ``busy_s`` in all."""

    busy_s = 0.0

    def now(self) -> float:
        return super().now() + self.busy_s

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        return super().call_at(when - self.busy_s, callback)


async def swarm(world: World, clock: Clock | None = None) -> tuple[FastPathPolicy, list[str], str]:
    """A container on each of three nodes; returns node-1's view, all addresses, and the segment's name."""
    await world.running_agent("node-1").controller.create(
        NetworkSpec(name="app", driver="overlay", attachable=True)
    )
    for node in NODES:
        await start(world, node, f"on-{node}", "app")
    agent = world.running_agent("node-1")
    addresses = [world.running_agent(node).config.underlay_address for node in NODES]
    policy = FastPathPolicy(
        agent.switchboard,
        agent.faults,
        agent.container_faults,
        clock or agent.deps.clock,
        agent.address_book,
        addresses[0],
    )
    (vtep,) = (segment.vtep for segment in agent.switchboard.segments.values() if segment.name == "app")
    assert vtep is not None
    return policy, addresses, f"vni {vtep.vni}"


def test_a_fault_concerns_only_the_nodes_that_it_names_and_ends_by_itself() -> None:
    async def scenario(world: World) -> None:
        policy, (first, second, third), app = await swarm(world)
        heard: list[tuple[str, ...]] = []
        policy.listeners.append(lambda: heard.append(policy.current_allowlist().nodes[app]))
        faults, clock = world.running_agent("node-1").faults, world.running_agent("node-1").deps.clock
        scope = Scope(peers=("node-2",), planes=(Plane.DATA,))
        faults.inject_fault(FaultInjectionRequest(Partition(), scope, 5.0), clock.now())
        await world.clock.sleep(6.0)
        assert heard == [(first, third), (first, second, third)]
        control = faults.inject_fault(
            FaultInjectionRequest(Partition(), Scope(planes=(Plane.CONTROL,)), 5.0), clock.now()
        )
        assert policy.current_allowlist().nodes[app] == (first, second, third)
        faults.end_faults([control.id], clock.now())

    play(scenario, nodes=3)


def test_a_fault_that_ends_while_a_listener_waits_is_not_forgotten() -> None:
    async def scenario(world: World) -> None:
        clock = BusyClock(asyncio.get_running_loop())
        policy, addresses, app = await swarm(world, clock)
        heard: list[tuple[str, ...]] = []

        def wait_long() -> None:
            heard.append(policy.current_allowlist().nodes[app])
            clock.busy_s += 3.0

        policy.listeners.append(wait_long)
        scope = Scope(planes=(Plane.DATA,))
        world.running_agent("node-1").faults.inject_fault(
            FaultInjectionRequest(Partition(), scope, 1.0), clock.now()
        )
        await world.clock.sleep(5.0)
        assert heard == [(addresses[0],), tuple(addresses)]

    play(scenario, nodes=3)


def test_only_a_further_node_makes_a_permission_exceed_an_earlier_one() -> None:
    alone = FastPathAllowlist(nodes={"vni 4097": ("10.0.0.1",)})
    both = FastPathAllowlist(nodes={"vni 4097": ("10.0.0.1", "10.0.0.2")})
    assert both.allows_more_peers_than(alone)
    assert not alone.allows_more_peers_than(both)
    assert not both.allows_more_peers_than(both)


def test_whoever_looks_on_sees_all_frames_of_the_node() -> None:
    async def scenario(world: World) -> None:
        policy, _, _ = await swarm(world)
        heard: list[bool] = []
        policy.listeners.append(lambda: heard.append(policy.current_allowlist() == NONE))
        observers = world.running_agent("node-1").switchboard.observers
        stops = [observers.add(lambda *_: None) for _ in range(2)]
        for stop in stops:
            stop()
        assert heard == [True, False]

    play(scenario, nodes=3)


def test_a_fault_of_one_container_brings_its_frames_back_and_follows_its_name() -> None:
    async def scenario(world: World) -> None:
        policy, _, _ = await swarm(world)
        faults, clock = world.running_agent("node-1").faults, world.running_agent("node-1").deps.clock
        await start(world, "node-1", "other", "app")
        containers = world.running_agent("node-1").containers
        ids = {containers.find(name).id[:12]: name for name in ("on-node-1", "other")}
        heard: list[set[str]] = []
        policy.listeners.append(
            lambda: heard.append(
                {ids[port[:12]] for port in policy.current_allowlist().ports if port[:12] in ids}
            )
        )
        scope = Scope(planes=(Plane.CONTAINERS,), containers=("on-node-1", "later"))
        fault = faults.inject_fault(FaultInjectionRequest(Delay(0.1, 0.01), scope, 5.0), clock.now())
        await containers.rename("other", "later")
        faults.end_faults([fault.id], clock.now())
        assert heard == [{"other"}, set(), {"on-node-1", "other"}]

        def delayed() -> set[str]:
            return {ids[port[:12]] for port in policy.current_allowlist().impaired_ports}

        await containers.rename("later", "other")
        heard.clear()
        policy.listeners[:] = [lambda: heard.append(delayed())]
        faults.inject_fault(FaultInjectionRequest(Delay(0.1), scope, 5.0), clock.now())
        await containers.rename("other", "later")
        assert heard == [{"on-node-1"}, {"on-node-1", "other"}]

    play(scenario, nodes=3)


def test_containers_that_may_not_talk_to_each_other_are_left_to_the_switchboard() -> None:
    async def scenario(world: World) -> None:
        policy, _, _ = await swarm(world)
        agent = world.running_agent("node-1")
        options = {"com.docker.network.bridge.enable_icc": "false"}
        await agent.controller.create(NetworkSpec(name="apart", driver="bridge", options=options))
        await start(world, "node-1", "alone", "apart")
        (apart,) = (segment for segment in agent.switchboard.segments.values() if segment.name == "apart")
        isolated = {port.name for port in apart.bridge.ports.values() if port.isolated}
        assert isolated
        assert not isolated & set(policy.current_allowlist().ports)

    play(scenario, nodes=3)


def test_only_plain_faults_are_left_to_the_kernel_and_loss_only_if_nobody_records() -> None:
    async def scenario(world: World) -> None:
        policy, (first, second, third), app = await swarm(world)
        agent = world.running_agent("node-1")
        faults, now = agent.faults, agent.deps.clock.now()
        heard: list[FastPathAllowlist] = []
        policy.listeners.append(lambda: heard.append(policy.current_allowlist()))
        scope = Scope(("node-2",), Direction.OUTGOING, (Plane.DATA,), networks=("app",))
        loss = faults.inject_fault(FaultInjectionRequest(Loss(0.1), scope, 5.0), now)
        delay = faults.inject_fault(FaultInjectionRequest(Delay(0.1), scope, 5.0), now)
        plain = heard[-1].impaired
        ((mtu, (lost, delayed), incoming),) = plain.values()
        assert (heard[-1].nodes[app], list(plain), mtu, incoming) == (
            (first, third),
            [(app, second)],
            1450,
            (),
        )
        assert (lost.effect.loss, delayed.effect.delay_s) == (0.1, 0.1)
        faults.end_faults([delay.id], now)
        plain = heard[-1].impaired

        stop = agent.switchboard.observers.add(lambda *_: None, is_passive=True)
        assert not heard[-1].impaired
        stop()
        for kind, where in (
            (Loss(0.1, burst=2), scope),
            (Loss(0.1), replace(scope, ports=(4789,))),
            (Delay(0.1, 0.01), scope),
            (Delay(2), scope),
        ):
            assert heard[-1].impaired == plain
            other = faults.inject_fault(FaultInjectionRequest(kind, where, 5.0), now)
            assert not heard[-1].impaired
            faults.end_faults([other.id], now)

        lost.account.add(KernelCounts(100, 9, dropped=9))
        faults.end_faults([loss.id], now)
        lost.account.add(KernelCounts(10, 1, dropped=1))  # the kernel's last counts come after the end
        assert (faults.fault_counts(now)[0].matched, faults.fault_counts(now)[0].hits) == (110, 10)
        assert agent.counters.total_dropped(DropReason.UNDERLAY_FAULT) == 10

    play(scenario, nodes=3)
