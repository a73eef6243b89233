"""Measures at the end of a run what its random faults have covered."""

import bisect
import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import get_args

from shoal.node.chaos.faults import Direction
from shoal.node.disk_faults.crash_points import MOMENTS, SITES_MAX
from shoal.node.errors import NodeError
from shoal.runs.checks.automatic.crashes import is_error_exit
from shoal.runs.faults.record import Fault
from shoal.runs.run import Run
from shoal.scenario.results.coverage import Coverage
from shoal.scenario.results.result import Result
from shoal.scenario.results.stores import StoreResult, peers_of_members
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import ChaosKind
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.validation.recipe_kinds import container_has_data_folder
from shoal.scenario.workload_models.base import confirmed_writes
from shoal.testbed.interface import Unsupported

STRICT_DISK = "the strict disk"
KINDS: tuple[str, ...] = (*(kind for kind in get_args(ChaosKind.__value__) if kind != "auto"), STRICT_DISK)
WAITED_SHARE = 0.9
"""A fault that lasts this share of `settle` has given the store all the time for a failover."""
INJECTION_S = 0.05
"""A write this soon after the start of a fault does not count, because the fault may not yet be in force."""


async def measure_coverage(run: Run, result: Result) -> Coverage | None:
    """Return the coverage of a finished run; None if its scenario has no `chaos`."""
    variant = ScenarioWithChangedFaults.from_scenario(run.scenario)
    if variant.drawn is None:
        return None
    drawn = [fault for fault in run.faults.faults.values() if fault.step.id in variant.drawn]
    touching = {effect.step for effect in result.faults if effect.hits}
    effective = [fault for fault in drawn if fault.number in touching]
    cuts = (fault for fault in effective if isinstance(fault.step, PartitionStep))
    hit = tuple(run.lifecycle.tried_points.names)
    seen, may_lack_points = await _seen_points(run)
    went_on = list(_progress_without_members(run, result, effective, variant.targets))
    kinds, under_load = _kinds_of_faults(drawn), _faults_under_load(result, effective, variant.coordinators)
    stores = _stores_to_fail_over(run, result, variant)
    matched = {effect.step for effect in result.faults if effect.matched}
    touching_kinds = _kinds_of_faults([fault for fault in drawn if fault.number in matched])
    return Coverage(
        drawn_kinds=kinds,
        never_drawn=tuple(kind for kind in KINDS if kind not in kinds),
        effective_kinds=_kinds_of_faults(effective),
        named_kinds={kind: kind in touching_kinds for kind in kinds if kind in variant.named_kinds},
        seen_points=tuple(dict.fromkeys((*seen, *hit))),
        hit_points=hit,
        may_lack_points=may_lack_points,
        longest_partition_s=round(
            max(((cut.ended or result.lasted_s) - cut.began for cut in cuts), default=0.0), 3
        ),
        absences=len(went_on),
        went_on=sum(went_on),
        untried=(
            *variant.undrawn,
            *dict.fromkeys(fault.why_not_tried for fault in drawn if fault.why_not_tried),
        ),
        failovers=_failovers_under_load(result),
        awaits_failover={store.name: _may_fail_over(store, run, effective, variant) for store in stores},
        unlisted_peers=await _unlisted_peers(stores, run, variant),
        crashes=under_load["kill"],
        power_failures=under_load["power-failure"],
        replacements=under_load["replace"],
        coordinator_faults=under_load["of coordinators"],
        confirmed=sum(workload.confirmed for workload in result.workloads),
        restarted=await _exits_that_needed_restart(run),
    )


async def _exits_that_needed_restart(run: Run) -> dict[str, str]:
    """Describe the first exit with an error of each container that `restart_on_failure` lists."""
    if not (listed := run.scenario.restart_on_failure):
        return {}
    facts, exits = await run.automatic.read_facts(), {}
    for name, program in facts.programs.items():
        errors = [end for end in program.exits if is_error_exit(facts, program, end)]
        if errors and program.is_listed_in(listed):
            exits[name] = f"{errors[0]} (seed {run.seed})"
    return exits


def _faults_under_load(result: Result, faults: Sequence[Fault], coordinators: frozenset[str]) -> Counter[str]:
    """Count by kind the faults that came after a newly confirmed write. The targets of a step count once."""
    effects = {effect.step: effect for effect in result.faults if effect.met_working_system}
    kinds: dict[str, str] = {}
    for fault in faults:
        if effect := effects.get(fault.number):
            of_step = [
                kind for kind in _kinds_of_step(fault.step) if kind not in ("crash-point", STRICT_DISK)
            ]
            is_of_coordinator = not coordinators.isdisjoint(effect.targets)
            kinds[effect.id] = "of coordinators" if is_of_coordinator else of_step[-1]
    return Counter(kinds.values())


def _failovers_under_load(result: Result) -> dict[str, int]:
    """Count for each replicated store the failovers after which a write was confirmed."""
    counts: dict[str, int] = {}
    for workload in result.workloads:
        if (store := workload.store) and store.has_primary:
            last_s = max((write.began for write in confirmed_writes(workload.operations)), default=-math.inf)
            count = sum(failover.at <= last_s for failover in store.failovers)
            counts[store.name] = max(count, counts.get(store.name, 0))
    return counts


