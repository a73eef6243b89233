"""Plays a run on virtual or real time, with the programs in plain processes, jails or containers."""

import asyncio
import tempfile
from collections.abc import Callable
from contextlib import AsyncExitStack, closing
from functools import partial
from pathlib import Path

import msgspec

from shoal.course.maelstrom.programs.choose import ProgramInvocation
from shoal.course.maelstrom.programs.jails import NodeJailManager
from shoal.course.maelstrom.programs.launcher import execute_without_jail
from shoal.course.maelstrom.programs.python import PythonLauncher
from shoal.course.maelstrom.programs.real_time import RealTimeLauncher
from shoal.course.maelstrom.programs.turns import JAVASCRIPT_SHIM, VirtualTimeLauncher
from shoal.course.maelstrom.real_time_gaps import DelayMonitor
from shoal.course.maelstrom.result import (
    IN_CONTAINERS,
    NEARLY_VIRTUAL,
    REAL,
    VIRTUAL,
    Result,
)
from shoal.course.maelstrom.run import QUIET, ExecutionEnvironment, MaelstromRun, MaelstromRunCallbacks
from shoal.course.maelstrom.settings import Limits, Settings
from shoal.engines.search.replays import confirm_by_replay
from shoal.engines.simulator.loop import VirtualClock, VirtualTimeLoop
from shoal.engines.simulator.loop import run as run_on_virtual_time
from shoal.node.edge.clock import SystemClock
from shoal.node.interfaces import Timer
from shoal.scenario.results.gaps import verdict_despite
lazy from shoal.course.maelstrom.containers.launcher import open_container_launcher


class ElapsedTimeClock(SystemClock):
    """The system clock, shifted so that now() starts at 0."""

    def __init__(self) -> None:
        self._start = super().now()

    def now(self) -> float:
        return super().now() - self._start

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        return super().call_at(when + self._start, callback)


def play(
    settings: Settings, choice: ProgramInvocation, seed: int, watch: MaelstromRunCallbacks = QUIET
) -> Result:
    """Play one Maelstrom run, on virtual time if possible, and return its result.

    Raises StartError if the program cannot start, and Failed if the server that forks the processes fails.
    """
    if must_run_in_real_time(settings, choice):
        return asyncio.run(_launch_programs_and_run_test(settings, choice, seed, watch))
    return run_on_virtual_time(_launch_programs_and_run_test(settings, choice, seed, watch))


def check_failure_reproduces(settings: Settings, choice: ProgramInvocation, result: Result) -> Result:
    """Replay a failed run with the same seed, to check that it is deterministic.

    Return ``result``, annotated with the first difference between the two runs if there is any.
    """
    return confirm_by_replay(
        result, partial(play, settings, choice, result.seed, MaelstromRunCallbacks(run_log=True))
    )


def must_run_in_real_time(settings: Settings, choice: ProgramInvocation) -> bool:
    """Return whether a run must use real time instead of virtual time.

    It must if the user asked for that, if it runs in containers, or if the program cannot run on virtual
    time.
    """
    return settings.is_real_time or bool(settings.cluster) or not choice.language


async def _launch_programs_and_run_test(
    settings: Settings, choice: ProgramInvocation, seed: int, watch: MaelstromRunCallbacks
) -> Result:
    async with AsyncExitStack() as opened:
        jails = None
        if settings.jail or (choice.language == "python" and not must_run_in_real_time(settings, choice)):
            jails = opened.enter_context(closing(NodeJailManager(choice, settings.jail)))
            root = jails.root
        else:
            root = Path(opened.enter_context(tempfile.TemporaryDirectory(prefix="shoal-maelstrom-")))
        if settings.cluster:
            containers = open_container_launcher(settings.cluster, settings.options.nodes, choice, root)
            launcher = await opened.enter_async_context(containers)
            place = ExecutionEnvironment(
                ElapsedTimeClock(), launcher, launcher.command, IN_CONTAINERS, launcher.faults
            )
            result = await MaelstromRun(settings, seed, place, watch).play_and_judge(root)
            verdict = result.verdict + launcher.testbed.collect_new_node_crashes()
            return msgspec.structs.replace(result, verdict=verdict_despite(launcher.testbed.gaps(), verdict))
        result = await MaelstromRun(
            settings, seed, _local_execution_environment(choice, jails), watch
        ).play_and_judge(root)
        if choice.why_real:
            return msgspec.structs.replace(
                result, figures={**result.figures, "why real time": choice.why_real}
            )
        return result


def _local_execution_environment(
    choice: ProgramInvocation, jails: NodeJailManager | None
) -> ExecutionEnvironment:
    """Choose the launcher and clock for programs that run as local processes."""
    loop = asyncio.get_running_loop()
    execute = execute_without_jail if jails is None else jails.start_jailed_process
    if not isinstance(loop, VirtualTimeLoop):
        return ExecutionEnvironment(
            ElapsedTimeClock(),
            RealTimeLauncher(execute),
            choice.real_time_command,
            REAL,
            delays=DelayMonitor(),
        )
    clock = VirtualClock(loop)
    if choice.language == "python":
        assert jails is not None, "the fork server makes a jail for each of its forks"
        return ExecutionEnvironment(clock, PythonLauncher(clock, jails), choice.command, VIRTUAL)
    limits = Limits() if jails is None else jails.limits
    shim = ("--require", str(JAVASCRIPT_SHIM)) if choice.language == "javascript" else ()
    launcher = VirtualTimeLauncher(clock, (*choice.interpreter_command, *shim), execute, limits.timeout_s)
    return ExecutionEnvironment(
        clock, launcher, choice.command, NEARLY_VIRTUAL if choice.language == "go" else VIRTUAL
    )
