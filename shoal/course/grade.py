"""Decides which checks pass, and how many points a submission gets."""

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Literal, NamedTuple

import msgspec

from shoal.course.answer_comparison import contains, is_same_value
from shoal.course.lab import Condition, Lab, LabCheck
from shoal.course.students import ANSWERS
from shoal.judge.verdict import Finding, Verdict
from shoal.node.model.visible import escape_control_characters

SEEN_CHARACTERS_MAX = 3000
UNDECIDED = "Not checked, because Shoal could not decide it."
HINT = "Hint (a common cause, which may not be yours):"


class ConditionOutcome(NamedTuple):
    """The verdict on one condition of a lab's check, with feedback for the student."""

    verdict: Verdict
    why: str = ""
    """Feedback that overrides the condition's `why`, where that would mislead."""
    replay: str = ""
    """The arguments of the `shoal` command that replays the run."""
    hint: str = ""
    """A likely cause of the failure. If ``why`` is empty, the condition's own `hint` is shown instead."""
    look: str = ""
    """The shell command that shows the packet at which the condition has failed."""
    is_suspect: bool = False
    """Whether it is undecided because it passes only with access to the tests, or with a lucky start."""


def failed_condition_verdict(seen: str, subject: str = "") -> Verdict:
    """Return a failed verdict for a condition. ``seen`` describes what was observed instead."""
    return Verdict((Finding("check", seen, 0.0, subject=subject),))


class LabCheckResult(msgspec.Struct, frozen=True):
    """The result of one check of a lab: whether the student passed it, its points, and the feedback."""

    name: str
    points_max: int
    state: Literal["passed", "failed", "not checked"]
    why: str = ""
    seen: str = ""
    replay: str = ""
    condition: int = 0
    """The number of the condition that ``why`` comes from, counted from 1; 0 for other feedback."""
    undecided: bool = False
    """Whether the check is "not checked" for lack of evidence, and not because a prerequisite has failed."""
    hint: str = ""
    """A likely cause of the failure. Unlike ``why`` and ``seen``, it is a guess."""
    look: str = ""
    """The shell command that shows the lost or the wrongly delivered packet."""
    is_suspect: bool = False
    """Whether it is undecided because it passes only with access to the tests, or with a lucky start."""

    @property
    def points(self) -> int:
        """The points awarded: all if the check passed, else 0."""
        return self.points_max if self.state == "passed" else 0

    @property
    def shown_points(self) -> str:
        """The points for a reader; "?" if the check is undecided."""
        return "?" if self.undecided else str(self.points)

    def student_feedback(self, program: str = "shoal") -> str:
        """Return the student's feedback: the rule, what was observed, a hint, and the replay command."""
        lines = (
            self.why,
            self.seen and f"Seen: {self.seen}",
            self.hint and f"{HINT} {self.hint}",
            self.replay and f"Look: {program} {self.replay}",
            self.look and f"Look: {self.look}",
        )
        return "\n".join(filter(None, lines))


class Grade(msgspec.Struct, frozen=True, kw_only=True):
    """The grade of one student's submission, with the result of each check.

    It contains no timestamps or file paths, so grading the same submission again gives identical output.
    """

    lab: str
    student: str
    seed: int
    marks: tuple[LabCheckResult, ...]
    notes: tuple[str, ...] = ()
    answers: dict[str, str] = {}
    """The student's answers from answers.yaml."""
    digest: str = ""
    """The hash of the grading job, used as the cache key; "" if it must be graded again."""
    remarks: tuple[str, ...] = ()
    """The subset of ``notes`` that the teacher should review."""
    real_programs: bool = False
    """Whether answer.sh was graded again with real programs. A note says why, and which run counts."""

    @property
    def needs_review(self) -> bool:
        """Whether a check is undecided, so that ``points`` is only a lower bound."""
        return any(mark.undecided for mark in self.marks)

    @property
    def points_undecided(self) -> int:
        """The points that are neither awarded nor lost."""
        return sum(mark.points_max for mark in self.marks if mark.undecided)

    @property
    def review_notice(self) -> str:
        """The sentence that marks a grade as incomplete; "" if all checks are decided."""
        if not self.needs_review:
            return ""
        return (
            f"Needs review: {self.points_undecided} of {self.points_max} points are undecided, and not lost."
        )

    @property
    def points(self) -> int:
        """The total points awarded."""
        return sum(mark.points for mark in self.marks)

    @property
    def points_max(self) -> int:
        """The maximum possible points."""
        return sum(mark.points_max for mark in self.marks)

    @property
    def verdict(self) -> Verdict:
        """The verdict on the whole submission.

        It is "failed" if any check failed. Otherwise it is "undecided" if any check could not be carried out,
        and "passed" if all checks passed.
        """
        findings = tuple(
            Finding("check", mark.student_feedback(), 0.0, subject=mark.name)
            for mark in self.marks
            if mark.state == "failed"
        )
        skipped = [mark for mark in self.marks if mark.state == "not checked"]
        # Marks written by older versions of Shoal lack the `undecided` flag.
        causes = [mark for mark in skipped if mark.undecided] or ([] if findings else skipped)
        return Verdict(findings, (*dict.fromkeys(f"{mark.why} {mark.seen}".strip() for mark in causes),))

    @property
    def passed(self) -> bool:
        """Whether all checks have passed."""
        return bool(self.verdict)