def _stores_to_fail_over(run: Run, result: Result, variant: ScenarioWithChangedFaults) -> list[StoreResult]:
    """Return the replicated stores whose members the common recipe takes away to force a failover."""
    containers = run.docker.containers
    isolated = {name for name, placed in containers.items() if {name, placed.node} & variant.isolated}
    stores = (workload.store for workload in result.workloads)
    return [store for store in stores if store and store.has_primary and isolated.intersection(store.members)]


def _may_fail_over(
    store: StoreResult, run: Run, faults: Sequence[Fault], variant: ScenarioWithChangedFaults
) -> bool:
    """Return False if a fault has shown that nothing promotes a replica of this store."""
    proxies = {name for traffic in variant.traffic for name in traffic.targets}
    others = variant.may_crash if isinstance(variant.may_crash, tuple) else ()
    if store.failovers or variant.coordinators - proxies - {*others}:
        return True
    for fault in faults:
        lasted_s = (fault.ended or fault.began) - fault.began
        away = run.faults.containers_taken_away(fault).intersection(store.members)
        if lasted_s >= WAITED_SHARE * variant.settle_s and run.traffic.stores.has_primary_among(away):
            return False
    return True


async def _unlisted_peers(
    stores: Sequence[StoreResult], run: Run, variant: ScenarioWithChangedFaults
) -> tuple[str, ...]:
    """Return the containers that may decide a failover of these stores, and get no faults."""
    if not stores:
        return ()
    facts, listed = await run.automatic.read_facts(), variant.targets | variant.coordinators
    calls = [(contact.caller, contact.callee) for contact in facts.contacts if not contact.is_sharing_only]
    clients = {name for traffic in variant.traffic for name in traffic.source_containers}
    peers = {name for store in stores for name in peers_of_members(store.members, calls)}
    programs = (facts.programs[name] for name in sorted(peers - clients - listed))
    return tuple(
        program.name
        for program in programs
        if program.is_running
        and program.nodes.isdisjoint(listed)
        and not program.is_listed_in(variant.may_crash)
    )


async def _seen_points(run: Run) -> tuple[list[str], bool]:
    """Return the crash points that the programs have passed, and whether some may be missing."""
    points: list[str] = []
    may_lack = False
    for name, placed in run.docker.containers.items():
        if not container_has_data_folder(run.scenario, name):
            continue
        if run.faults.is_node_unavailable(placed.node):
            may_lack = True
            continue
        try:
            sites = (await run.testbed.data_folders(placed.node, name)).seen_disk_calls()
        except Unsupported, NodeError:
            may_lack = True
            continue
        may_lack |= len(sites) >= SITES_MAX
        points += [site.point_name(when) for site in sites for when in MOMENTS]
    return points, may_lack


def _progress_without_members(
    run: Run, result: Result, faults: Sequence[Fault], targets: frozenset[str]
) -> Iterator[bool]:
    """Yield for each fault that took away some members, but not all, whether the others confirmed a write."""
    if not result.workloads:
        return
    writes = [write for workload in result.workloads for write in confirmed_writes(workload.operations)]
    writes.sort(key=lambda write: write.began)
    members = {name for name, placed in run.docker.containers.items() if {name, placed.node} & targets}
    by_id: dict[str, list[Fault]] = {}  # the targets of one step share its id
    for fault in faults:
        by_id.setdefault(fault.step.id, []).append(fault)
    for parts in by_id.values():
        away = {name for part in parts for name in run.faults.containers_taken_away(part)}
        if away.isdisjoint(members) or away == members:
            continue
        began = max(part.began for part in parts) + INJECTION_S
        ended = min(
            min(part.ended or result.lasted_s, part.began + model.fault_duration_of(part.step))
            for part in parts
        )
        first, last = (bisect.bisect(writes, at, key=lambda write: write.began) for at in (began, ended))
        yield any(write.ended < ended and write.route not in away for write in writes[first:last])


def _kinds_of_faults(faults: Sequence[Fault]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(kind for fault in faults for kind in _kinds_of_step(fault.step)))


def _kinds_of_step(step: model.AnyStep) -> Iterator[str]:
    """Yield the kinds of `chaos` that a random step stands for."""
    match step:
        case model.KillStep():
            if step.point:
                yield "crash-point"
            if not step.power:
                yield "kill"
            if step.power or step.node:
                yield "power-failure"
                if step.disk == "strict":
                    yield STRICT_DISK
        case PartitionStep():
            is_one_way = step.one_way or step.direction is not Direction.BOTH
            yield step.shape or ("one-way" if is_one_way else "partition")
        case model.DiskStep(full=True):
            yield "full-disk"
        case model.DiskStep():
            yield "failing-disk" if step.failing else "slow-disk"
        case model.RestartStep(new_container=True):
            yield "replace"
        case model.RestartStep(loses_files=True):
            yield "lose-files"
        case _:
            yield str(step.__struct_config__.tag)
