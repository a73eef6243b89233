"""Turns a workload's operations into samples, so that figures and limits treat them like requests."""

from collections.abc import Iterator

from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.results.workload_result import OperationResult, WorkloadResult

UNSENT = "unsent"
"""The cause of an operation for which no client was free in time."""


def samples_of_workload(workload: WorkloadResult) -> Samples:
    """Return a sample for each operation that was due while the clients ran, in the order of their times.

    The first read, the final reads and the markers are Shoal's checks, and no load.
    """
    return Samples.of(sorted(_samples(workload), key=lambda sample: sample.at))


def _samples(workload: WorkloadResult) -> Iterator[Sample]:
    traffic, said = workload.traffic or 0, "no client was free to send it"
    for operation in workload.operations:
        if operation.phase == "run":
            yield _sample_of(operation, traffic, workload.targets)
    for due, ended in workload.unsent:
        yield Sample(traffic=traffic, at=due, took_s=round(ended - due, 9), ok=False, said=said, cause=UNSENT)


def _sample_of(operation: OperationResult, traffic: int, targets: tuple[str, ...]) -> Sample:
    at = operation.began if operation.due is None else operation.due
    is_answered = operation.outcome == "ok" or operation.is_refused
    return Sample(
        traffic=traffic,
        at=at,
        took_s=round(operation.ended - at, 9),
        ok=is_answered,
        said="" if is_answered else operation.said,
        cause="" if is_answered else operation.outcome,
        wait_s=operation.wait_s,
        server=targets.index(operation.server) if operation.server in targets else 0,
    )
