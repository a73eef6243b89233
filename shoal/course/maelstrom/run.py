"""Plays one Maelstrom run: starts the nodes, runs the clients and the faults, and judges the history.

Requests and faults go on until the time limit. Then all faults are healed, the nodes get 10 s to recover, and
the clients make their final reads. ending.py implements the part after the faults.
"""

import asyncio
import math
import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from shoal.course.maelstrom.adversary import Adversary
from shoal.course.maelstrom.clients import SMALLER, ClientPool
from shoal.course.maelstrom.cluster import Cluster
from shoal.course.maelstrom.effects import FaultEffectTracker
from shoal.course.maelstrom.ending import EndOfRunChecker
from shoal.course.maelstrom.faults import FaultStepGenerator
from shoal.course.maelstrom.lulls import PausableClock
from shoal.course.maelstrom.messages import Message
from shoal.course.maelstrom.network import LinkFaultInjector, Network, messages_per_second_limit
from shoal.course.maelstrom.node import Node, ProgramFailure
from shoal.course.maelstrom.programs.launcher import NodeProgramLauncher, ProgramStartSpec
from shoal.course.maelstrom.questions import ANSWER_S, DELAYED_ANSWER_S, UnexpectedAnswer
from shoal.course.maelstrom.real_time_gaps import DelayMonitor, verdict_despite_delay
from shoal.course.maelstrom.result import (
    NEARLY_VIRTUAL,
    VIRTUAL,
    FaultEvent,
    Result,
    format_run_statistics,
    numeric_run_statistics,
    run_log_of,
)
from shoal.course.maelstrom.schedules.schedule import CRASH_KINDS
from shoal.course.maelstrom.script_player import MaelstromStepExecutor
from shoal.course.maelstrom.services import start_services
from shoal.course.maelstrom.settings import REST_S, Settings
from shoal.course.maelstrom.steps import Halt, Repeat, search_step_of
from shoal.course.maelstrom.systematic.injector import ScheduleInjector
from shoal.course.maelstrom.systematic.player import SearchScriptPlayer
from shoal.course.maelstrom.workloads.catalogue import WORKLOADS
from shoal.course.maelstrom.workloads.own import CustomWorkload
from shoal.course.maelstrom.workloads.workload import VerdictWithStatistics
from shoal.judge.history import History, HistoryFull
from shoal.judge.verdict import Finding, MaelstromKind, Verdict
from shoal.node.interfaces import Clock
from shoal.node.tasks import TaskScope


@dataclass(frozen=True, slots=True)
class MaelstromRunCallbacks:
    """Callbacks and options for observing a run."""

    errors: Callable[[str, bytes], None] = lambda node, text: None
    """Called with a node's name and each chunk of its stderr."""
    messages: Callable[[str, Message], None] | None = None
    """Called when a message is sent, delivered or dropped, like ``Network.watch``."""
    run_log: bool = False
    """Whether to fill in ``Result.run_log`` even if the run does not fail."""
    history: bool = False
    """Whether to fill in ``Result.operations``."""
    begins: Callable[[Clock], None] = lambda clock: None
    """Called first, with the clock that gives findings and faults their times."""


QUIET = MaelstromRunCallbacks()
BROKEN: MaelstromKind = "broken program"
"""The kind of finding for a program that exits, exceeds a limit or violates the protocol."""
FLOOD: MaelstromKind = "flood"


@dataclass(frozen=True, slots=True)
class ExecutionEnvironment:
    """The execution environment of a run's programs: their launcher and their clock."""

    clock: Clock
    launcher: NodeProgramLauncher
    command: tuple[str, ...]
    """The command that starts the program with this launcher."""
    clock_kind: str
    """The description of the clock, for ``Result.clock``."""
    wires: LinkFaultInjector | None = None
    """The fault injector for messages between nodes, if they bypass the emulated network."""
    delays: DelayMonitor | None = None
    """Measures how far the machine falls behind, if the programs are local processes in real time."""


