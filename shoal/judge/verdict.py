"""The answer of the judge: right, wrong, or not decided, with a sentence for each reason."""

from __future__ import annotations

import enum
from dataclasses import dataclass
from typing import Literal

from shoal.judge.history import Operation

SENTENCES_MAX = 10
"""How many sentences the text of a verdict has. ``findings`` has all."""

FindingKind = Literal[
    "impossible answer", "contradiction", "value from nowhere", "failed write that happened",
    "stale value", "lost write", "doubled write", "impossible sum", "wrong sum",
    "removed element", "item dequeued twice", "lost item", "wrong order", "two holders",
    "invented value", "refused value", "doubled value", "lost value", "missing value",
    "two messages", "doubled message", "lost message", "skipped message", "backwards",
    "doubled append", "lost append", "own write ignored", "aborted read", "intermediate read",
    "contradicting lists", "malformed answer", "not strict-serializable",
    "wrong echo", "doubled id",
    "printed", "printed too often", "printed too seldom",
]  # fmt: skip
"""All that Shoal's judges can find. Labs name these words, and one that is not here is refused."""


class Decision(enum.Enum):
    """What the judge has decided."""

    RIGHT = "right"
    WRONG = "wrong"
    UNDECIDED = "not decided"


@dataclass(frozen=True, slots=True)
class Finding:
    """One thing that the program did wrong."""

    kind: FindingKind
    """A few words, such as "stale value" or "lost write"; the same for all findings of one kind."""
    sentence: str
    """What happened, with times and names."""
    at: float
    """When it showed, in seconds."""
    operations: tuple[Operation, ...] = ()
    """The operations that contradict each other, if it is about operations."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """It is true only if everything was judged and is right: ``assert linearizable(history, Register())``."""

    findings: tuple[Finding, ...] = ()
    """The first comes first."""
    undecided: tuple[str, ...] = ()
    """Sentences that say what could not be judged, and why."""

    @property
    def decision(self) -> Decision:
        """Wrong if anything is wrong; not decided if nothing is, but a part could not be judged."""
        if self.findings:
            return Decision.WRONG
        return Decision.UNDECIDED if self.undecided else Decision.RIGHT

    def __bool__(self) -> bool:
        return self.decision is Decision.RIGHT

    def __str__(self) -> str:
        sentences = [f"{finding.kind}: {finding.sentence}" for finding in self.findings]
        sentences += [f"not decided: {reason}" for reason in self.undecided]
        if len(sentences) > SENTENCES_MAX:
            sentences[SENTENCES_MAX:] = [f"and {len(sentences) - SENTENCES_MAX} more"]
        return "\n".join(sentences) or "right"

    __repr__ = __str__  # pytest prints it when an assertion fails
