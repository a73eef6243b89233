"""Runs the stress test of a swarm: users and faults at the same time, then a check of what is left.

networks --> users, nemesis, invariants all the time --> heal --> everybody reaches everybody?
                                                         --> remove all --> is anything left?
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import TrackedContainer
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.networks.bootstrap import INGRESS
from shoal.node.state import keys
from shoal.runs.checks.convergence import SwarmRecoveryCheck
from shoal.runs.checks.invariants.catalogue import create_invariants
from shoal.runs.checks.invariants.runner import InvariantRunner
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.system.machine import timeouts
from shoal.testbed.interface import Testbed
from shoal.testbed.snapshot import SwarmSnapshot
from tests.tools.nemesis.history import Absences, History
from tests.tools.nemesis.nemesis import Nemesis
from tests.tools.nemesis.users import PREFIX, User

RECOVERY_S = 30.0
"""The last fault can be the longest one, and a container that was restarted often waits long."""
CLEAN_S = 15.0
LOOK_S = 0.2
TASK = "com.docker.swarm.task.id"
"""The label of containers that belong to services."""


@dataclass(frozen=True, slots=True)
class StressPlan:
    """The number of users and nemeses, and how long they work."""

    lasts_s: float
    users: int = 6
    nemeses: int = 2
    promised_s: float = 20.0
    """The time in which a living node must answer. While its watch is stalled, for up to 15 s, each change
    waits for 4 s. A restart has several changes for each network."""


async def run_stress(
    testbed: Testbed, history: History, seed: int, plan: StressPlan, *watchers: Callable[[], Awaitable[None]]
) -> None:
    """Run the stress test, with ``watchers`` beside the users. All problems are recorded in the history."""
    before = await _keys(testbed)
    body = {"Driver": "overlay", "Attachable": True}
    for number in range(4):
        creation = api.networks.create({"Name": f"{PREFIX}{number}", **body})
        await api.send(testbed, testbed.node_names()[0], creation)
    testbed.start_scenario_clock()
    inspector = InvariantRunner(
        create_invariants(), lambda broken: history.find(f"{broken.subject}: {broken.text}"), testbed.now
    )
    testbed.register_observer(inspector, closely=testbed.world == "simulated")
    looking = asyncio.create_task(inspector.check_snapshots_periodically(testbed))
    try:
        absences = Absences(testbed.now)
        users = [
            User(f"user-{n}", testbed, history, absences, seed, plan.promised_s) for n in range(plan.users)
        ]
        nemeses = [Nemesis(f"nemesis-{n}", testbed, history, absences, seed) for n in range(plan.nemeses)]
        working = [each.work(plan.lasts_s) for each in (*users, *nemeses)]
        await asyncio.gather(*working, *(watch() for watch in watchers))
        await testbed.end_faults()
        history.add("peace", "everything is healed")
        await _reach(testbed, history)
        await _remove_all(testbed, history, before)
    finally:
        looking.cancel()
        await asyncio.wait([looking])


async def _keys(testbed: Testbed) -> set[str]:
    """Return the keys in the swarm's store, without those that stay and those of the ingress network."""
    seen = await testbed.take_swarm_snapshot()
    lasting = [
        keys.MEMBERS,
        keys.SERVICES_GUARD,
        *(network.id for network in seen.networks if network.name == INGRESS),
    ]
    return {key for key in seen.keys or () if not any(part in key for part in lasting)}


async def _reach(testbed: Testbed, history: History) -> None:
    """Check that the swarm recovers, and that containers in the same network reach each other."""
    owner = DockerClient(testbed)
    for node, name, runs in await _containers(testbed):
        owner.containers[name] = TrackedContainer(node, ScenarioContainer(on=node), [PREFIX], expected=runs)
    times = await SwarmRecoveryCheck(testbed, owner).wait_for_recovery(RECOVERY_S)
    if times.everything is None:
        history.find(f"the swarm has not recovered {RECOVERY_S:g} s after the last fault: {times.reason}")
    history.add("peace", f"{len(owner.containers)} containers are left")


async def _containers(testbed: Testbed) -> list[tuple[str, str, bool]]:
    """Return all containers but those of services: node, name, and whether it runs in a network."""
    found = []
    for node in testbed.node_names():
        for each in await api.send(testbed, node, api.containers.ps(ended=True)):
            if TASK in each.labels:
                continue
            runs = each.state == "running" and bool(each.network_settings.networks)
            found.append((node, each.name, runs))
    return found


async def _remove_all(testbed: Testbed, history: History, before: set[str]) -> None:
    """Remove everything that users created, and check that nothing is left."""
    manager = testbed.node_names()[0]
    for service in await api.send(testbed, manager, api.services.ls()):
        await api.try_send(testbed, manager, api.services.remove(service.id))
    for node, name, _ in await _containers(testbed):
        try:
            await api.send(testbed, node, api.containers.remove(name, force=True))
        except EngineApiError as error:
            history.find(f"{name} on {node} cannot be removed: {error}")
    deadline = timeouts.Deadline(CLEAN_S)
    while problem := await _left(testbed, before):
        if deadline.is_over():
            return history.find(f"{problem}, {CLEAN_S:g} s after all containers were removed")
        await testbed.sleep_until(testbed.now() + LOOK_S)
    return None


async def _left(testbed: Testbed, before: set[str]) -> str:
    """Remove the networks, and describe what is left; "" if it is nothing."""
    seen = await testbed.take_swarm_snapshot()
    for network in seen.networks:
        if network.name.startswith(PREFIX):
            try:
                await api.send(testbed, testbed.node_names()[0], api.networks.remove(network.id))
            except EngineApiError as error:
                return f"network {network.name} cannot be removed: {error}"
    left = await _keys(testbed) - before
    return f"{len(left)} keys are left in the store, such as {min(left)}" if left else _ports(seen)


def _ports(seen: SwarmSnapshot) -> str:
    """Describe a published port that is still taken; "" if there is none."""
    return next(
        (f"{node.name} still has port {node.ports[0][1]}" for node in seen.nodes.values() if node.ports), ""
    )
