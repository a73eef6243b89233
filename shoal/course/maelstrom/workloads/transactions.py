"""txn-list-append and txn-rw-register: multi-operation transactions on a key-value map.

An operation is ["r", key, null], ["w", key, value] or ["append", key, value]. The response repeats the
operations, with the values that were read filled in. Each value is written to its key only once.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from shoal.course.maelstrom.messages import Body, MalformedMessage
from shoal.course.maelstrom.workloads.workload import (
    Options,
    Request,
    VerdictWithStatistics,
    Workload,
    require_response_field,
)
from shoal.judge.by_model.databases import implied_isolation_level, level_forbids_anomaly
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import JudgeOptions
from shoal.judge.history import Operation
from shoal.judge.isolation.anomalies import OF_VALUES
from shoal.judge.isolation.levels import STRICT
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.values import short_repr, with_distinct_booleans
from shoal.judge.verdict import Finding, Verdict

KEY_COUNT = 5
"""How many keys are in use at a time: the default of --key-count."""

FINDINGS_MAX = 3
STALE_READ = "G-single-realtime"
"""The anomaly of an append that later reads lack."""

Step = tuple[str, Any, Any]
Steps = tuple[Step, ...]


class TransactionWorkload(Workload):
    """The base class of both transaction workloads: generates random transactions, and judges them."""

    write = ""
    """The name of the operation that writes."""
    judge_by_value: Callable[[Sequence[Operation]], Verdict]

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._keys = list(range(self.options.key_count or KEY_COUNT))
        self._writes = dict.fromkeys(self._keys, 0)
        """How many values were written to each key."""

    def next_request(self, client: str) -> Request:
        steps = tuple(
            self._random_operation() for _ in range(self.rng.randint(1, self.options.max_txn_length))
        )

        def parse_answer(answer: Body) -> Steps:
            return _validate_response_operations(
                steps, require_response_field(answer, "txn", list), has_lists=self.write == "append"
            )

        return Request("txn", {"type": "txn", "txn": steps}, argument=steps, read_answer=parse_answer)

    @classmethod
    def make_judge_options(cls, options: Options) -> JudgeOptions:
        return JudgeOptions(isolation=options.consistency_models)

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        """Judge the transactions against each consistency model that the run's options require."""
        judged = judge(self.model, operations, self.make_judge_options(self.options))
        verdict, models = judged.verdict, ", ".join(self.options.consistency_models)
        figures = {"checked": f"values that were read; {models}{' not decided' if verdict.undecided else ''}"}
        if judged.isolation and judged.isolation.strongest:
            figures["the history allows"] = " and ".join(judged.isolation.strongest)
        findings = self._findings_for_anomaly(verdict.findings[0], operations) if verdict.findings else ()
        return VerdictWithStatistics(findings, verdict.undecided, figures)

    def _findings_for_anomaly(self, anomaly: Finding, operations: Sequence[Operation]) -> tuple[Finding, ...]:
        """Convert a transaction isolation anomaly into the simpler findings that labs check for.

        Where possible, report reads of wrong values, such as an "aborted read", because they are easier to
        understand than a dependency cycle.
        """
        models = self.options.consistency_models
        wrong_values = [
            finding
            for finding in self.judge_by_value(operations).findings
            if any(level_forbids_anomaly(model, OF_VALUES.get(finding.kind, STALE_READ)) for model in models)
        ]
        if wrong_values:
            return tuple(wrong_values[:FINDINGS_MAX])
        is_strict = STRICT in map(implied_isolation_level, models)
        return (replace(anomaly, kind="not strict-serializable" if is_strict else "contradiction"),)

    def _random_operation(self) -> Step:
        at = self.rng.randrange(len(self._keys))
        key = self._keys[at]
        if self.rng.random() < 0.5:
            return "r", key, None
        self._writes[key] += 1
        value = self._writes[key]
        if value >= self.options.max_writes_per_key:
            self._keys[at] = len(self._writes)
            self._writes[self._keys[at]] = 0
        return self.write, key, value


class ListAppendWorkload(TransactionWorkload):
    """The txn-list-append workload."""

    model = "list-append"
    write = "append"
    judge_by_value = staticmethod(judge_lists)


class RwRegisterWorkload(TransactionWorkload):
    """The txn-rw-register workload."""

    model = "rw-register"
    write = "w"
    judge_by_value = staticmethod(judge_registers)


def _validate_response_operations(asked: Steps, answered: list[Any], *, has_lists: bool) -> Steps:
    """Return the operations of a response, validated against the request. Raises MalformedMessage."""
    if len(answered) != len(asked):
        raise MalformedMessage(
            f"the transaction had {len(asked)} operations, and the answer has {len(answered)}"
        )
    steps: list[Step] = []
    for question, answer in zip(asked, answered, strict=True):
        kind, key, value = question
        if (
            not isinstance(answer, list)
            or len(answer) != 3
            or with_distinct_booleans(answer[:2]) != [kind, key]
        ):
            raise MalformedMessage(f"the answer to {short_repr(list(question))} is {short_repr(answer)}")
        if kind != "r" and with_distinct_booleans(answer[2]) != value:
            raise MalformedMessage(
                f"the answer to {short_repr(list(question))} has another value: {short_repr(answer)}"
            )
        read = tuple(answer[2]) if isinstance(answer[2], list) else answer[2]
        elements = read if isinstance(read, tuple) else (read,)
        if any(isinstance(element, (list, dict)) for element in elements):
            raise MalformedMessage(
                f"the answer to {short_repr(list(question))} is {short_repr(answer)}: values are numbers"
            )
        if kind == "r" and read is not None and isinstance(read, tuple) != has_lists:
            wanted = "a list" if has_lists else "one value"
            raise MalformedMessage(
                f"the answer to {short_repr(list(question))} is {short_repr(answer)}: "
                f"a read returns {wanted}, or null"
            )
        steps.append((kind, key, read))
    return tuple(steps)
