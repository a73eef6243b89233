"""Runs the stress test in a simulated world or on a live cluster of its own."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.simulator import loop
from shoal.engines.simulator.testbed import open_simulation
from tests.tools.nemesis.history import History
from tests.tools.nemesis.memory import MemorySamples
from tests.tools.nemesis.nemesis import MEMBERS, spared_nodes
from tests.tools.nemesis.stress import StressPlan, run_stress

BUG = "node.bug"


def simulated(
    seed: int, nodes: int, plan: StressPlan, emit: Callable[[str], object] = lambda _: None
) -> History:
    """Play it on virtual time: the same seed gives the same history."""

    async def play() -> History:
        world, testbed = await open_simulation(seed, nodes)
        history = History(testbed.now, emit)
        try:
            await run_stress(testbed, history, seed, plan)
        finally:
            await world.end()
        for happening in world.log.events:
            if happening.event == BUG:
                history.find(str(happening))
        return history

    return loop.run(play())


async def live(
    seed: int,
    nodes: int,
    plan: StressPlan,
    emit: Callable[[str], object] = lambda _: None,
    logs: Path | None = None,
) -> History:
    """Start a cluster whose store has several members, play it there, and end the cluster.

    If something was found, what nodes and supervisor have logged is copied to ``logs``.
    """
    name = f"nemesis-{os.getpid()}"
    cluster = lifecycle.start(
        ClusterOptions(name=name, nodes=nodes, etcd_members=MEMBERS, temporary=True),
        lambda _: None,
    )
    try:
        async with LiveTestbed(name) as testbed:
            history, samples = History(testbed.now, emit), MemorySamples()
            await run_stress(
                testbed, history, seed, plan, lambda: samples.sample_until(name, plan.lasts_s, testbed.now)
            )
            history.memory, grows = samples.describe(plan.lasts_s, [*spared_nodes(testbed), "etcd 1"])
            if grows:
                history.find(history.memory[-1])
        for log in cluster.directory.rglob("*.log*"):
            for line in log.read_text(errors="replace").splitlines():
                if BUG in line:
                    history.find(f"{log.parent.name}: {line}")
        if history.found and logs is not None:
            for log in cluster.directory.rglob("*.log*"):
                kept = logs / log.relative_to(cluster.directory)
                kept.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(log, kept)
        return history
    finally:
        lifecycle.delete(name)
