"""Decides which bugs were found, and which errors are false."""

from collections.abc import Mapping, Sequence

import msgspec

from tests.tools.yardstick.table import BUGS, MINIMUM_FOUND, Bug, Project


class Found(msgspec.Struct, frozen=True):
    """A finding of `shoal try`."""

    id: str
    kind: str
    severity: str
    service: str
    summary: str = ""
    experiment: str = ""


class Unexplained(msgspec.Struct, frozen=True):
    """Harm that no finding of `shoal try` explains."""

    id: str
    summary: str = ""


class Tried(msgspec.Struct, frozen=True):
    """The part of `shoal try --json` that is scored."""

    findings: tuple[Found, ...]
    stopped: str = ""
    left_out: tuple[str, ...] = ()
    undecided: tuple[str, ...] = ()
    """Each entry for an experiment begins with its name and a colon."""
    unexplained: tuple[Unexplained, ...] = ()

    @property
    def gap(self) -> str:
        """Why the run is incomplete; "" if it is complete."""
        return self.stopped or (f"it left out {', '.join(self.left_out)}" if self.left_out else "")

    def has_decided(self, experiment: str) -> bool:
        return not any(entry.startswith(f"{experiment}: ") for entry in self.undecided)


class Score(msgspec.Struct, frozen=True):
    """Whether a bug was found, with the finding's id or the reason for the miss."""

    is_found: bool
    detail: str


def score(bug: Bug, buggy: Tried, repaired: Tried | None) -> Score:
    """Look for a finding that fits the bug, and that a complete run of the repair does not get."""
    fitting = [found for found in buggy.findings if found.service == bug.service and found.kind in bug.kinds]
    if not fitting:
        return Score(False, buggy.gap or f"{bug.service} has no finding {' or '.join(bug.kinds)}")
    if repaired is None:
        return Score(False, f"{fitting[0].id} fits, but the repair was not run")
    shared = {found.id for found in repaired.findings}
    if not (own := [found for found in fitting if found.id not in shared]):
        return Score(False, f"the repair also gets {fitting[0].id}")
    if repaired.gap:
        return Score(False, f"{own[0].id} fits, but the repair's run is incomplete: {repaired.gap}")
    for found in own:
        if repaired.has_decided(found.experiment):
            return Score(True, found.id)
    return Score(False, f'{own[0].id} fits, but "{own[0].experiment}" is undecided for the repair')


def false_errors(project: Project, repaired: Tried) -> list[Found]:
    """Return the errors of a repair, without the other bugs that it is known to have."""
    known = {(other.service, other.kind) for other in project.other_bugs}
    errors = [found for found in repaired.findings if found.severity == "error"]
    return [found for found in errors if (found.service, found.kind) not in known]


def false_doubts(project: Project, repaired: Tried) -> list[Unexplained]:
    """Return the unexplained harm of a repair, without that of the other bugs that it is known to have."""
    known = {name for other in project.other_bugs for name in other.ids}
    return [seen for seen in repaired.unexplained if seen.id not in known]


def are_enough(scores: Mapping[str, Score]) -> bool:
    """Return whether the whole table reaches its minimum, or a part of it has only expected misses."""
    if scores.keys() == BUGS.keys():
        return sum(result.is_found for result in scores.values()) >= MINIMUM_FOUND
    return all(result.is_found or BUGS[name].expected_miss for name, result in scores.items())


def trigger_failure(steps: Sequence[Mapping[str, str]]) -> str:
    """Return "failed" only if the project has worked in a trigger's first step, and not in its last."""
    if not steps or steps[0]["problem"]:
        return "broken without a fault"
    return "failed" if steps[-1]["problem"] else "failed for another reason"
