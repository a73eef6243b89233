"""Sorts findings, and joins those that the same default causes in several places."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.trial.findings import TryFinding
from shoal.trial.judge.ids import KINDS_OF_ONE_CALL, broad_id
from shoal.trial.labels import for_display
from shoal.trial.report.details import accept_option

OF_SERVICES = {
    "no-restart-policy": "{} have no restart policy.",
    "dropped-at-shutdown": "{} drop open work when they are stopped.",
    "hidden-exit": "{} exit after a fault. Their restart policies hide that.",
}
OF_LINKS = {
    "no-timeout": "Callers were still waiting at the end of --outage on the links {}.",
    "stale-connection": "The first request after the server's restart fails on the links {}.",
    "idle-connection": "Callers rely on connections that were silent for long on the links {}.",
}
"""The summaries of the kinds of warning that share one entry, if they have the same remedy."""


@dataclass(frozen=True)
class FindingGroup:
    """Findings that are shown as one entry."""

    findings: Sequence[TryFinding]

    @property
    def fails_run(self) -> bool:
        """Whether the findings fail the run."""
        return self.findings[0].fails_run

    @property
    def accept_options(self) -> str:
        """The options that accept all of them."""
        return " ".join(map(accept_option, self.findings))

    @property
    def shown(self) -> TryFinding:
        """The first finding, with a summary that names the places of all."""
        first = self.findings[0]
        if len(self.findings) == 1:
            return first
        if first.kind not in OF_LINKS | OF_SERVICES:
            others = "; ".join(for_display(found.experiment) for found in self.findings[1:])
            return replace(first, evidence=(*first.evidence, f"The same happens at other places: {others}."))
        *places, last = dict.fromkeys(
            f"{found.service} -> {found.callee}" if first.kind in OF_LINKS else found.service
            for found in self.findings
        )
        if not places:
            return first
        summary = (OF_LINKS | OF_SERVICES)[first.kind].format(f"{', '.join(places)} and {last}")
        evidence = (f"For example, {first.summary}", *first.evidence) if first.evidence else ()
        return replace(first, summary=summary, evidence=evidence)


def worst_first(findings: Iterable[TryFinding]) -> list[TryFinding]:
    """Sort findings into errors, warnings that fail the run, other warnings, and accepted findings."""
    return sorted(
        findings, key=lambda found: (found.is_accepted, found.severity != "error", not found.fails_run)
    )


def shared_cause(finding: TryFinding) -> object:
    """Return a value that is equal for the findings of one entry."""
    if finding.kind in OF_LINKS | OF_SERVICES:
        return finding.kind, finding.remedy, finding.is_accepted
    has_places = finding.kind in (*KINDS_OF_ONE_CALL, "stays-broken")
    return broad_id(finding.id) if has_places else finding.id, finding.remedy, finding.is_accepted


def group_findings(findings: Iterable[TryFinding]) -> list[FindingGroup]:
    """Return the entries of a report, the worst first."""
    groups: dict[object, list[TryFinding]] = {}
    for finding in worst_first(findings):
        groups.setdefault(shared_cause(finding), []).append(finding)
    return list(map(FindingGroup, groups.values()))
