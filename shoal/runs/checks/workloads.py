"""Judges the workloads of a run."""

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from shoal.runs.checks.at_risk import with_spared_files, with_write_counts_around_faults
from shoal.runs.checks.observations import CheckResult, RunObservations
from shoal.runs.checks.workload_history import judge_workload
from shoal.scenario.results.outcomes import CheckOutcome, Claim
from shoal.scenario.results.stores import StoreResult
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.variant import ScenarioWithChangedFaults

HISTORY_IS_RIGHT = "history is right"


def check_workloads(run: RunObservations) -> CheckResult:
    """Return the outcomes and the results of a run's workloads.

    A failed workload is left out if the user's script has read its findings, and so handles them itself.
    """
    results, unfinished = [*run.unread], []
    for workload in run.traffic.workloads:
        if not workload.is_scripted:
            result = judge_workload(workload.recording_so_far, finds_all_bugs=bool(run.scenario.accept))
            if workload.store is not None:
                result = _with_store(result, run.traffic.stores.describe(workload.store))
            result = with_spared_files(result, run.spared)
            results.append(
                run.parties.attribute_workload_blame(
                    with_write_counts_around_faults(result, run.faults), run.faults
                )
            )
        elif not workload.is_finished:
            reason = f"the workload {workload.spec.name} is not judged: call its finish()"
            unfinished.append(Claim(HISTORY_IS_RIGHT, workload.spec.name).unchecked(reason))
    judged = [
        Claim(HISTORY_IS_RIGHT, result.name).judged(result.verdict, result.sentence) for result in results
    ]
    waived = [
        Claim("replicas agree", workload.recording_so_far.name).waived(
            "`may_differ`", f"the replicas of {workload.recording_so_far.name} were not compared"
        )
        for workload in run.traffic.workloads
        if workload.spec.may_differ
    ]
    replaced = ScenarioWithChangedFaults.from_scenario(run.scenario).replaced
    misplaced = [*_data_outside_data_folders(results), *_data_outside_volumes(results, replaced)]
    return CheckResult([*unfinished, *judged, *waived, *misplaced], results)


def _with_store(result: WorkloadResult, store: StoreResult) -> WorkloadResult:
    notes = (*result.notes, *store.describe_holders(), *store.describe_unkept_data())
    return replace(result, store=store, notes=notes)


def _data_outside_data_folders(results: Sequence[WorkloadResult]) -> Iterator[CheckOutcome]:
    """Yield an outcome for each server whose data the faults of its `data` folders cannot reach."""
    places = dict.fromkeys(place for result in results if result.store for place in result.store.places)
    for place in places:
        if place.misses_data_key:
            yield Claim("keeps its data in `data`", place.container).unchecked(
                f"{place.container} keeps its data in {place.folder}, outside its `data` folders, so no "
                "power failure or disk fault reaches them: correct `data`, or the server's settings"
            )


def _data_outside_volumes(
    results: Sequence[WorkloadResult], replaced: Collection[str]
) -> Iterator[CheckOutcome]:
    """Yield an outcome for the servers that must outlast a new container, and whose data would not.

    A seed can miss that loss, because it replaces none of them, or another member has a copy.
    """
    for result in results:
        if result.store is None:
            continue
        places = tuple(place for place in result.store.places if place.container in replaced)
        for sentence in replace(result.store, places=places).describe_unkept_data():
            yield Claim("keeps its data in a volume", result.store.name).unchecked(
                f"{sentence}: mount a named volume there, or add `replace` to the `without` of `chaos`"
            )