Examine = Callable[[Condition], ConditionOutcome]


def run_lab_checks(
    lab: Lab,
    answers: Mapping[str, str],
    examine: Examine,
    progress: Callable[[str], None] = lambda text: None,
) -> Iterator[LabCheckResult]:
    """Run a lab's checks in order, and yield the result of each.

    A condition about a written answer is compared with the student's ``answers``. All other conditions are
    passed to the callback ``examine``.
    """
    causes: dict[str, LabCheckResult] = {}
    """For each check that did not pass, the mark of the check that is the root cause."""
    for number, check in enumerate(lab.checks, 1):
        progress(f"check {number} of {len(lab.checks)}")
        unmet = [causes[name] for name in check.needs if name in causes]
        if cause := min(unmet, key=lambda mark: mark.undecided, default=None):  # a failure comes first
            why = f'Not checked, because "{cause.name}" {"is undecided" if cause.undecided else "fails"}.'
            mark = LabCheckResult(check.name, check.points, "not checked", why, undecided=cause.undecided)
        else:
            mark = _grade_check(check, answers, examine)
            cause = next((causes[name] for name in check.after if name in causes), None)
            if cause and mark.state == "failed":
                why = f'{mark.why} This can follow from "{cause.name}": begin there.'
                mark = msgspec.structs.replace(mark, why=why)
        if mark.state != "passed":
            causes[check.name] = cause if cause and cause.undecided == mark.undecided else mark
        yield mark


def results_with_all_checks_skipped(lab: Lab, because: str) -> tuple[LabCheckResult, ...]:
    """Return a "not checked" result for every check of a lab, with ``because`` as the reason."""
    why = f"Not checked, because {escape_control_characters(because)}."
    return tuple(
        LabCheckResult(check.name, check.points, "not checked", why, undecided=True) for check in lab.checks
    )


def _grade_check(check: LabCheck, answers: Mapping[str, str], examine: Examine) -> LabCheckResult:
    """Evaluate the conditions of one lab check, and return the check's result.

    The feedback comes from the first condition that fails, or else from the first that is undecided.
    """
    mark = LabCheckResult(check.name, check.points, "passed")
    for number, condition in enumerate(check.conditions, 1):
        fact = condition.fact
        outcome = _check_written_answer(condition, answers.get(fact, "")) if fact else examine(condition)
        verdict, why, replay, hint, look, is_suspect = outcome
        if verdict.findings:
            seen = _truncate(verdict.findings[0].sentence)
            failed = LabCheckResult(
                check.name, check.points, "failed", why, seen, replay, hint=hint, look=look
            )
            if why:
                return failed
            return msgspec.structs.replace(failed, why=condition.why, condition=number, hint=condition.hint)
        if verdict.undecided and not mark.undecided:
            seen = _truncate(verdict.undecided[0])
            mark = LabCheckResult(
                check.name, check.points, "not checked", UNDECIDED, seen, replay, undecided=True, hint=hint
            )
            mark = msgspec.structs.replace(mark, is_suspect=is_suspect)
    return mark


def _truncate(seen: str) -> str:
    return escape_control_characters(seen[:SEEN_CHARACTERS_MAX])


def _check_written_answer(condition: Condition, answer: str) -> ConditionOutcome:
    if not answer:
        return ConditionOutcome(
            failed_condition_verdict(""), f'{ANSWERS} has no answer for "{condition.fact}".'
        )
    seen = f'your answer for "{condition.fact}" is {answer}'
    return ConditionOutcome(
        Verdict() if satisfies_condition(condition, answer) else failed_condition_verdict(seen)
    )


def satisfies_condition(condition: Condition, value: object) -> bool:
    """Return whether a value meets the `is`, `is_not`, `contains` and `below` fields of a lab's condition.

    Letter case and different notations of the same address are ignored.
    """
    text = format_value(value)
    return (
        (condition.equals is None or is_same_value(text, format_value(condition.equals)))
        and (condition.is_not is None or not is_same_value(text, format_value(condition.is_not)))
        and contains(text, condition.contains)
        and (condition.below is None or _is_number_below(text, condition.below))
    )


def _is_number_below(text: str, limit: int) -> bool:
    try:
        return float(text or 0) < limit
    except ValueError:
        return False


def format_value(value: object) -> str:
    """Format a JSON value as text; "" for null, and for an empty list or object."""
    if value in (None, [], {}):
        return ""
    return value if isinstance(value, str) else json.dumps(value)
