"""Defines the verdict (passed, failed or undecided) and the findings behind it.

Judges, scenarios, scripts, Maelstrom runs and labs all produce a Verdict. Exit codes and the JSON, JUnit and
HTML reports take the result only from that Verdict.
"""

import enum
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, Literal

import msgspec

from shoal.judge.history import Operation
from shoal.system.masking.known import known_secrets

MESSAGES_MAX = 10
"""The maximum number of messages in ``str(verdict)``. ``findings`` has them all."""

FindingKind = Literal[
    "impossible answer", "contradiction", "value from nowhere", "failed write that happened",
    "stale value", "lost write", "doubled write", "impossible sum", "wrong sum",
    "removed element", "item dequeued twice", "lost item", "wrong order", "two holders",
    "invented value", "refused value", "doubled value", "lost value", "missing value",
    "two messages", "doubled message", "lost message", "skipped message", "backwards",
    "doubled append", "lost append", "own write ignored", "aborted read", "intermediate read",
    "contradicting lists", "malformed answer", "not strict-serializable", "anomaly",
    "wrong echo", "doubled id",
    "printed", "printed too often", "printed too seldom",
]  # fmt: skip
"""Every kind of finding that the judges report. Labs refer to these names; an unknown name is rejected."""
MaelstromKind = Literal[
    FindingKind, "broken program", "flood", "no answer", "not available", "unexpected answer", "two senders",
    "broken rule",
]  # fmt: skip
"""Every kind of finding in a Maelstrom run."""
ScenarioKind = Literal[
    "invariant", "step", "traffic", "recovery", "crash", "judge", "exit", "watch", "replicas differ",
    "assertion",
]  # fmt: skip
"""The parts of a scenario or script that can fail. A "crash" is Shoal's, and an "exit" a program's."""
Word = Literal["passed", "failed", "undecided"]
EXIT_CODES: dict[Word, int] = {"passed": 0, "failed": 1, "undecided": 3}
"""Exit code 2 is reserved for invalid input."""


class Decision(enum.Enum):
    """The three possible results of a verdict."""

    RIGHT = "right"
    WRONG = "wrong"
    UNDECIDED = "not decided"


WORDS: dict[Decision, Word] = {
    Decision.RIGHT: "passed",
    Decision.WRONG: "failed",
    Decision.UNDECIDED: "undecided",
}


class Undecided(Exception):
    """The evidence is too incomplete to pass or fail the program. The message gives the reason."""


class Line(msgspec.Struct, frozen=True, kw_only=True):
    """One line of a log. ``who`` is "scenario", or the name of a node or container."""

    at: float
    who: str
    what: str


@dataclass(frozen=True, slots=True)
class Harm:
    """When the damage behind a finding was done, which can be long before it was found, and by what."""

    since: float
    until: float
    seen_at: float
    """The moment that reports show: the first sign of the damage, such as a failed request."""
    is_lasting: bool = False
    """Whether something worked or existed at ``since``, and is broken or gone from then on."""
    written_at: float | None = None
    """When the lost write was confirmed, if no read has ever returned it."""
    steps: tuple[int, ...] = ()
    """The timeline positions of the fault that is shown to be the cause, one for each of its targets."""
    remark: str = ""
    """The lines about the cause with which the finding's message ends."""
    first_start_files: tuple[str, ...] = ()
    """The files that only the first start wrote, and that a power failure before the harm has damaged."""


@dataclass(frozen=True, slots=True)
class BugName:
    """The parts of the id of one bug. Without a ``kind``, all but the place are those of its finding."""

    kind: str
    place: str
    """What tells the bug from others of its kind; "" stands for all of them."""
    cause: str = ""
    symptom: str = ""


