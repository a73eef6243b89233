"""Converts the Played message, which a guest sends when a run ends, into the objects that reports use.

These are a Result, with the run's verdict, and a RunRecording of the run's events and container output.
"""

import hashlib
from collections.abc import Sequence
from typing import Any

import msgspec
from msgspec.structs import replace

from shoal.engines.guest.inputs import RunInputHash, hashes_by_input_group, input_checksums
from shoal.engines.guest.machine import BootConfig
from shoal.engines.guest.messages import Played
from shoal.engines.guest.missing import result_allowing_for_missing_features
from shoal.scenario.results.guest_run import WORLD, GuestRun, ReplayId
from shoal.scenario.results.result import Result
from shoal.scenario.results.workload_result import OperationResult
from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source
from shoal.web.journal import ClusterEventJournal
from shoal.web.runs import RunRecording


def result_of(played: Played, inputs: Sequence[RunInputHash], boot: BootConfig) -> Result:
    """Build a run's Result from the message that the guest sent when the run ended.

    The result includes hashes of the run's inputs and output, so that a replay can be compared with it.
    """
    known_secrets.add_variables(dict(played.passwords), Source.AMBIENT)
    result, status = (
        result_allowing_for_missing_features(played),
        played.status,
    )
    hashes = hashes_by_input_group(inputs)
    # The fingerprint has no contents, so it would not show random bytes from the processor.
    output = hashlib.sha256(msgspec.msgpack.encode(played)).hexdigest()
    run = GuestRun(
        id=str(ReplayId(output, hashes, boot.date, boot.is_fast, input_checksums(inputs))),
        fingerprint=status.fingerprint,
        output=output,
        inputs=hashes,
        calls=status.calls,
        forced=status.forced,
        first_forced=status.first_forced,
        date=boot.date,
        mode="fast" if boot.is_fast else "safe",
    )
    workloads = (
        replace(workload, operations=tuple(map(_restore_tuples, workload.operations)))
        for workload in result.workloads
    )
    log = (
        sorted((*played.printed.lines, *result.story), key=lambda line: line.at)
        if result.verdict.findings
        else ()
    )
    return replace(result, world=WORLD, guest=run, workloads=tuple(workloads), run_log=tuple(log))


def recording_from_guest_result(played: Played) -> RunRecording:
    """Build a RunRecording (events and container output) from the message that a guest sends after a run."""
    return RunRecording(
        ClusterEventJournal.from_records(played.records, played.begin, played.now),
        played.origin,
        printed=played.printed,
    )


def _restore_tuples(operation: OperationResult) -> OperationResult:
    """Restore the tuples in an operation's values, which MessagePack has turned into lists."""
    return replace(
        operation,
        **{
            name: _lists_to_tuples(getattr(operation, name))
            for name in ("argument", "result", "key", "values")
        },
    )


def _lists_to_tuples(value: Any) -> Any:
    return tuple(map(_lists_to_tuples, value)) if isinstance(value, list | tuple) else value
