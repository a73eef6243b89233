"""Tells an operator in a sentence what has happened to a store, and which setting would prevent a loss."""

from __future__ import annotations

from collections.abc import Sequence

from shoal.judge.values import counted
from shoal.judge.verdict import Finding, Harm
from shoal.report.remedies import Occasion, remedies_for
from shoal.scenario.results.causes import Suspect, harm_of, suspects_of
from shoal.scenario.results.result import Result
from shoal.scenario.results.stores import Failover, StoreResult, join_names
from shoal.scenario.results.workload_result import WorkloadResult

FAULTS_NAMED = 3
_PRIMARY_WORDS = {
    "redis": "master",
    "postgres": "primary",
    "mongodb": "primary",
    "mysql": "primary",
    "mariadb": "primary",
}
_OCCASIONS: dict[str, Occasion] = {"killed": "crash", "without power": "power failure", "restarted": "crash"}


def operator_lines(result: Result) -> list[str]:
    """Return the sentences with which the result of a run with ready clients, or with `chaos`, begins."""
    if result.passed:
        return _describe_pass(result)
    if not result.verdict.findings or not any(workload.store for workload in result.workloads):
        return []
    for workload in result.workloads:
        if workload.store and workload.lost and (loss := _loss_of(workload, result)):
            return _describe_loss(workload, workload.store, harm_of(loss), result)
    finding = result.verdict.findings[0]
    if not (faults := _faults_of(harm_of(finding), result)):
        return []
    first_sentence = finding.sentence.partition("\n")[0].partition(". ")[0]
    return [f"After {_describe_faults(faults)}, {first_sentence}."]


def _describe_pass(result: Result) -> list[str]:
    coverage = result.coverage
    if not (coverage and coverage.confirmed and result.workloads) or result.accepted:
        return []
    stores = dict.fromkeys(workload.store.name for workload in result.workloads if workload.store)
    subject = join_names(list(stores)) or "the system"
    writes, faults = counted(coverage.confirmed, "confirmed write"), coverage.describe_faults_under_load()
    lines = [f"No check of {subject} failed in {faults}, with {writes}."]
    unkept = (
        note
        for workload in result.workloads
        if workload.store
        for note in workload.store.describe_unkept_data()
    )
    return lines + [f"But {note}." for note in dict.fromkeys(unkept)]


def _loss_of(workload: WorkloadResult, result: Result) -> Finding | None:
    """Return the run's finding about a workload's lost writes; None if it was accepted or discounted."""
    own = (finding for finding in result.verdict.findings if finding.subject == workload.name)
    return next((finding for finding in own if finding.judged_as in ("lost write", "lost item")), None)


def _describe_loss(workload: WorkloadResult, store: StoreResult, harm: Harm, result: Result) -> list[str]:
    faults = _faults_of(harm, result)
    writes = counted(workload.confirmed, "confirmed write")
    lost = f"{workload.lost:,} of {writes} {'was' if workload.lost == 1 else 'were'} gone"
    if not faults:
        return [f"With no fault in that time, {lost}."]
    failover = _failover_during(store, faults, harm)
    change = f"{failover.new} became {_PRIMARY_WORDS.get(store.system, 'leader')}, and " if failover else ""
    occasions = {_occasion_of(fault) for fault in faults} | ({"failover"} if failover else set())
    hit = {name for fault in faults for effect in fault.effects for name in effect.targets}
    return [f"After {_describe_faults(faults)}, {change}{lost}.", *remedies_for(store, occasions, hit)]


def _faults_of(harm: Harm, result: Result) -> list[Suspect]:
    """Return the fault that is known to have done some harm, or else all that were in force at its time."""
    faults = suspects_of(result)
    known = [fault for fault in faults if not set(fault.steps).isdisjoint(harm.steps)]
    return known or [fault for fault in faults if fault.overlaps(harm)]


def _failover_during(store: StoreResult, faults: Sequence[Suspect], harm: Harm) -> Failover | None:
    during = (
        change for change in store.failovers if faults[0].began <= change.at and change.since <= harm.until
    )
    return next(during, None)


def _occasion_of(fault: Suspect) -> Occasion:
    happened = fault.effects[0].happened
    return "replacement" if happened.startswith("replaced") else _OCCASIONS.get(happened, "other")


def _describe_faults(faults: Sequence[Suspect]) -> str:
    if len(faults) > FAULTS_NAMED:
        return f"{counted(len(faults), 'fault')}, in the first of which {_describe_fault(faults[0])}"
    return join_names([*map(_describe_fault, faults)])


def _describe_fault(fault: Suspect) -> str:
    """Return a clause such as "r1 was cut off for 9 s"."""
    first, names = fault.effects[0], [name for effect in fault.effects for name in effect.targets]
    if not names:
        return f'there was the fault "{first.what}"'
    clause = f"{join_names(names)} {'were' if names[1:] else 'was'} {first.happened}"
    if first.ended is None or first.kind == "restart" or first.happened == "killed":
        return clause
    lasted_s = first.ended - first.at
    return f"{clause} for {lasted_s:.{0 if lasted_s >= 2 else 1}f} s"
