"""The entry points for scripts: ``simulated``, ``live``, and ``play`` for scenario files."""

from __future__ import annotations

import asyncio
import os
import sys
import warnings
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.testbed.compose import read_model
from shoal.cluster.testbed.play import play as play_live
from shoal.cluster.testbed.testbed import LiveTestbed
from shoal.judge.verdict import Verdict
from shoal.scenario.files.load import load
from shoal.scenario.results.result import Result
from shoal.scripting.session import Session, check_no_loop
from shoal.scripting.swarm import Swarm
from shoal.simulator.loop import VirtualLoop
from shoal.simulator.play import play as play_simulated
from shoal.simulator.play import replayed
from shoal.simulator.testbed import open_world
from shoal.simulator.world import World


@contextmanager
def simulated(
    nodes: int = 3, seed: int = 0, settings: Mapping[str, str] | None = None, *, formed: bool = True
) -> Iterator[Swarm]:
    """A simulated swarm on virtual time. The same seed always gives the same run.

    With seed 0, latencies are typical. Every other seed has its own.
    ``settings`` are settings of every node (`python -m shoal.node --help`), such as ``{"lease_s": "2"}``.
    With ``formed=False`` the hosts belong to no swarm, until the script sends the requests of
    `docker swarm init` and `join`. At the end of the block, raises AssertionError or Undecided unless
    ``Swarm.verdict`` passes; a fault that touched nothing gives only a UserWarning.

    >>> with simulated(nodes=3, seed=7) as swarm:
    ...     swarm.create_network("app")
    ...     web = swarm.run("web", image="nginx", on="node-1", network="app")
    ...     probe = swarm.run("probe", on="node-2", network="app")
    ...     probe.ping("web")
    ...     swarm.partition(["node-1"], ["node-2", "node-3"], seconds=20)
    ...     probe.ping("web")
    ...     swarm.sleep(21)
    ...     probe.ping("web")
    True
    False
    True
    """
    check_no_loop()
    if nodes < 1:
        raise ValueError(f"a swarm has at least one host, not {nodes}")
    with asyncio.Runner(loop_factory=VirtualLoop) as runner:

        async def begin() -> tuple[World, Session]:
            world, testbed = await open_world(seed, nodes, swarm=formed, settings=settings)
            testbed.begin()
            python = str((settings or {}).get("python") or sys.executable)
            return world, Session(testbed, runner, python)

        async def end() -> None:
            await session.close()
            await world.end()

        world, session = runner.run(begin())
        try:
            yield Swarm(session, seed)
            _require_verdict(session)
        finally:
            runner.run(end())


@contextmanager
def live(name: str = "", nodes: int = 3, seed: int = 0) -> Iterator[Swarm]:
    """A live cluster: real processes, real etcd, real time. Raises ClusterError.

    With a ``name``, this is a cluster that is already up: at the end, everything that the script created is
    removed, and everything else stays. Without a name, a new cluster starts, and stops at the end.
    ``seed`` decides only the numbers of ``Swarm.random``. The end of the block raises as that of
    ``simulated`` does.
    """
    check_no_loop()
    started = name or f"script-{os.getpid()}"
    if not name:
        lifecycle.start(ClusterOptions(name=started, nodes=nodes, temporary=True, broker=""), lambda _: None)
    try:
        with asyncio.Runner() as runner:

            async def begin() -> tuple[LiveTestbed, Session]:
                testbed = await LiveTestbed(started, observes=False, is_new=not name).__aenter__()
                testbed.begin()
                return testbed, Session(testbed, runner)

            async def end() -> None:
                await session.close()
                await testbed.__aexit__(None, None, None)

            testbed, session = runner.run(begin())
            try:
                yield Swarm(session, seed)
                _require_verdict(session, testbed.crash_logs.unchecked.undecided)
            finally:
                runner.run(end())
    finally:
        if not name:
            lifecycle.stop(started)


def _require_verdict(session: Session, tolerated: tuple[str, ...] = ()) -> None:
    """Raise unless the verdict passes.

    An idle fault and the ``tolerated`` reasons for undecided only warn, so that older scripts still run.
    """
    verdict, idle, _ = session.check()
    for text in (*(f"the fault {text}" for text in idle[:1]), *tolerated):
        warnings.warn(text, stacklevel=1)
    Verdict(verdict.findings, tuple(one for one in verdict.undecided if one not in tolerated)).require()


def play(scenario: str | Path, seed: int = 0, *, live: bool = False) -> Result:
    """Play a scenario file in a simulated world or, with ``live``, on a live cluster of its own.

    ``seed`` draws the faults of `chaos` in both worlds. Raises ScenarioError if the file is wrong. The
    verdict of the result is passed, failed or undecided:

    >>> play("examples/partition.yaml", seed=3).verdict.word
    'passed'
    """
    if live:
        return play_live(load(Path(scenario), read_model=read_model), seed=seed)
    read = load(Path(scenario), simulated=True)
    return replayed(read, play_simulated(read, seed).result)
