"""Turns a workload's operations into samples, so that figures and limits treat them like requests."""

from collections.abc import Iterator, Sequence
from typing import Protocol

from shoal.scenario.results.samples import Sample, Samples
from shoal.scenario.results.workload_result import OperationResult, UnsentOperation

UNSENT = "unsent"
"""The cause of an operation for which no client was free in time."""


class RecordedWorkload(Protocol):
    """The fields that a WorkloadResult shares with the recording of a run that is not judged yet."""

    @property
    def traffic(self) -> int | None:
        """Its position in `traffic`."""

    @property
    def targets(self) -> tuple[str, ...]:
        """The servers of `to`."""

    @property
    def operations(self) -> Sequence[OperationResult]:
        """Its history."""

    @property
    def unsent(self) -> Sequence[UnsentOperation]:
        """The operations for which no client was free in time."""


def samples_of_workload(workload: RecordedWorkload) -> Samples:
    """Return a sample for each operation that was due while the clients ran, in the order of their times.

    The first read, the final reads and the markers are Shoal's checks, and no load.
    """
    return Samples.of(sorted(_samples(workload), key=lambda sample: sample.at))


def _samples(workload: RecordedWorkload) -> Iterator[Sample]:
    traffic = workload.traffic or 0
    for operation in workload.operations:
        if operation.phase == "run" and not operation.is_standby:
            yield _sample_of(operation, traffic, workload.targets)
    for unsent in workload.unsent:
        took_s = round(unsent.ended - unsent.due, 9)
        is_own = unsent.wait_s > took_s / 2
        yield Sample(
            traffic=traffic,
            at=unsent.due,
            took_s=took_s,
            ok=False,
            said="Shoal was too late to send it" if is_own else "no client was free to send it",
            cause=UNSENT,
            is_unknown=is_own,
            wait_s=unsent.wait_s,
        )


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
        server=targets.index(operation.target) if operation.target in targets else 0,
    )
