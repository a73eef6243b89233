"""The models whose reads show the order of the writes: transactions on lists, and a log."""

from __future__ import annotations

import itertools
import math
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from shoal.judge import Finding, Isolation, Operation, Outcome, Verdict, judge_isolation
from shoal.judge.history import answered
from shoal.judge.logs import judge_logs
from shoal.scenario.models.base import TRANSACTION, Judged, Missing, Request, WorkloadModel, confirmed_writes
from shoal.scenario.models.growing import SetModel
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import Kind, OperationResult

STEPS_MAX = 4
APPENDS_MAX = 32
"""After so many appends, a new key takes the place of a key. So reads stay short."""


class ListAppendModel(WorkloadModel):
    """Transactions append distinct values to the lists under a few keys, and read whole lists."""

    name, functions = "list-append", {"append": "write", "read": "values"}
    optional = {"begin": "write", "commit": "write", "rollback": "write"}
    keys, clients, prints_counts, judges_isolation = 5, 5, True, True

    def __init__(self, *given: Any, **options: Any) -> None:
        super().__init__(*given, **options)
        self._active = [*range(1, self.key_count + 1)]
        self._appends = Counter[int]()

    @classmethod
    def placeholders(cls, function: str) -> set[str]:
        return set() if function in cls.optional else super().placeholders(function)

    def next(self, client: str) -> Request:
        """Choose a transaction. It appends in the order of the keys, which rules out deadlocks."""
        length = self._rng.randint(1, STEPS_MAX) if self.has_transactions else 1
        chosen = [(self._rng.random() < self._reads, self._rng.choice(self._active)) for _ in range(length)]
        appended = iter(sorted(key for reads, key in chosen if not reads))
        steps = tuple(("r", key, None) if reads else self._append(next(appended)) for reads, key in chosen)
        return Request(TRANSACTION, steps)

    def _append(self, key: int) -> tuple[str, int, int]:
        self._appends[key] += 1
        if self._appends[key] == APPENDS_MAX:
            self._active[self._active.index(key)] = max(self._active) + 1
        return "append", key, next(self.values)

    def kind_of(self, function: str, argument: Any) -> Kind:
        return "write" if function == TRANSACTION and any(step[0] != "r" for step in argument) else "read"

    def keys_of(self, write: OperationResult) -> Sequence[Hashable]:
        return [*dict.fromkeys(key for function, key, _ in write.argument if function != "r")]

    def missing(self, operations: Sequence[OperationResult], read: OperationResult) -> Missing:
        seen = set(read.result)
        writes = tuple(
            one
            for one in confirmed_writes(operations)
            if any(step[:2] == ("append", read.key) and step[2] not in seen for step in one.argument)
        )
        return Missing(len(writes), writes)

    def judge(self, history: Sequence[Operation]) -> Judged:
        transactions = [one for one in history if one.function == TRANSACTION]
        committed = answered(transactions, TRANSACTION)
        judged = of_isolation(judge_isolation(self.in_jepsens_form(history)), self.isolation, len(committed))
        if judged.verdict.findings:
            return judged
        if not any(step[0] == "r" for one in committed for step in one.argument):
            reason = "no transaction with a read has committed"
        elif self.has_transactions and not _overlapping(transactions):
            reason = "no two transactions overlapped: add clients, or make every shorter"
        else:
            return judged
        return Judged(Verdict(undecided=(reason,)), "", judged.isolation)

    @classmethod
    def in_jepsens_form(cls, history: Sequence[Operation]) -> list[Operation]:
        """The first and the final reads are transactions of one read."""

        def alone(read: Operation) -> Operation:
            result = (("r", read.key, read.result),) if read.outcome is Outcome.OK else None
            return replace(
                read, function=TRANSACTION, key="", argument=(("r", read.key, None),), result=result
            )

        return [one if one.function == TRANSACTION else alone(one) for one in history]


def of_isolation(found: Isolation, level: str, committed: int) -> Judged:
    """Return the verdict on a claimed level, and a sentence that names the strongest level of the history."""
    verdict = found.verdict(level)
    allows = f"the history allows {' and '.join(found.strongest) or 'no level of isolation'}"
    if broken := found.breaking(level):
        return Judged(verdict, f"not {level}: {', '.join(one.name for one in broken)}; {allows}", found)
    sentence = f"{counted(committed, 'committed transaction')} show no anomaly that {level} forbids; {allows}"
    return Judged(verdict, sentence if verdict else "", found)


def _overlapping(transactions: Sequence[Operation]) -> int:
    """Count the committed transactions that began while another with an answer was running."""
    count, busy_until = 0, -math.inf
    for one in sorted(transactions, key=lambda one: one.begin):
        count += one.outcome is Outcome.OK and one.begin < busy_until
        busy_until = busy_until if one.outcome is Outcome.UNKNOWN else max(busy_until, one.end)
    return count


class LogModel(SetModel):
    """Clients append distinct values. A read returns them in their order, up to some place."""

    name, functions, reads, prints_counts = "log", {"append": "write", "read": "values"}, 0.05, True

    def judge(self, history: Sequence[Operation]) -> Judged:
        """A value's place in a read is its offset."""
        reads = answered(history, self.read)
        if (longest := max(reads, key=lambda one: len(one.result), default=None)) is None:
            return Judged(Verdict(undecided=("no read has succeeded",)))
        others = (one for one in reads if one.result != longest.result[: len(one.result)])
        polls = (
            replace(one, function="poll", argument={"log": 0}, result={"log": [*enumerate(one.result)]})
            for one in (longest, *itertools.islice(others, 1))
        )
        appends = {one.argument: one for one in history if one.function == "append"}
        sends = (replace(one, function="send", key="log", result=None) for one in appends.values())
        verdict, _ = judge_logs([replace(one, server=one.client) for one in (*sends, *polls)])
        begins = (appends[one].begin if one in appends else -math.inf for one in longest.result)
        latest = [-math.inf, *itertools.accumulate(begins, max)]
        early = next((one for one in reads if latest[len(one.result)] > one.end), longest)
        verdict += Verdict(tuple(itertools.islice(_misplaced(appends, early), 1)))
        confirmed = counted(len(answered(history, "append")), "confirmed write")
        return Judged(verdict, f"the log has each of {confirmed} once, and in order" if verdict else "")


def _misplaced(appends: dict[int, Operation], read: Operation) -> Iterator[Finding]:
    """Yield the values of a read that had failed, or stand behind one sent after their answer."""
    latest: Operation | None = None
    for one in filter(None, map(appends.get, read.result)):
        if one.outcome is Outcome.FAILED or one.begin > read.end:
            why = "its append had failed" if one.outcome is Outcome.FAILED else "it was appended only later"
            sentence = f"{read.client} read {one.argument} at {read.end:.2f} s, although {why}"
            yield Finding("failed write that happened", sentence, read.end, (one, read))
        elif latest is not None and one.end < latest.begin:
            sentence = (
                f"the log has {latest.argument} before {one.argument}, although {one.argument} was confirmed "
                f"at {one.end:.3f} s, and {latest.argument} sent only at {latest.begin:.3f} s"
            )
            yield Finding("wrong order", sentence, read.end, (one, latest, read))
        latest = one if latest is None or one.begin > latest.begin else latest
