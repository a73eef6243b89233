"""Plays cases on one data path: in the simulator, on live switchboards, or with the live fast path."""

import asyncio
import re
from collections import Counter, deque
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass, field
from functools import partial

from shoal.cluster import lifecycle
from shoal.cluster.hosts.host import open_host
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.ownership import reserve_temporary_cluster_name
from shoal.cluster.record import Cluster
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.simulator.loop import VirtualTimeLoop
from shoal.engines.simulator.testbed import open_simulation
from shoal.node.edge.fast_path.process import SOCKET
from shoal.testbed.interface import Testbed
from tests.tools.fault_model.cases import Case
from tests.tools.fault_model.play import Disagreement, Play
from tests.tools.fault_model.routes import HOSTS
from tests.tools.fault_model.swarm import Swarm

PATHS = ("simulator", "switchboard", "fast-path")
CASES_MAX = 100
"""So many cases share a swarm. After a disagreement, the next case gets a new one."""
LEASE_S = 10.0
"""A busy machine must not make a host seem dead."""
SETTINGS = {"node_down_after_s": "3600"}
"""The tasks of an unplugged host must stay, because their probes serve the next case."""


@dataclass
class Report:
    played: int = 0
    disagreements: dict[Case, str] = field(default_factory=dict)
    counts: Counter[str] = field(default_factory=Counter)


def explore(path: str, cases: Iterable[Case], show: Callable[[str], None] = lambda _: None) -> Report:
    """Play cases. ``show`` gets each disagreement, and the progress."""
    report, waiting = Report(), deque(cases)

    while waiting:
        if path == "simulator":
            with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
                runner.run(play_on_one_swarm(None, waiting, report, show))
            continue
        options = ClusterOptions(
            name=reserve_temporary_cluster_name("faults"),
            lease_s=LEASE_S,
            temporary=True,
            broker="",
            settings=SETTINGS,
        )
        cluster = lifecycle.start(options, lambda _: None)
        try:
            if path == "switchboard":  # a node looks for the socket when its first real program starts
                (cluster.directory / SOCKET).unlink()
            asyncio.run(play_on_one_swarm(cluster, waiting, report, show, has_fast_path=path == "fast-path"))
            assert path == "fast-path" or _frames(cluster)["direct"] == 0, "the fast path was not off"
        finally:
            lifecycle.delete(cluster.name)
    return report


async def play_on_one_swarm(
    cluster: Cluster | None,
    waiting: deque[Case],
    report: Report,
    show: Callable[[str], None],
    *,
    has_fast_path: bool = False,
) -> None:
    """Take and play up to CASES_MAX cases on an empty cluster, or in the simulator, until one disagrees."""
    switched_frames = partial(_switched_frames, cluster) if has_fast_path else None
    async with _testbed(cluster) as testbed:
        with closing(Swarm(testbed)) as swarm:
            await swarm.build()
            for _ in range(min(CASES_MAX, len(waiting))):
                case = waiting.popleft()
                play = Play(swarm, case, switched_frames)
                report.played += 1
                try:
                    await play.run()
                except Disagreement as error:
                    report.disagreements[case] = str(error)
                    show(f"{case}\n{error}\n")
                    break
                report.counts += play.counts
                if report.played % 50 == 0:
                    show(f"{report.played:,} of {report.played + len(waiting):,} cases")
        assert not (crashes := testbed.collect_new_node_crashes().findings), crashes


@asynccontextmanager
async def _testbed(cluster: Cluster | None) -> AsyncIterator[Testbed]:
    if cluster is not None:
        async with LiveTestbed(cluster.name, observes=False, keeps=True, follows=False) as live:
            yield live
        return
    world, simulated = await open_simulation(0, len(HOSTS), settings=SETTINGS)
    try:
        yield simulated
    finally:
        await world.end()


def _frames(cluster: Cluster) -> Counter[str]:
    """Return shoal_frames_total of all nodes, by stage."""
    frames: Counter[str] = Counter()
    for node in cluster.nodes:
        with closing(open_host(cluster, node.config.name)) as host:
            text = host.logs.read_metrics()
        for stage, number in re.findall(r'shoal_frames_total{stage="(\w+)"} (\S+)', text):
            frames[stage] += int(float(number))
    assert frames["transmitted"], "the metrics count no frames"
    return frames


def _switched_frames(cluster: Cluster) -> int:
    frames = _frames(cluster)
    return frames["transmitted"] - frames["direct"]
