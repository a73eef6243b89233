"""Judges a generated history as a run does: as that of a workload, or as lines that clients have printed."""

import json
import random
from collections.abc import Sequence
from dataclasses import replace
from types import SimpleNamespace

from shoal.judge.by_model.terms import FinalState
from shoal.judge.verdict import Line, Verdict
from shoal.runs.checks.rules import LATE_S, check_output_against_rule
from shoal.runs.checks.workload_history import judge_workload
from shoal.runs.disk_context import append_disk_fault_remarks
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.results.acceptance import with_accepted_failures
from shoal.scenario.results.outcomes import Claim
from shoal.scenario.results.result import Result
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.rules import ScenarioRule
from shoal.testbed.transcript import ContainerOutput
from tests.tools.known_truth.histories.store import Call

FRONT_ENDS = ("workload", "printed", "printed live")
NO_FIRST_START = SimpleNamespace(files_lost_in=lambda faults: ())


def judged(
    front_end: str, model: str, calls: Sequence[Call], accepted: Sequence[str] = (), faults=()
) -> Result:
    """Return the result of a run that has only this history."""
    if model == "list-append":
        calls = [_as_transaction(call) for call in calls]
    if front_end == "workload":
        verdict = _as_workload(model, calls, bool(accepted))
    else:
        verdict = _as_printed(model, calls, bool(accepted), LATE_S if front_end == "printed live" else 0.0)
    findings = tuple(append_disk_fault_remarks(each, faults, NO_FIRST_START) for each in verdict.findings)
    outcome = Claim("history is right", model).judged(replace(verdict, findings=findings))
    return with_accepted_failures(Result(title="", world="", seed=0).with_outcomes([outcome]), accepted)


def _as_transaction(call: Call) -> Call:
    if call.function == "txn" or (call.is_final and call.function == "read"):
        return call
    is_read = call.function == "read"
    asked = ("r", call.key, None) if is_read else ("append", call.key, call.argument)
    done = ("r", call.key, call.result) if is_read else asked
    return replace(call, function="txn", key=None, argument=(asked,), result=(done,))


def _as_workload(model: str, calls: Sequence[Call], finds_all_bugs: bool) -> Verdict:
    spec = ScenarioTraffic(source=("db",), model=model)
    recording = WorkloadRecording(spec, spec.create_workload_model(random.Random(0)), spec.name, 0.0, 1.0)
    for call in calls:
        container = f"db{call.client}" if call.is_final else "db"
        operation = OperationResult(
            client=container if call.is_final else f"db{call.client}",
            container=container,
            function=call.function,
            kind=recording.model.kind_of(call.function, call.argument),
            key=call.key,
            argument=call.argument,
            result=call.result if call.outcome == "ok" else None,
            began=call.began,
            ended=call.ended,
            outcome=call.outcome,
            phase="final" if call.is_final else "run",
        )
        recording.operations.append(operation)
    recording.ending = FinalState(settle_s=1.0, is_intact=True) if model != "lock" else None
    return judge_workload(recording, finds_all_bugs=finds_all_bugs).verdict


def _as_printed(model: str, calls: Sequence[Call], finds_all_bugs: bool, late_s: float) -> Verdict:
    lines = []
    for number, call in enumerate(calls):
        begin = {"begin": number, "function": call.function, "key": call.key, "argument": call.argument}
        end = {"end": number, "result": call.result, "outcome": call.outcome}
        for at, record in ((call.began, begin), (call.ended, end)):
            lines.append(Line(at=at, who=f"db{call.client}", what=json.dumps(record)))
    lines.sort(key=lambda line: line.at)
    printed, rule = ContainerOutput(lines=tuple(lines), late_s=(0.0,) * len(lines)), ScenarioRule(model=model)
    end_s = lines[-1].at
    return check_output_against_rule(rule, printed, end_s, late_s, finds_all_bugs=finds_all_bugs)[0].verdict
