"""Defines the reply of a guest that has run answer.sh."""

from dataclasses import dataclass

from shoal.course.guest.messages import MetGaps


@dataclass(frozen=True, slots=True)
class ScriptEnded:
    """The output of a script, and notes for the student. Each later request to the guest is a Condition."""

    output: bytes
    notes: list[str]
    gaps: MetGaps = MetGaps()  # noqa: RUF009 - it is frozen
    has_reached_end: bool = False
