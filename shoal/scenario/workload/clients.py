"""Runs the clients of a workload: each runs the user's commands, one after the other, and records them.

    first read: is it empty? --> clients, during the timeline --> all faults end --> final reads

All times are from the testbed's clock, taken before a command is sent and after its exit code has arrived. So
an operation took effect within its recorded time, whatever the clocks and the load of the hosts are.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import math
import random
from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any

from msgspec import structs

from shoal.judge import Outcome as Known
from shoal.judge.history import Timestamps
from shoal.node.tasks import TaskScope
from shoal.scenario.docker.client import DockerClient, ok
from shoal.scenario.docker.commands import COMMAND_S, NO_ANSWER
from shoal.scenario.faults.record import FaultRecord
from shoal.scenario.models.table import MODELS
from shoal.scenario.results.workload_result import OperationResult, Phase, WorkloadResult
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload.replies import Counts, Reply, reply_of
from shoal.scenario.workload.verdict import FinalReads, Recording, judge_workload
from shoal.scenario.worlds.testbed import Outcome, Testbed

OPERATIONS_MAX = 200_000
ELEMENTS_MAX = 10_000_000
"""For all reads of a set together. At either limit the clients stop, and the workload is undecided."""
OPEN_MAX = 96
"""For the commands of all clients of a run. Docker cannot end a command, so one outlives its timeout."""
SAID_MAX = 200
FINAL_READ_S = 10.0
"""The least timeout of a final read, which can be large."""
ROUND_S = 0.5
"""The pause between two rounds of final reads."""
BLOCK, BLOCKS = 1_000_000, 2_000
"""A run that needs values of its own draws one of these blocks. They fit into a signed 32-bit column."""
NEW_KEY = "use a new key or table"
PAUSED = "clients paused while too many commands hung, which can lengthen the times without success"


class Workload:
    """One entry of `traffic` with a model. ``seed`` decides when a client reads, and when it writes."""

    def __init__(
        self,
        spec: ScenarioTraffic,
        testbed: Testbed,
        docker: DockerClient,
        faults: FaultRecord,
        tasks: TaskScope,
        seed: str,
    ) -> None:
        self.spec = spec
        self.is_scripted = False
        """Whether a script finishes it, and judges its result."""
        self._testbed, self._docker, self._faults, self._tasks = testbed, docker, faults, tasks
        self._rng, self._timestamps = random.Random(seed), Timestamps(testbed.now)
        self._model = model = MODELS[spec.model](self._rng, spec.reads)
        self._recording = Recording(spec, model, spec.name, testbed.now(), testbed.now())
        self._operations = self._recording.operations
        self._counts = {
            name: Counts(are_usual=model.prints_counts, servers=len(spec.sources)) for name in model.functions
        }
        self._own_values: range | None = None
        """The values that this run writes, if it could not see that the system begins empty."""
        self._elements = 0
        self._open: dict[str, set[asyncio.Task[None]]] = {}
        """The commands that still run, by client."""
        self._is_stopping = asyncio.Event()
        self._has_stopped = asyncio.Event()

    def tell_apart(self, others: Collection[Workload]) -> None:
        """Add a number to the name if other workloads have the same model and containers."""
        if twins := sum(one.spec.name == self.spec.name for one in others):
            self._recording.name = f"{self.spec.name} ({twins + 1})"

    async def run(self, all_clients: Callable[[], int]) -> None:
        """Run the clients until ``finish``. ``all_clients`` counts them in all workloads of the run."""
        try:
            if self._model.begins_empty:
                await self._first_read()
            containers = [name for _ in range(self.spec.clients_each) for name in self.spec.sources]
            await asyncio.gather(*(self._client(*pair, all_clients) for pair in enumerate(containers)))
        finally:
            self._recording.ended = self._testbed.now()
            self._has_stopped.set()

    async def finish(self, unsettled: Callable[[], str], say: Callable[[str], None]) -> None:
        """Stop the clients, and read until all is there, or the reads have gained nothing for `settle`.

        ``unsettled`` returns why the system is not in its final state yet, or "".
        """
        self._is_stopping.set()
        await self._has_stopped.wait()
        if not self._model.read or self._model.latest is None or self._recording.has_leftovers:
            return
        deadline, fewest, has_said = self._testbed.now() + self.spec.settle_s, math.inf, False
        while True:
            began, final = self._testbed.now(), await self._final_reads(unsettled)
            if self._recording.has_leftovers:
                return
            now = self._testbed.now()
            lacking = sum(self._model.missing(self._operations, one).number for one in final.answers.values())
            if final.is_whole and lacking < fewest:
                deadline, fewest = now + self.spec.settle_s, lacking
            if began >= deadline or (final.is_whole and not lacking and not final.differing):
                self._recording.final = final
                return
            if final.is_whole and lacking and not has_said:
                say(f"the final reads lack writes: they have {self.spec.settle_s:g} s to catch up (`settle`)")
                has_said = True
            await self._testbed.sleep_until(now + ROUND_S)

    def result(self) -> WorkloadResult:
        """Judge what has been recorded."""
        faults = (one for one in self._faults.faults.values() if one.began >= self._recording.began)
        failures = [bool(one.losses) for one in faults if one.losses is not None]
        return judge_workload(replace(self._recording, power_failures=failures))

    # -- the clients ------------------------------------------------------------------------------

    async def _client(self, number: int, container: str, all_clients: Callable[[], int]) -> None:
        spec = self.spec
        client = f"{container}/{number // len(spec.sources) + 1}" if spec.clients_each > 1 else container
        running = self._open.setdefault(client, set())
        at = self._testbed.now() + spec.every_s * number / spec.client_count
        while await self._goes_on(at):
            at = max(at + spec.every_s, self._testbed.now())
            if len(running) >= max(1, OPEN_MAX // all_clients()):
                self._recording.notes[PAUSED] = None
                at = max(at, self._testbed.now() + ROUND_S / 10)
            else:
                await self._do(client, container, *self._model.next(client))

    async def _first_read(self) -> None:
        """Make sure that data of an earlier run can neither hide a loss nor pass for a wrong result.

        If the read fails, a set or queue gets values of its own. A counter has none, so it reads again.
        """
        for container in itertools.cycle(self.spec.sources):
            read = await self._do(container, container, self._model.read, phase="first")
            if read.outcome == "ok":
                if read.result:
                    self._stop_for_leftovers(
                        f"the {self.spec.model} is not empty before the first write: {NEW_KEY}"
                    )
                return
            if self._model.has_own_values:
                # Not from the seed: the earlier run may have had the same.
                rng = random.SystemRandom() if self._testbed.world == "live" else self._rng
                start = BLOCK * rng.randint(1, BLOCKS)
                self._own_values, self._model.values = range(start, start + BLOCK), itertools.count(start + 1)
                return
            if not await self._goes_on(self._testbed.now() + ROUND_S / 2):
                self._stop_for_leftovers(
                    f'no read showed that the {self.spec.model} begins at 0, "{read.said}": '
                    "create it in a step at 0s"
                )
                return

    def _check_values(self, result: int | tuple[int, ...] | None) -> None:
        """Stop the clients if a read has values of an earlier run."""
        if self._own_values is not None and result is not None:
            values = result if isinstance(result, tuple) else (result,)
            if old := [value for value in values if value not in self._own_values]:
                self._stop_for_leftovers(
                    f"the {self.spec.model} has {old[0]}, which this run did not write: {NEW_KEY}"
                )

    def _stop_for_leftovers(self, reason: str) -> None:
        self._recording.has_leftovers, self._recording.stopped = True, reason

    async def _goes_on(self, at: float) -> bool:
        """Wait until a client's next turn. Return False as soon as it must stop."""
        while not self._is_stopping.is_set() and (now := self._testbed.now()) < at:
            await self._testbed.sleep_until(min(at, now + ROUND_S))
            if at <= now + ROUND_S:
                break
        if len(self._operations) >= OPERATIONS_MAX or self._elements >= ELEMENTS_MAX:
            self._recording.stopped = self._recording.stopped or (
                f"the clients stopped at {self._testbed.now():.1f} s, at the limit of {OPERATIONS_MAX:,} "
                f"operations or {ELEMENTS_MAX:,} values read: make every longer, or reads smaller"
            )
        return not (self._is_stopping.is_set() or self._recording.stopped)

    async def _do(
        self, client: str, container: str, function: str, argument: Any = None, phase: Phase = "run"
    ) -> OperationResult:
        """Run one command, and record it as an operation."""
        command, counts, place = self.spec.command_of(function), self._counts[function], len(self._operations)
        began = self._timestamps.take(is_end=False)
        operation = OperationResult(
            client=client,
            container=container,
            function=function,
            kind="read" if function == self._model.read else "write",
            argument=argument,
            began=began,
            ended=began,
            outcome="unknown",
            said="the run ended first",
            phase=phase,
        )
        self._operations.append(operation)
        counts.unconfirmed += 1
        old, value = str(argument[0] if isinstance(argument, tuple) else None), str(operation.value)
        words = tuple(
            word.replace("{value}", value).replace("{old}", old).replace("{client}", client)
            for word in command.command
        )
        timeout_s = (
            max(self.spec.timeout_s, FINAL_READ_S, self.spec.settle_s)
            if phase == "final"
            else self.spec.timeout_s
        )
        ended = await self._execute(client, container, words, timeout_s)
        reply = counts.checked(reply_of(self._model.functions[function], command, ended.code, *ended.streams))
        reply = Reply(Known.FAILED) if ended.is_unsent else reply
        said = (
            " ".join(ended.text[: 2 * SAID_MAX].split())[:SAID_MAX] or f"nothing, with exit code {ended.code}"
        )
        operation = structs.replace(
            operation,
            result=reply.result,
            ended=max(began, self._timestamps.take(is_end=True)),
            outcome=reply.outcome.value,
            said="" if reply.outcome is Known.OK else said,
            is_unreadable=reply.is_unreadable,
        )
        self._check_values(reply.result)
        self._elements += len(reply.result) if isinstance(reply.result, tuple) else 0
        self._operations[place] = self._model.answered(operation, is_refused=reply.is_refusal)
        return self._operations[place]

    async def _execute(
        self, client: str, container: str, words: tuple[str, ...], timeout_s: float
    ) -> Outcome:
        """Run a command. After the timeout it goes on, and counts as open until it ends."""
        ends: list[Outcome] = []

        async def execute() -> None:
            ends.append(await self._docker.execute(container, words, COMMAND_S))

        if self._tasks.is_closed:  # the run ends early, and has cancelled this client's last command first
            raise asyncio.CancelledError
        running = self._open.setdefault(client, set())
        running.add(task := self._tasks.start(execute(), f"a command of {client}"))
        task.add_done_callback(running.discard)
        await asyncio.wait([task], timeout=timeout_s)
        return ends[0] if ends else Outcome(-1, f"{NO_ANSWER} {timeout_s:g} s")

    # -- the final reads --------------------------------------------------------------------------

    async def _final_reads(self, unsettled: Callable[[], str]) -> FinalReads:
        reason = unsettled()
        last = {one.container: one for one in await asyncio.gather(*map(self._final_read, self.spec.sources))}
        answers = {name: one for name, one in last.items() if one.outcome == "ok"}
        down = tuple([name for name in last if name not in answers and await self._is_down(name)])
        silent = {name: one.said for name, one in last.items() if name not in (*answers, *down)}
        return FinalReads(answers, silent, down, reason or unsettled())

    async def _final_read(self, container: str) -> OperationResult:
        """Read once. If reads take items, read until none is left, or more came than there can be."""
        for _ in range(len(self._operations) if self._model.read_takes else 1):
            if (read := await self._do(container, container, self._model.read, phase="final")).result is None:
                break
        return read

    async def _is_down(self, name: str) -> bool:
        """Return whether a container is known to be removed, to have exited, or to have lost its host."""
        if name not in self._docker.containers or self._docker.has_lost_host(name):
            return True
        answer = await self._docker.ask(name, "GET", "/json")
        return not json.loads(answer.text)["State"]["Running"] if ok(answer) else answer.code == 404
