"""Tells an operator in a sentence what has happened to a store, and which setting would prevent a loss."""

import itertools
import math
from collections import Counter
from collections.abc import Sequence

from shoal.databases.catalog import SYSTEMS
from shoal.databases.record import Occasion
from shoal.judge.values import counted
from shoal.judge.verdict import Finding, Harm
from shoal.report.remedies import remedies_for
from shoal.scenario.results.causes import Suspect, harm_of, suspects_of
from shoal.scenario.results.result import Result
from shoal.scenario.results.stores import Failover, StoreResult, join_names
from shoal.scenario.results.workload_result import WorkloadResult

FAULTS_NAMED = 2
"""With more faults, the first sentence names only the first, and stays readable."""
LAG_S = 1.0
"""A write this soon before a fault may not have reached a replica."""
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
    if coverage.restarted:
        name, end = next(iter(coverage.restarted.items()))
        lines.append(
            f"Without a `restart:` policy, {join_names(sorted(coverage.restarted))} would have stayed down: "
            f"{name} {end}."
        )
    return lines


def _loss_of(workload: WorkloadResult, result: Result) -> Finding | None:
    """Return the run's finding about a workload's lost writes; None if it was accepted or discounted."""
    own = (finding for finding in result.verdict.findings if finding.subject == workload.name)
    return next((finding for finding in own if finding.judged_as in ("lost write", "lost item")), None)


def _describe_loss(workload: WorkloadResult, store: StoreResult, harm: Harm, result: Result) -> list[str]:
    writes = counted(workload.confirmed, "confirmed write")
    lost = f"{workload.lost:,} of {writes} {'was' if workload.lost == 1 else 'were'} gone"
    faults = _faults_of_deposed_primary(workload, store, result) or _faults_of(harm, result)
    if not faults:
        return [f"Without any fault, {lost}."]
    failover = _failover_during(store, faults)
    primary = SYSTEMS[store.system].primary_word if store.system in SYSTEMS else "leader"
    change = f"{failover.new} became {primary}, and " if failover else ""
    of_members = [fault for fault in faults if not {*_targets_of(fault)} <= _other_containers(store, result)]
    occasions = {_occasion_of(fault) for fault in of_members}
    if failover:
        occasions.add("failover")
    hit = {name for fault in faults for name in _targets_of(fault)}
    return [f"After {_describe_faults(faults)}, {change}{lost}.", *remedies_for(store, occasions, hit)]


def _other_containers(store: StoreResult, result: Result) -> set[str]:
    """Return the services that are no members. A fault's target can also be the host of a member."""
    return {service.name for service in result.services} - {*store.members}


def _faults_of_deposed_primary(workload: WorkloadResult, store: StoreResult, result: Result) -> list[Suspect]:
    """Return the faults that had taken a primary away when the first lost write was confirmed.

    Such a write vanishes only later, when that member rejoins. No fault need be in force by then.
    """
    first_s = min((write.ended for write in workload.operations if write.is_lost), default=-math.inf)
    faults = [fault for fault in suspects_of(result) if fault.began - LAG_S <= first_s <= fault.ended]
    return [fault for fault in faults if not fault.is_destructive and _failover_during(store, [fault])]


def _faults_of(harm: Harm, result: Result) -> list[Suspect]:
    """Return the known cause of some harm, or the faults in its time, or else the last fault before it."""
    faults = suspects_of(result)
    known = [fault for fault in faults if not set(fault.steps).isdisjoint(harm.steps)]
    earlier = [fault for fault in faults if fault.began <= harm.until]
    return known or [fault for fault in faults if fault.overlaps(harm)] or earlier[-1:]


def _failover_during(store: StoreResult, faults: Sequence[Suspect]) -> Failover | None:
    """Return the first failover whose old primary one of these faults had taken away."""
    for failover, fault in itertools.product(store.failovers, faults):
        if (
            failover.old in _targets_of(fault)
            and fault.began <= failover.at
            and failover.since <= fault.ended
        ):
            return failover
    return None


def _targets_of(fault: Suspect) -> list[str]:
    return [name for effect in fault.effects for name in effect.targets]


def _occasion_of(fault: Suspect) -> Occasion:
    happened = fault.effects[0].happened
    return "replacement" if happened.startswith("replaced") else _OCCASIONS.get(happened, "other")


def _describe_faults(faults: Sequence[Suspect]) -> str:
    if len(faults) > FAULTS_NAMED:
        return f"{counted(len(faults), 'fault')}, in the first of which {_describe_fault(faults[0])}"
    clauses = Counter(map(_describe_fault, faults))
    return join_names(
        [f"{clause} {count} times" if count > 1 else clause for clause, count in clauses.items()]
    )


def _describe_fault(fault: Suspect) -> str:
    """Return a clause such as "r1 was cut off for 9 s"."""
    first, names = fault.effects[0], sorted(_targets_of(fault))
    if not names:
        return f'there was the fault "{first.what}"'
    clause = f"{join_names(names)} {'were' if names[1:] else 'was'} {first.happened}"
    if first.ended is None or first.kind == "restart" or first.happened == "killed":
        return clause
    lasted_s = first.ended - first.at
    return f"{clause} for {lasted_s:.{0 if lasted_s >= 2 else 1}f} s"