class MaelstromRun:
    """One run of a workload. All its random choices derive from the seed."""

    def __init__(
        self, settings: Settings, seed: int, place: ExecutionEnvironment, watch: MaelstromRunCallbacks
    ) -> None:
        self._settings = settings
        self._seed = seed
        self._watch = watch
        self._place = place
        self._clock = clock = place.clock
        watch.begins(clock)
        self._failure: asyncio.Future[VerdictWithStatistics] = asyncio.get_running_loop().create_future()
        """The first fatal finding, or the limit of Shoal, that aborts the run."""
        self._changes: list[FaultEvent] = []
        self._scope = TaskScope(self._on_background_task_error)
        limit = messages_per_second_limit(len(settings.options.nodes), settings.rate)
        self._network = Network(
            clock,
            self._seeded_rng_for("network"),
            settings.latency,
            partial(self._abort_with_reason, kind=FLOOD),
            limit,
        )
        self._network.carries_nodes = place.wires is None
        if watch.messages is not None:
            self._network.watch = watch.messages
        self._history = History(clock.now)
        self._scripted = History(clock.now)
        self._schedule = PausableClock(clock)
        self._search: ScheduleInjector | None = None
        if step := search_step_of(settings.script):
            self._search = ScheduleInjector(step, settings.schedule, self._network, clock, self._changes)
        self._adversary = adversary = Adversary(
            settings.faults, self._seeded_rng_for, clock.now, self._schedule, self._search
        )
        self._network.arrivals = adversary.choose_delivery_delays
        self._network.gives_up = self._abort_as_undecided
        self._effects = FaultEffectTracker(settings.options.nodes)
        self._clients = ClientPool(
            self._network,
            clock,
            self._history,
            self._seeded_rng_for("clients"),
            self._abort_with_reason,
            adversary,
        )
        arguments = settings.options, self._seeded_rng_for("workload")
        self._workload = (
            CustomWorkload(*arguments, settings.requests, self._history)
            if settings.requests
            else WORKLOADS[settings.workload](*arguments)
        )
        self._ending = EndOfRunChecker(
            settings, self._workload, self._clients, clock, self._history, self._scripted, self._changes
        )
        self._nodes = [
            Node(
                name,
                self._network,
                place.launcher,
                self._abort_with_reason,
                watch.errors,
                adversary.node_survives_action,
            )
            for name in settings.options.nodes
        ]

    async def play_and_judge(self, root: Path) -> Result:
        """Run the Maelstrom test, check the clients' history, and return the result. Raises StartError.

        ``root`` is an empty folder in which the nodes get their working directories.
        """
        settings = self._settings
        cluster = Cluster(self._nodes, self._clients.new_client, partial(self._make_start_spec, root))
        if delays := self._place.delays:
            self._scope.start(delays.watch(), "delays")
        work = self._scope.start(self._run_and_judge(cluster), "run")
        try:
            ends: list[asyncio.Future[Any]] = [work, self._failure]
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
            judgement = self._failure.result() if self._failure.done() else work.result()
            delay_s = delays.longest_delay_s() if delays else 0.0
        finally:
            await self._scope.close()
            await cluster.close()
        count = len(settings.options.nodes)
        verdict = judgement + Verdict(undecided=tuple(self._history.gaps))
        if judgement.findings or not self._failure.done():  # requests that Shoal cut off have not failed
            verdict += Verdict(self._judge_availability())
        if verdict and not self._history and not settings.script:
            verdict = Verdict(undecided=("no request was made: raise --rate or --time-limit",))
        if verdict and settings.faults and settings.must_be_touched:
            verdict = self._effects.verdict()
        if self._search:
            verdict = self._search.explain(verdict)
        if delay_s:
            verdict = verdict_despite_delay(delay_s, verdict)
        is_compared = self._watch.run_log or (
            verdict.findings and self._place.clock_kind in (VIRTUAL, NEARLY_VIRTUAL)
        )
        return Result(
            title=f"{settings.workload}, {count} node{'s' if count > 1 else ''}, seed {self._seed}",
            seed=self._seed,
            clock=self._place.clock_kind,
            verdict=verdict,
            run_log=run_log_of(tuple(self._history), verdict) if is_compared else (),
            figures={
                **format_run_statistics(tuple(self._history), self._network.sent_between_nodes),
                **judgement.figures,
                **({"faults": str(self._effects)} if settings.faults else {}),
            },
            faults=tuple(self._changes),
            delay_s=delay_s,
            has_requests=bool([*self._history, *self._scripted]),
            operations=tuple(self._history) if self._watch.history else (),
            actions=tuple(self._search.actions) if self._search else (),
            measures={
                **numeric_run_statistics(tuple(self._history), self._network.sent_between_nodes),
                **judgement.measures,
            },
        )

    async def _run_and_judge(self, cluster: Cluster) -> VerdictWithStatistics:
        """Start the nodes, run the clients, faults and script, do the final reads, and judge the history."""
        settings, workload = self._settings, self._workload
        self._network.nodes = frozenset(settings.options.nodes)
        if any(isinstance(step, Repeat) for step in settings.script):
            self._network.start_recording_messages()
        if settings.has_services:
            start_services(self._network, self._seeded_rng_for("services"))
        preparation = workload.setup_request()
        cluster.preparation = None if preparation is None else preparation.body
        try:
            await cluster.start()
            if self._place.delays:
                self._place.delays.restart()
            self._clients.create_clients(settings.options.nodes, settings.options.concurrency)
            if settings.faults:
                self._network.meets = self._effects.count_message_if_affected
                self._adversary.disturbs = self._effects.count_affected_message
            until = self._clock.now() + settings.time_limit_s
            self._adversary.until_s = until if settings.time_limit_s else math.inf
            faults = FaultStepGenerator(
                cluster.names,
                self._seeded_rng_for("faults"),
                self._schedule.now,
                settings.fault_interval_s,
                until,
                self._adversary,
                settings.must_be_touched,
            )
            # Separate instances, so that a script's `start` and its default nodes ignore random faults.
            script, nemesis = self._new_step_executor(cluster), self._new_step_executor(cluster)
            parts = (
                self._clients.send_requests(workload, settings.rate, until, self._scope),
                *(
                    nemesis.apply_random_faults(
                        self._effects.track_fault_steps(kind, faults.generate_steps(kind)), self._schedule
                    )
                    for kind in settings.faults
                ),
                self._play_script(script),
            )
            await asyncio.gather(*(self._start_part(part) for part in parts))
            if self._failure.done():
                return VerdictWithStatistics()
            if settings.recovery_s:
                return await self._ending.check_recovery_and_judge(
                    partial(self._inject_faults_while_clients_idle, nemesis, faults)
                )
            if workload.has_last_requests and self._search:
                return await self._ending.judge_early_or_after(REST_S)
            if workload.has_last_requests and (settings.time_limit_s or not settings.script):
                return await self._ending.judge_after_recovery_wait(REST_S)
            if settings.must_be_touched and self._effects.needs_requests_to_test_faults:
                # Its clients have spent the rest of the time waiting for the dead node.
                until = self._schedule.now() + settings.time_limit_s / 2
                await self._clients.send_requests(workload, settings.rate, until, self._scope)
        except ProgramFailure as failure:
            self._abort_with_reason(str(failure))
            return VerdictWithStatistics()
        return self._ending.judge_history()

    def _start_part(self, part: Awaitable[None]) -> asyncio.Task[None]:
        return self._scope.start(self._await_task_aborting_on_failure(part), "part")

    def _play_script(self, executor: MaelstromStepExecutor) -> Awaitable[None]:
        if self._search is None:
            return executor.play_script(self._settings.script)
        player = SearchScriptPlayer(
            self._search, executor, self._clients, self._workload, self._clock, self._start_part
        )
        return player.play_script(self._settings.script)

    def _new_step_executor(self, cluster: Cluster) -> MaelstromStepExecutor:
        return MaelstromStepExecutor(
            self._network,
            self._place.wires or self._network,
            cluster,
            self._clock,
            self._clients.new_client,
            self._changes,
            self._scripted,
            DELAYED_ANSWER_S if "latency" in self._settings.faults else ANSWER_S,
        )

    async def _inject_faults_while_clients_idle(
        self, nemesis: MaelstromStepExecutor, faults: FaultStepGenerator
    ) -> bool:
        """While clients are idle, crash nodes and redeliver old messages. Return whether either was done."""
        has_crashes = not {"crash", "crash-point"}.isdisjoint(self._settings.faults)
        if has_crashes:
            await nemesis.apply_random_faults(faults.crash_while_clients_idle(REST_S), self._schedule)
        if old_messages := self._adversary.old_messages.shuffled_samples():
            self._changes.append(FaultEvent(self._clock.now(), "some old messages arrive once more"))
            await self._network.deliver_duplicates(old_messages)
        return has_crashes or bool(old_messages)

    def _make_start_spec(self, root: Path, node: str, number: int) -> ProgramStartSpec:
        halts = any(isinstance(step, Halt) for step in self._settings.script)
        if self._search:
            halts |= any(kind in CRASH_KINDS for kind in self._search.step.faults)
        (root / node).mkdir(parents=True, exist_ok=True)
        return ProgramStartSpec(
            self._place.command,
            node,
            root / node,
            f"{self._seed}/{node}/{number}",
            self._adversary.clock_offset_s(node),
            is_stepped=halts or "crash-point" in self._settings.faults,
        )

    async def _await_task_aborting_on_failure(self, part: Awaitable[None]) -> None:
        """Await one of the run's concurrent tasks: the clients, one kind of fault, or the script.

        If a node's program fails or gives an unexpected response, abort the whole run with a finding.
        """
        try:
            await part
        except ProgramFailure as failure:
            self._abort_with_reason(str(failure))
        except UnexpectedAnswer as unexpected:
            self._abort_with_finding(unexpected.finding)

    def _judge_availability(self) -> tuple[Finding, ...]:
        wanted = self._settings.availability
        operations = tuple(self._history)
        if wanted is None or not operations:
            return ()
        succeeded = sum(operation.outcome.value == "ok" for operation in operations) / len(operations)
        if succeeded >= wanted:
            return ()
        reason = f"{succeeded:.2%} of the requests have succeeded, and --availability asks for {wanted:.2%}"
        return (Finding("not available", reason, 0.0),)

    def _seeded_rng_for(self, part: str) -> random.Random:
        return random.Random(f"{self._seed}/{part}")

    def _abort_with_reason(self, reason: str, kind: MaelstromKind = BROKEN) -> None:
        now = self._clock.now()
        self._abort_with_finding(Finding(kind, f"at {now:.2f} s, {reason}", now))

    def _abort_with_finding(self, finding: Finding) -> None:
        if not self._failure.done():
            self._failure.set_result(VerdictWithStatistics((finding,)))

    def _abort_as_undecided(self, what: str) -> None:
        if not self._failure.done():
            reason = f"at {self._clock.now():.2f} s, {what}, which is the limit of one run: {SMALLER}"
            self._failure.set_result(VerdictWithStatistics(undecided=(reason,)))

    def _on_background_task_error(self, name: str, error: BaseException) -> None:
        """Abort the run because a background task has raised ``error``.

        If the history of requests has reached its size limit, the verdict is undecided. Any other error
        propagates to the code that started the run.
        """
        if isinstance(error, HistoryFull):
            self._abort_as_undecided(f"the clients have sent {len(self._history):,} requests")
        elif not self._failure.done():
            self._failure.set_exception(error)
