"""Chooses the feedback for a finding: the requirement of the lab that was violated, and a hint."""

from typing import NamedTuple

from shoal.course.lab import Condition, Lab, LabRunConfig
from shoal.course.maelstrom import steps
from shoal.course.maelstrom.questions import SILENT
from shoal.course.maelstrom.run import BROKEN, FLOOD
from shoal.course.maelstrom.script_player import step_of_finding
from shoal.judge.verdict import Finding

CRASHED = "Your program has ended, or has broken a rule of the protocol or a limit."
NO_ANSWER = "A node refuses or ignores a request that it must carry out."
NO_PROGRESS = "When the faults are over, each node must carry out requests again."
TWO_SENDERS = "two senders"


class StudentFeedback(NamedTuple):
    """Feedback for a student: the violated requirement (``why``) and a likely cause (``hint``).

    If ``why`` is empty, the student sees the `why` and `hint` of the failed condition in lab.yaml instead.
    """

    why: str = ""
    hint: str = ""


def feedback_for_finding(lab: Lab, condition: Condition, finding: Finding) -> StudentFeedback:
    """Return the explanation and hint that a student gets when ``finding`` fails a lab's condition."""
    run = lab.runs[condition.run]
    if finding.kind in (BROKEN, FLOOD):
        if finding.kind not in (condition.without or ()):
            return StudentFeedback(CRASHED)
        return StudentFeedback() if condition.why else StudentFeedback(CRASHED, condition.hint)
    if (step := step_of_finding(run.script, finding)) is not None:
        return _feedback_for_failed_step(lab, condition, step, finding)
    if condition.why:
        return StudentFeedback()
    if finding.kind == SILENT:
        return StudentFeedback(NO_PROGRESS)
    if finding.kind == TWO_SENDERS:
        return StudentFeedback(lab.promises[TWO_SENDERS], condition.hint)
    name = finding.subject if finding.subject in lab.promises else run.workload
    return StudentFeedback(lab.promises[name], condition.hint)


def _feedback_for_failed_step(
    lab: Lab, condition: Condition, step: steps.Question, finding: Finding
) -> StudentFeedback:
    if finding.kind == SILENT and (why := step.silent or lab.silent):
        is_about_silence = isinstance(step, steps.Ask) and not (step.answer or step.unique)
        return StudentFeedback(why, step.hint if is_about_silence else "")
    if step.why:
        return StudentFeedback(step.why, step.hint)
    if condition.why:
        return StudentFeedback(condition.why, step.hint) if step.hint else StudentFeedback()
    if finding.kind == SILENT:
        return StudentFeedback(NO_ANSWER)
    return StudentFeedback(lab.promises[_feedback_key_of_step(step)], step.hint or condition.hint)


def required_feedback_keys(condition: Condition, run: LabRunConfig) -> list[str]:
    """Return the keys that the `promises` section of lab.yaml must define for this condition.

    That section states the lab's requirements in words. It supplies the student's feedback when a condition
    has no `why` text of its own.
    """
    names = [*run.rule_names, *condition.at_most, *condition.at_least]
    for step in run.script:
        if isinstance(step, steps.Question) and not (step.why or step.or_end):
            names.append(_feedback_key_of_step(step))
    if (run.time_limit or run.search) and not run.has_own_requests:
        names.append(run.workload)
    if run.one_sender:
        names.append(TWO_SENDERS)
    return list(dict.fromkeys(names))


def _feedback_key_of_step(step: steps.Question) -> str:
    request_type = str(step.body.get("type"))
    return f"not {request_type}" if isinstance(step, steps.Ask) and step.fails else request_type
