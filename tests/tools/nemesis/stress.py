"""Runs the stress test of a swarm: users and faults at the same time, then a check of what is left.

networks --> users, nemesis, invariants all the time --> heal --> everybody reaches everybody?
                                                         --> remove all --> is anything left?
"""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass

from shoal.node.networks.bootstrap import INGRESS
from shoal.node.state import keys
from shoal.scenario.checker_runner import CheckerRunner
from shoal.scenario.commands import PlacedContainer
from shoal.scenario.containers import ScenarioContainer
from shoal.scenario.invariants.catalogue import checkers
from shoal.scenario.invariants.snapshot import SwarmSnapshot
from shoal.scenario.recovery import Recovery
from shoal.scenario.testbed import Stage
from shoal.scenario.user import User as Owner
from shoal.scenario.user import complaint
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
    promised_s: float = 12.0
    """The time in which a living node must answer. Some requests are several changes of up to 4 s each."""


async def run_stress(stage: Stage, history: History, seed: int, plan: StressPlan) -> None:
    """Run the stress test. All problems are recorded in the history."""
    before = await _keys(stage)
    body = {"Driver": "overlay", "Attachable": True}
    for number in range(4):
        made = await stage.request(
            stage.nodes()[0], "POST", "/networks/create", {"Name": f"{PREFIX}{number}", **body}
        )
        assert made.code == 201, made.text
    stage.begin()
    inspector = CheckerRunner(
        checkers(), lambda broken: history.find(f"{broken.checker}: {broken.text}"), stage.now
    )
    stage.watch(inspector, closely=stage.world == "simulated")
    looking = asyncio.create_task(inspector.run_regularly(stage))
    try:
        absences = Absences(stage.now)
        users = [
            User(f"user-{n}", stage, history, absences, seed, plan.promised_s) for n in range(plan.users)
        ]
        nemeses = [Nemesis(f"nemesis-{n}", stage, history, absences, seed) for n in range(plan.nemeses)]
        await asyncio.gather(*(each.work(plan.lasts_s) for each in (*users, *nemeses)))
        await stage.heal()
        history.add("peace", "everything is healed")
        await _reach(stage, history)
        await _remove_all(stage, history, before)
    finally:
        looking.cancel()
        await asyncio.wait([looking])


async def _keys(stage: Stage) -> set[str]:
    """Return the keys in the swarm's store, without those that stay and those of the ingress network."""
    seen = await stage.snapshot()
    lasting = [
        keys.MEMBERS,
        keys.SERVICES_GUARD,
        *(network.id for network in seen.networks if network.name == INGRESS),
    ]
    return {key for key in seen.keys or () if not any(part in key for part in lasting)}


async def _reach(stage: Stage, history: History) -> None:
    """Check that the swarm recovers, and that containers in the same network reach each other."""
    owner = Owner(stage)
    for node, name, runs in await _containers(stage):
        owner.containers[name] = PlacedContainer(node, ScenarioContainer(on=node), [PREFIX], expected=runs)
    times = await Recovery(stage, owner, stage.nodes()).wait(stage.now() + RECOVERY_S)
    if times.everything is None:
        history.find(f"the swarm has not recovered {RECOVERY_S:g} s after the last fault: {times.reason}")
    history.add("peace", f"{len(owner.containers)} containers are left")


async def _containers(stage: Stage) -> list[tuple[str, str, bool]]:
    """Return all containers but those of services: node, name, and whether it runs in a network."""
    found = []
    for node in stage.nodes():
        for each in json.loads((await stage.request(node, "GET", "/containers/json?all=1")).text):
            if TASK in each["Labels"]:
                continue
            runs = each["State"] == "running" and bool(each["NetworkSettings"]["Networks"])
            found.append((node, each["Names"][0].strip("/"), runs))
    return found


async def _remove_all(stage: Stage, history: History, before: set[str]) -> None:
    """Remove everything that users created, and check that nothing is left."""
    manager = stage.nodes()[0]
    for service in json.loads((await stage.request(manager, "GET", "/services")).text):
        await stage.request(manager, "DELETE", f"/services/{service['ID']}")
    for node, name, _ in await _containers(stage):
        removed = await stage.request(node, "DELETE", f"/containers/{name}?force=1")
        if removed.code != 204:
            history.find(f"{name} on {node} cannot be removed: {complaint(removed)}")
    deadline = stage.now() + CLEAN_S
    while problem := await _left(stage, before):
        if stage.now() > deadline:
            return history.find(f"{problem}, {CLEAN_S:g} s after all containers were removed")
        await stage.sleep_until(stage.now() + LOOK_S)
    return None


async def _left(stage: Stage, before: set[str]) -> str:
    """Remove the networks, and describe what is left; "" if it is nothing."""
    seen = await stage.snapshot()
    for network in seen.networks:
        if network.name.startswith(PREFIX):
            removed = await stage.request(stage.nodes()[0], "DELETE", f"/networks/{network.id}")
            if removed.code != 204:
                return f"network {network.name} cannot be removed: {complaint(removed)}"
    left = await _keys(stage) - before
    return f"{len(left)} keys are left in the store, such as {min(left)}" if left else _ports(seen)


def _ports(seen: SwarmSnapshot) -> str:
    """Describe a published port that is still taken; "" if there is none."""
    return next(
        (f"{node.name} still has port {node.ports[0][1]}" for node in seen.nodes.values() if node.ports), ""
    )
