"""Tells the three parties of a run apart: the user's system, Shoal, and the machine.

Only the first can fail a run of a user's program. A finding that one of the others may have caused becomes a
reason why the run is undecided.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.docker.commands import NO_RESULT
from shoal.scenario.results.workload_result import WorkloadResult

RECENT_S = 15.0
"""For this long after a delay, something may still be late because of it."""
TROUBLES_MAX = 1000
"""Beyond this number, the last trouble lasts until the end of each new one."""
SWARM = "end"
"""The subject of the finding that Shoal's swarm has not recovered."""


@dataclass(slots=True)
class Trouble:
    """A time in which Shoal or the machine did not do its part. Times are seconds since the start."""

    began: float
    ended: float
    what: str
    """What happened, without its time."""
    remedy: str
    is_fault: bool = False
    """It was a fault that nobody asked for, and can explain all that follows. Otherwise it only delayed."""
    is_load: bool = False
    """Everything went on, but slowly."""

    def explains(self, at: float, *, is_history: bool) -> bool:
        """Return whether a finding at this time may be its effect. No delay explains a wrong history."""
        # Work that was slowed down is late by the trouble's length at most. A stall can set off more.
        after_s = min(RECENT_S, self.ended - self.began) if self.is_load else RECENT_S
        return self.began <= at and (self.is_fault or (at <= self.ended + after_s and not is_history))

    def __str__(self) -> str:
        if round(self.began, 1) == round(self.ended, 1):
            return f"{self.what} at {self.began:z.1f} s"
        return f"{self.what} from {self.began:z.1f} to {self.ended:z.1f} s"


class Parties:
    """Keeps the troubles of one run, and takes from a verdict what the user's system cannot be blamed for."""

    def __init__(
        self,
        named_invariants: Collection[str],
        of_testbed: Callable[[], Collection[str]],
        *,
        tests_programs: bool,
    ) -> None:
        self._of_testbed = of_testbed
        self.troubles: list[Trouble] = []
        self.tests_programs = tests_programs
        """Whether a user's program is under test. If not, Shoal's swarm is."""
        self.lapses: dict[str, Trouble] = {}
        """The hosts that have lost their lease without a fault. Then the run cannot pass."""
        self._named = named_invariants
        self._first_bug = math.inf

    def add(self, trouble: Trouble) -> Trouble:
        """Keep a trouble. Return the one whose end to move while it goes on."""
        if len(self.troubles) < TROUBLES_MAX:
            self.troubles.append(trouble)
        last = self.troubles[-1]
        last.ended, last.is_fault = trouble.ended, last.is_fault or trouble.is_fault
        last.is_load &= trouble.is_load
        return last

    def is_troubled(self, since: float) -> bool:
        """Return whether there was trouble after this time."""
        return any(one.ended >= since for one in self.troubles)

    def attributed(self, verdict: Verdict, *, is_history: bool = False) -> Verdict:
        """Return a verdict in which findings that are not certainly the user's are undecided.

        ``is_history``: the findings hold however late anything was, as a lost write does.
        """
        bugs = (one.at for one in verdict.findings if self._is_shoals(one) and one.kind != "recovery")
        self._first_bug = min((self._first_bug, *bugs))
        excuses = [(one, self._excuse(one, is_history=is_history)) for one in verdict.findings]
        kept = Verdict(tuple(one for one, excuse in excuses if not excuse))
        return kept + Verdict(undecided=(*(excuse for _, excuse in excuses if excuse), *verdict.undecided))

    def of_workload(self, result: WorkloadResult) -> WorkloadResult:
        """Return the result of a workload, undecided if a fault that nobody asked for can explain it."""
        verdict = self.attributed(result.verdict, is_history=True)
        if verdict.findings or not result.verdict.findings:
            return replace(result, verdict=verdict)
        basis = result.basis and replace(result.basis, is_excused=True)
        return replace(result, verdict=verdict, basis=basis, sentence=f"not decided: {verdict.undecided[0]}")

    def _is_shoals(self, finding: Finding) -> bool:
        if finding.kind == "invariant":
            return self.tests_programs and finding.subject not in self._named
        return self.tests_programs and (
            finding.kind == "crash" or (finding.kind, finding.subject) == ("recovery", SWARM)
        )

    def _excuse(self, finding: Finding, *, is_history: bool) -> str:
        if NO_RESULT in finding.sentence:
            return finding.sentence
        seen = f"this does not count: {finding.sentence}"
        # No delay excuses a crash or a broken invariant: their grace periods leave troubles out.
        for one in self.troubles if finding.kind not in ("crash", "invariant") else ():
            if one.explains(finding.at, is_history=is_history and finding.kind != "recovery"):
                return f"{one}: {one.remedy}. So {seen}"
        for reason in self._of_testbed() if finding.kind != "crash" else ():
            return f"{reason}. So {seen}"
        if self._is_shoals(finding):
            return f"the trouble is Shoal's, not your system's; please report it: {finding.sentence}"
        if self._first_bug <= finding.at and finding.subject not in self._named:
            return f"Shoal itself went wrong at {self._first_bug:z.1f} s, so {seen}"
        return ""