@dataclass(frozen=True, slots=True)
class Finding:
    """One violation that a run or a judge has found, with its evidence."""

    kind: Literal[MaelstromKind, ScenarioKind, "check", "undecided"]
    """A few words, such as "stale value" or "invariant"; the same for all findings of one kind."""
    sentence: str
    """The message for the user, with times and names."""
    at: float
    """When the violation became visible, in seconds."""
    operations: tuple[Operation, ...] = ()
    """The operations that contradict each other, if it is about operations."""
    subject: str = ""
    """The invariant, step, traffic, rule or check that it is about."""
    packets: tuple[Line, ...] = ()
    """The last packet trace lines before the violation, if the world records them."""
    exchanges: tuple[Line, ...] = ()
    """The nodes' last exchanges with stores and each other before it, if the world records them."""
    printed: tuple[Line, ...] = ()
    """The last lines that containers printed before it. ``who`` is the container."""
    judged_as: str = field(default="", compare=False)
    """The judge's own kind, such as "lost write", if a scenario reports it as "traffic" or "judge"."""
    cause: str = field(default="", compare=False)
    """What went wrong, without times or values. A search treats findings with equal causes as one failure."""
    statement: str = field(default="", compare=False)
    """The message without the preceding fault and the advice for scenario files; "" if it has neither."""
    is_certain: bool = field(default=False, compare=False)
    """Whether a faster machine would give this finding, too."""
    is_unknown: bool = field(default=False, compare=False)
    """Whether Shoal could not get the result of the step or request. That makes the run undecided."""
    harm: Harm | None = field(default=None, compare=False)
    symptom: str = field(default="", compare=False)
    """What else narrows the failure's id, such as the error that a client has got."""
    doubts: tuple[str, ...] = field(default=(), compare=False)
    """What its check could not judge. These reasons matter only once the user has accepted the finding."""
    exit_digest: str = field(default="", compare=False)
    """If a program has exited by itself: the digest of its exit code and its error report."""
    names: tuple[BugName, ...] = field(default=(), compare=False)
    """The bug that it shows, followed by others that can look the same. Accepting any of them accepts it."""
    given_id: str = field(default="", compare=False)
    """The id that `shoal try` has given it, if a saved finding has shown it again."""

    @property
    def harm_seen_at(self) -> float:
        """The moment whose events, messages and output explain the finding."""
        return self.harm.seen_at if self.harm else self.at

    @property
    def labelled(self) -> str:
        """The finding as text: its kind, followed by its message."""
        return f"{self.kind}: {self.sentence.removeprefix(f'the {self.kind}: ')}"

    @property
    def text(self) -> str:
        """The finding's message. This alias of ``sentence`` matches the key in a scenario's JSON result."""
        return self.sentence

    @property
    def name(self) -> str:
        """The name of the invariant, step or check that failed.

        This alias of ``subject`` matches the key in a scenario's JSON result.
        """
        return self.subject

    def with_doubts(self, *doubts: str) -> Finding:
        """Return the finding with further reasons why accepting it leaves the run undecided."""
        return replace(self, doubts=(*self.doubts, *doubts))


@dataclass(frozen=True, slots=True)
class DiscountedFinding:
    """A finding that does not fail its run, because Shoal or the machine may have caused it."""

    finding: Finding
    cause: str
    """A message on what may have caused it; "" if the finding's own message says so."""
    reason: str
    """The entry of ``Verdict.undecided`` that stands for it."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of judging. Truthy only if it passed: ``assert linearizable(history, Register())``."""

    findings: tuple[Finding, ...] = ()
    """The violations, earliest first."""
    undecided: tuple[str, ...] = ()
    """Messages on what could not be judged, and why."""
    discounted: tuple[DiscountedFinding, ...] = field(default=(), compare=False, kw_only=True)
    """The findings that do not count. Each also has a message in ``undecided``."""

    @property
    def decision(self) -> Decision:
        """The overall result as an enum member.

        It is WRONG if there are findings, UNDECIDED if there are none but some check was inconclusive, and
        RIGHT otherwise.
        """
        if self.findings:
            return Decision.WRONG
        return Decision.UNDECIDED if self.undecided else Decision.RIGHT

    @property
    def word(self) -> Word:
        """The decision as reports print it: "passed", "failed" or "undecided"."""
        return WORDS[self.decision]

    @property
    def exit_code(self) -> int:
        """The exit code of a command with this verdict."""
        return EXIT_CODES[self.word]

    def require(self) -> None:
        """Raise AssertionError if the verdict is "failed", and Undecided if it is "undecided"."""
        if self.findings:
            raise AssertionError(str(self))
        if self.undecided:
            raise Undecided(known_secrets.mask_text("\n".join(self.undecided)))

    def as_json(self) -> dict[str, Any]:
        """Return the fields common to all `--json` output that has a verdict."""
        return {"passed": bool(self), "verdict": self.word, "undecided": list(self.undecided)}

    def __add__(self, other: Verdict) -> Verdict:
        """Join two verdicts. The sum passes only if both do."""
        discounted = {entry.reason: entry for entry in (*self.discounted, *other.discounted)}
        return Verdict(
            (*self.findings, *other.findings),
            (*dict.fromkeys((*self.undecided, *other.undecided)),),
            discounted=tuple(discounted.values()),
        )

    def __bool__(self) -> bool:
        return self.decision is Decision.RIGHT

    def __str__(self) -> str:
        messages = [finding.labelled for finding in self.findings]
        messages += [f"not decided: {reason}" for reason in self.undecided]
        if len(messages) > MESSAGES_MAX:
            messages[MESSAGES_MAX:] = [f"and {len(messages) - MESSAGES_MAX} more"]
        return known_secrets.mask_text("\n".join(messages)) or "right"

    __repr__ = __str__  # pytest prints it when an assertion fails


def discount(finding: Finding, cause: str) -> DiscountedFinding:
    """Return a finding as discounted because of ``cause``, with the usual message."""
    return DiscountedFinding(finding, cause, f"{cause}. So this does not count: {finding.sentence}")


def discount_findings(verdict: Verdict, excuse: Callable[[Finding], DiscountedFinding | None]) -> Verdict:
    """Return the verdict with each finding that ``excuse`` discounts turned into a reason for "undecided"."""
    kept, discounted = [], []
    for finding in verdict.findings:
        if entry := excuse(finding):
            discounted.append(entry)
        else:
            kept.append(finding)
    reasons = tuple(entry.reason for entry in discounted)
    earlier = Verdict(undecided=verdict.undecided, discounted=verdict.discounted)
    return Verdict(tuple(kept), reasons, discounted=tuple(discounted)) + earlier
