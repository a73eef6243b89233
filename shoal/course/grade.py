"""Decides which checks pass, and how many points that gives."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Literal, NamedTuple

import msgspec

from shoal.course.lab import Check, Condition, Lab
from shoal.course.students import ANSWERS
from shoal.judge.verdict import Finding, Verdict
from shoal.node.model.visible import visible

SEEN_CHARACTERS_MAX = 3000
UNDECIDED = "Not checked, because Shoal could not decide it."


class Outcome(NamedTuple):
    """The verdict on a condition, and how the student is told."""

    verdict: Verdict
    why: str = ""
    """Stands for the condition's own sentence, where that would mislead."""
    replay: str = ""
    """The words after `shoal` that show it again."""


def unmet(seen: str) -> Verdict:
    """Return the verdict on a condition that is not true."""
    return Verdict((Finding("check", seen, 0.0),))


class Mark(msgspec.Struct, frozen=True):
    """The result of one check."""

    name: str
    points_max: int
    state: Literal["passed", "failed", "not checked"]
    why: str = ""
    seen: str = ""
    replay: str = ""
    condition: int = 0
    """Which condition's sentence ``why`` is, from 1; 0 for another sentence."""
    undecided: bool = False
    """It is not checked for lack of evidence, and not because of a check that it needs."""

    @property
    def points(self) -> int:
        """What the student gets."""
        return self.points_max if self.state == "passed" else 0

    def reason(self, program: str = "shoal") -> str:
        """Return all that the student reads about it, in lines."""
        lines = (
            self.why,
            self.seen and f"Seen: {self.seen}",
            self.replay and f"Look: {program} {self.replay}",
        )
        return "\n".join(filter(None, lines))


class Grade(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one submission. It has no date and no path: the same submission gives the same bytes."""

    lab: str
    student: str
    seed: int
    marks: tuple[Mark, ...]
    notes: tuple[str, ...] = ()
    answers: dict[str, str] = {}
    """The facts that the student has written down."""
    digest: str = ""
    """Of all that the grade follows from."""
    remarks: tuple[str, ...] = ()
    """Those of the notes that the teacher should look at."""

    @property
    def points(self) -> int:
        """What the student gets."""
        return sum(mark.points for mark in self.marks)

    @property
    def points_max(self) -> int:
        """The most that a student can get."""
        return sum(mark.points_max for mark in self.marks)

    @property
    def verdict(self) -> Verdict:
        """Failed if a check has failed; otherwise undecided if one is not checked."""
        findings = tuple(
            Finding("check", mark.reason(), 0.0, subject=mark.name)
            for mark in self.marks
            if mark.state == "failed"
        )
        skipped = [mark for mark in self.marks if mark.state == "not checked"]
        # The marks of an earlier Shoal do not say whether they are undecided.
        causes = [mark for mark in skipped if mark.undecided] or ([] if findings else skipped)
        return Verdict(findings, (*dict.fromkeys(f"{mark.why} {mark.seen}".strip() for mark in causes),))

    @property
    def passed(self) -> bool:
        """Whether all checks have passed."""
        return bool(self.verdict)


Examine = Callable[[Condition], Outcome]


def marks(lab: Lab, answers: Mapping[str, str], examine: Examine) -> Iterator[Mark]:
    """Yield the mark of each check. ``examine`` decides all conditions but facts."""
    causes: dict[str, Mark] = {}
    """For each check without points, the one that is to blame."""
    for check in lab.checks:
        if cause := next((causes[name] for name in check.needs if name in causes), None):
            why = f'Not checked, because "{cause.name}" {"is undecided" if cause.undecided else "fails"}.'
            mark = Mark(check.name, check.points, "not checked", why)
        else:
            mark = _mark(check, answers, examine)
        if mark.state != "passed":
            causes[check.name] = cause or mark
        yield mark


def unchecked(lab: Lab, because: str) -> tuple[Mark, ...]:
    """Return the marks of a submission that cannot be checked."""
    why = f"Not checked, because {visible(because)}."
    return tuple(Mark(check.name, check.points, "not checked", why, undecided=True) for check in lab.checks)


def _mark(check: Check, answers: Mapping[str, str], examine: Examine) -> Mark:
    """Return the mark for the first condition that fails, or else for the first that is undecided."""
    mark = Mark(check.name, check.points, "passed")
    for number, condition in enumerate(check.conditions, 1):
        fact = condition.fact
        verdict, why, replay = _fact(condition, answers.get(fact, "")) if fact else examine(condition)
        if verdict.findings:
            seen = _cut(verdict.findings[0].sentence)
            return Mark(
                check.name, check.points, "failed", why or condition.why, seen, replay, 0 if why else number
            )
        if verdict.undecided and not mark.undecided:
            seen = _cut(verdict.undecided[0])
            mark = Mark(check.name, check.points, "not checked", UNDECIDED, seen, replay, undecided=True)
    return mark


def _cut(seen: str) -> str:
    return visible(seen[:SEEN_CHARACTERS_MAX])


def _fact(condition: Condition, answer: str) -> Outcome:
    if not answer:
        return Outcome(unmet(""), f'{ANSWERS} has no answer for "{condition.fact}".')
    seen = f'your answer for "{condition.fact}" is {answer}'
    return Outcome(Verdict() if fits(condition, answer) else unmet(seen))


def fits(condition: Condition, value: object) -> bool:
    """Return whether a value is as `is`, `is_not` and `contains` say. Capital letters make no difference."""
    text = shown(value).casefold()
    return (
        (condition.equals is None or text == shown(condition.equals).casefold())
        and (condition.is_not is None or text != shown(condition.is_not).casefold())
        and condition.contains.casefold() in text
    )


def shown(value: object) -> str:
    """Return a value of JSON as a text; "" for null, and for an empty list or object."""
    return "" if value in (None, [], {}) else value if isinstance(value, str) else json.dumps(value)
