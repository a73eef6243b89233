"""Ends a Maelstrom run after its faults: makes the final reads, checks recovery, and judges the history.

The recovery check waits, makes final reads, and then sends new requests. If the run has crashes or late
duplicates, it injects these once more while the clients are idle, and repeats those steps. It ends with
another wait and another round of final reads. Each round is judged at once, because later requests and
restarts could repair the damage that it shows.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace

from shoal.course.maelstrom.applied_failures import explain_rejected_request_that_took_effect
from shoal.course.maelstrom.clients import ClientPool
from shoal.course.maelstrom.questions import SILENT
from shoal.course.maelstrom.result import FaultEvent
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.workloads.workload import LAST_READ, VerdictWithStatistics, Workload
from shoal.judge.history import History, Operation, Outcome
from shoal.judge.verdict import Finding
from shoal.node.interfaces import Clock

NEMESIS = "nemesis"
"""The client name under which faults appear in the history that a lab's rule gets."""
EARLY_S = 1.5


@dataclass(eq=False, repr=False)
class EndOfRunChecker:
    """The phase of a Maelstrom run after its faults: final reads, a check of recovery, and the verdict.

    ``_history`` has the workload's requests, and ``_scripted`` has the requests of a lab's scripted steps.
    """

    _settings: Settings
    _workload: Workload
    _clients: ClientPool
    _clock: Clock
    _history: History
    _scripted: History
    _changes: list[FaultEvent]
    _final: range = range(0)
    """Where the latest round of final reads lies in the history."""

    @property
    def history_to_judge(self) -> tuple[Operation, ...]:
        """The clients' operations, prepared for judging.

        A run may read the nodes' final state several times. Only the most recent round keeps its status as
        final reads; earlier rounds are relabelled as ordinary reads.
        """
        return tuple(
            replace(operation, function="read")
            if operation.function == LAST_READ and index not in self._final
            else operation
            for index, operation in enumerate(self._history)
        )

    async def judge_after_recovery_wait(self, rest_s: float) -> VerdictWithStatistics:
        """Give the nodes ``rest_s`` seconds to recover from faults, and then judge the history so far.

        If the workload has final reads, they are made after the wait. A node that does not answer them fails
        the run.
        """
        await self._clock.sleep(rest_s)
        if not self._workload.has_last_requests:
            return self.judge_history()
        first = len(self._history)
        silent = await self._clients.send_final_requests(self._workload)
        self._final = range(first, len(self._history))
        judgement = self.judge_history()
        unanswered = (Finding(SILENT, f"{node} does not answer the last reads", 0.0) for node in silent)
        return replace(judgement, findings=(*judgement.findings, *unanswered))

    async def judge_early_or_after(self, rest_s: float) -> VerdictWithStatistics:
        """Judge the history after a short wait. Unless it passes, judge it anew after all of ``rest_s``.

        Most nodes recover at once, and simulating their idle time would be much of the cost of a short run.
        """
        early = await self.judge_after_recovery_wait(EARLY_S)
        return early or await self.judge_after_recovery_wait(rest_s - EARLY_S)

    async def check_recovery_and_judge(self, disturb: Callable[[], Awaitable[bool]]) -> VerdictWithStatistics:
        """Check that the nodes have recovered: they return all acknowledged writes, and accept new requests.

        If they have, the callback ``disturb`` may inject more faults while the clients are idle. If it
        returns True, the check is repeated. Raises ProgramFailure.
        """
        judgement = await self._check_recovery()
        if not judgement.findings and await disturb():
            judgement = await self._check_recovery()
        if judgement.findings:
            return judgement
        return await self.judge_after_recovery_wait(
            self._settings.recovery_s if self._workload.has_last_requests else 0.0
        )

    async def _check_recovery(self) -> VerdictWithStatistics:
        healed_at = self._clock.now()
        self._changes.append(FaultEvent(healed_at, "all faults are over", "heal"))
        judgement = await self.judge_after_recovery_wait(self._settings.recovery_s)
        if judgement.findings or not (failed := await self._clients.probe_for_stuck_node(self._workload)):
            return judgement
        first, last = failed[0], failed[-1]
        sentence = (
            f"all faults were over at {healed_at:.2f} s, but {first.server} confirms none of {len(failed)} "
            f"{first.function} requests between {first.begin:.2f} s and {last.begin:.2f} s"
        )
        return replace(judgement, findings=(Finding(SILENT, sentence, last.begin, tuple(failed)),))

    def judge_history(self) -> VerdictWithStatistics:
        """Judge the history with the workload's checks, and with the lab's custom rule if there is one."""
        operations = self.history_to_judge
        judgement = self._judge_operations(operations)
        explained = explain_rejected_request_that_took_effect(
            judgement, operations, self._clients.error_codes, self._judge_operations
        )
        return replace(judgement, findings=explained.findings)

    def _judge_operations(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        judgement = self._workload.judge_history(operations)
        if self._settings.rule is None:
            return judgement
        verdict = self._settings.rule(self._whole_history(operations)) + judgement
        return replace(judgement, findings=verdict.findings, undecided=verdict.undecided)

    def _whole_history(self, operations: Sequence[Operation]) -> list[Operation]:
        """Return the workload's requests, the script's requests and the faults, sorted by start time."""
        whole = list(operations)
        for index in self._final:
            whole[index] = replace(whole[index], phase="final")
        whole += self._scripted
        for change in self._changes:
            if change.kind != "note":
                at = change.at_s
                whole.append(
                    Operation(NEMESIS, change.kind, "", change.text, None, at, at, Outcome.OK, change.node)
                )
        return sorted(whole, key=lambda operation: operation.begin)
