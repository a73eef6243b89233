"""Recognizes trouble that an earlier finding explains, so that it is not examined again."""

import math
from collections.abc import Collection, Iterable

from shoal.cluster.calls.entries import Call, Link, link_of
from shoal.trial.evidence.breakage import failure_signature
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.tree import CallTree
from shoal.trial.findings import TryFinding
from shoal.trial.judge.breakage import AT_RESTART, kind_of_breakage, place_of_breakage, symptom_of
from shoal.trial.judge.ids import broad_id, finding_id, is_covered, place_of
from shoal.trial.judge.kinds import BROKEN_KINDS
from shoal.trial.plan.experiment import Method
from shoal.trial.procedures.trial import NotMade, Trial
from shoal.trial.records import KnownCause

RECONNECTION_METHODS = (
    Method.FIRST_RECONNECTION,
    Method.QUIET_RESTART,
    Method.REPEATED_RESTART,
    Method.LONG_OUTAGE,
    Method.LOSE_HOST,
)


def skip_if_result_is_known(trial: Trial) -> None:
    """Raise NotMade if an experiment only ends connections of callers that are known not to reconnect."""
    experiment, baseline = trial.experiment, trial.baseline
    if trial.shared.late_jobs.issuperset(trial.copy.containers_of(experiment.services)):
        raise NotMade
    is_of_poll = experiment.site is not None and experiment.site.is_blocking
    if trial.options.replayed is not None or not (experiment.method in RECONNECTION_METHODS or is_of_poll):
        return
    findings = [
        trial.known("stays-broken", link.caller, link.callee, place=AT_RESTART)
        for link in baseline.links
        if link.callee in experiment.services and experiment.caller in ("", link.caller)
        if link.is_kept_open or (link.caller, link.callee) in baseline.connects_after_s
    ]
    if findings and all(found and not found.is_accepted for found in findings):
        trial.note(KnownCause(list(filter(None, findings))))
        raise NotMade


def breakages_to_avoid(trial: Trial) -> list[TryFinding]:
    """Return the accepted findings that a caller does not reconnect, if they can hide another bug here."""
    if kind_of_breakage(trial.experiment.method) == "stays-broken":
        return []
    return _first_of_each_cause(
        found
        for found in trial.shared.recorder.result.findings
        if found.kind == "stays-broken" and found.is_accepted and found.callee in trial.experiment.services
    )


def _first_of_each_cause(findings: Iterable[TryFinding]) -> list[TryFinding]:
    first: dict[str, TryFinding] = {}
    for finding in findings:
        first.setdefault(broad_id(finding.id), finding)
    return list(first.values())


def known_damage(trial: Trial, failed: UserTestsResult) -> TryFinding | None:
    """Return the reported damage or harmful repetition that the fault has set off again, if any."""
    usual = trial.usual
    if service := trial.shared.damage_failures.get(failure_signature(failed, usual)):
        return trial.known("lasting-damage", service, place=symptom_of(failed, trial.case)[1])
    unanswered: dict[tuple[Link, str, int], Call] = {}
    tree = CallTree(trial.stage.calls.calls_between(trial.began))
    for call in tree.calls:
        if not call.may_write:
            continue
        link, kind = usual.key_of(call)
        content = call.request_digest if kind else call.request_size
        if call.outcome != "ok":
            unanswered.setdefault((link, kind, content), call)
        elif (first := unanswered.get((link, kind, content))) and (site := usual.site_at(first, tree)):
            finding = trial.known("unsafe-retry", *link, kind, place_of(site, is_one_write=True))
            # Wrong data makes no call fail, so an accepted finding must not stand for a broken link.
            if finding and not (finding.is_accepted and any(map(usual.is_in_trouble, failed.calls))):
                return finding
    return None


async def restart_known_culprits(trial: Trial, spared: Collection[str]) -> list[str]:
    """Restart the containers that a finding explains, so that other causes show, and return their names."""
    copy, moved = trial.copy, await trial.moved_services()
    known = _first_of_each_cause(
        finding
        for finding in trial.shared.recorder.result.findings
        if _explains_failure(finding, trial, moved)
        and not set(spared) >= set(copy.containers_of([finding.service]))
    )
    culprits = {finding.service for finding in known}
    containers = sorted(copy.containers_of(culprits))
    if known:
        trial.note(KnownCause(known))
        await copy.wait_until_listening(set(trial.experiment.services) - culprits)
        await trial.restart(containers)
    return containers


def _explains_failure(finding: TryFinding, trial: Trial, moved: Collection[str]) -> bool:
    touched = {*trial.experiment.services, *trial.restarted}
    if finding.kind not in BROKEN_KINDS or (finding.callee or finding.service) not in touched:
        return False
    if finding.kind == "stale-address":
        return (
            finding.callee in moved if finding.is_accepted and finding.callee else bool(trial.old_addresses)
        )
    if trial.experiment.caller not in ("", finding.service):
        return False
    if any(broad_id(finding.id) == broad_id(avoided.id) for avoided in trial.avoided):
        return trial.experiment.method is Method.LOSE_HOST and not _still_waits(trial, finding)
    if finding.kind == "stays-broken" and finding.is_accepted:
        place = place_of_breakage(trial.experiment)
        here = finding_id(finding.kind, finding.service, finding.callee, place=place)
        return is_covered(here, trial.options.accepted)
    return finding.kind in ("stays-broken", kind_of_breakage(trial.experiment.method))


def _still_waits(trial: Trial, finding: TryFinding) -> bool:
    """Return whether a caller has not noticed yet that the host of its server was lost."""
    return any(
        call.outcome == "pending" and call.connection.opened < trial.healed and call.connection.closed is None
        for call in trial.stage.calls.calls_between(-math.inf)
        if link_of(call) == (finding.service, finding.callee)
    )
