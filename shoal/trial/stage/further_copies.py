"""Starts further copies of a project, for as long as they share nothing, have work, and fit the machine."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from functools import partial

from shoal.engines.live.interrupts import await_uninterrupted
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.schedule import FIRST_COPY
from shoal.trial.stage.copies import Hosting, ProjectCopy, Shared
from shoal.trial.stage.final_check import checked_stage
from shoal.trial.stage.fresh_data import NEEDS_FRESH_DATA
from shoal.trial.stage.stage import ExperimentsStopped, Inconclusive, Stage

ONE_COPY = "the experiments ran one after the other, because"
WORTH_FACTOR = 1.5
"""A further copy must have this many times as much work as it takes to start."""
Work = Callable[[ProjectCopy], Awaitable[None]]


class FurtherCopies:
    """The copies beside the first. Their trouble makes a run slower, and is named in one note."""

    def __init__(self, hosting: Hosting, options: TryCommandOptions, recorder: ResultRecorder) -> None:
        self._hosting, self._options, self._recorder = hosting, options, recorder
        self._may_add = options.copies > 1
        self._has_lacked_room = False
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._working: set[int] = set()
        """The copies that have got beyond their start."""

    async def prepare(self, first: ProjectCopy) -> None:
        """Find out whether further copies can run. Call it while the user's folders have seen no fault."""
        if first.shared.baseline.run_on_used_data:
            self._give_up(f"{ONE_COPY} {NEEDS_FRESH_DATA}")
        if self._may_add and (reason := self._hosting.reason_for_one_copy() or _outside_server(first.stage)):
            self._give_up(f"{ONE_COPY} {reason}")
        self._may_add &= self._is_worth_starting(FIRST_COPY + 1, first.shared)
        if self._may_add:
            try:
                await self._hosting.prepare_further_copies()
            except ExperimentsStopped as error:
                self._give_up(f"{ONE_COPY} {error}")

    async def work_beside(self, first: ProjectCopy, work: Work) -> None:
        """Do ``work`` on the first copy, and meanwhile on as many further copies as help."""
        adding = asyncio.create_task(self._add_copies(first.shared, work))
        try:
            await work(first)
        except BaseException:
            self._working.clear()
            raise
        finally:
            adding.cancel()
            for number in self._tasks.keys() - self._working:
                self._tasks[number].cancel()
            ended, _ = await await_uninterrupted(asyncio.wait([adding, *self._tasks.values()]))
        for task in ended:
            if not task.cancelled():
                task.result()
        if self._has_lacked_room and not self._tasks:
            self._give_up(f"{ONE_COPY} this machine had no cores, memory or disk space to spare")

    def _is_worth_starting(self, number: int, shared: Shared) -> bool:
        start_s = max(shared.baseline.start_s.values(), default=0.0) + shared.baseline.took_s
        left_s = self._options.budget_s - self._recorder.elapsed_s
        return min(shared.schedule.pending_s() / number, left_s) >= WORTH_FACTOR * start_s

    def _copies_for_cores(self, shared: Shared) -> int:
        """Return how many copies keep the cores busy. More would only slow the tests down until they fail.

        Idle cores do not show that, since all copies may be waiting just then. A second copy fills waits.
        """
        cpu_s = shared.cpu_s_per_run * shared.schedule.testing_share()
        if cpu_s <= 0:
            return self._options.copies
        return max(2, round(self._hosting.core_count() * shared.baseline.took_s / cpu_s))

    async def _add_copies(self, shared: Shared, work: Work) -> None:
        copies_max = min(self._options.copies, self._copies_for_cores(shared))
        while self._may_add and (number := FIRST_COPY + len(self._tasks) + 1) <= copies_max:
            if not self._is_worth_starting(number, shared):
                return
            if not await self._hosting.has_room():
                self._has_lacked_room = True
                continue
            has_cluster = asyncio.Event()
            self._tasks[number] = asyncio.create_task(self._run_copy(number, shared, work, has_cluster))
            await has_cluster.wait()  # so the next look at the machine sees this copy's services start

    async def _run_copy(self, number: int, shared: Shared, work: Work, has_cluster: asyncio.Event) -> None:
        try:
            async with self._hosting.further_cluster() as start_project, AsyncExitStack() as running:
                has_cluster.set()
                start = partial(checked_stage, start_project, self._recorder, shared.repeats.withdraw)
                stage = await running.enter_async_context(start())
                copy = ProjectCopy(number=number, shared=shared, start=start, running=running, stage=stage)
                await copy.wait_for_first_pass(lambda _: None)
                shared.schedule.copies.add(number)
                self._working.add(number)
                self._recorder.update(copies=len(self._working) + 1)
                shared.say(f"{len(self._working) + 1} copies of the project now share the experiments")
                await work(copy)
        except (ExperimentsStopped, Inconclusive) as error:
            self._give_up(f"the run took longer, because a further copy of the project failed: {error}")
        finally:
            has_cluster.set()
            shared.schedule.remove_copy(number)

    def _give_up(self, note: str) -> None:
        if self._may_add:
            self._may_add = False
            self._recorder.add_notes(note)


def _outside_server(stage: Stage) -> str:
    """Name a service that uses a server outside the project, such as a hosted database; "" if none does."""
    for flow in stage.calls.connections():
        if not flow.callee and flow.is_accepted and flow.protocol is not CallProtocol.UDP:
            return (
                f"copies would share a server outside the project, whose port {flow.port} {flow.caller} uses"
            )
    return ""
