"""Reads a set or a log after each recovery, and works out from all reads when a write was lost.

Such a read is called a checkup. It is no part of the history, because a workload without reads allows
replicas to lag. Its client cannot write meanwhile, which must never count against the user's system.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace

from shoal.judge.verdict import Harm
from shoal.runs.faults.record import FaultHistory
from shoal.runs.workload.client import Client
from shoal.runs.workload.operations import OperationRunner
from shoal.runs.workload.recording import WorkloadRecording
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.base import Request, confirmed_writes

ELEMENTS_MAX = 2_000_000
"""The most values that all checkups may return together. Later losses are dated less exactly."""
LAG_S = 2.0
"""How far the members of a cluster with several writers, such as Galera, may lag behind each other."""


class CheckupReader:
    """Lets one client of each container read once after the end of each fault.

    The client reads directly after a confirmed write, so it does not hang in a system that is still down. An
    extra client would not do, because an embedded database may allow only one process.
    """

    def __init__(self, recording: WorkloadRecording, faults: FaultHistory, now: Callable[[], float]) -> None:
        self._recording, self._model, self._faults = recording, recording.model, faults
        self._operations = OperationRunner(replace(recording, operations=recording.checkups), now)
        self._asked = dict.fromkeys(recording.spec.source_containers, faults.count_ended_faults())
        """How many faults had ended when each container began its last checkup."""
        self.in_flight = 0
        self.has_missed_write = False
        """Whether a checkup has lacked a write that was confirmed well before it."""

    async def read_if_due(self, client: Client) -> bool:
        """Read if a fault has ended since the last checkup in a client's container. Return its success."""
        if not self._model.has_checkups or self._operations.elements >= ELEMENTS_MAX:
            return False
        ended = self._faults.count_ended_faults()
        if self._asked[client.container] == ended:
            return False
        self._asked[client.container] = ended
        if self._would_hide_recovery():
            return False
        self.in_flight += 1
        try:
            read = await self._operations.send_and_record(client, Request(self._model.read))
        finally:
            self.in_flight -= 1
        if read.has_values and not self.has_missed_write:
            values, writes = set(read.result), confirmed_writes(self._recording.operations)
            self.has_missed_write = any(
                write.ended < read.began - LAG_S and write.value not in values for write in writes
            )
        return read.outcome == "ok"

    def _would_hide_recovery(self) -> bool:
        """Return whether reads are so slow that a client might not try to write within `recovery`."""
        recording = self._recording
        reads = [read for read in (*recording.operations[:1], *recording.checkups) if read.has_values]
        # A fault may have held up one of the reads.
        read_s = min((read.ended - read.began for read in reads[-2:]), default=0.0)
        return read_s > (recording.spec.recovery or math.inf) / 2


def time_of_loss(recording: WorkloadRecording, lost: Sequence[OperationResult], found_at: float) -> Harm:
    """Return the period in which the first of the ``lost`` writes vanished.

    It begins with the write, or with the last read that has it. It ends with the next read that lacks the
    write although it has a later write, which lag does not explain; or else with the final reads.
    """
    reads: list[OperationResult] = []
    if recording.model.has_checkups:
        reads = [read for read in (*recording.operations, *recording.checkups) if read.has_values]
        reads.sort(key=lambda read: read.began)
    writes = {write.value: write for write in lost}
    last_seen = dict(writes)
    for read in reads:
        last_seen |= dict.fromkeys(writes.keys() & read.result, read)
    began = {write.value: write.began for write in confirmed_writes(recording.operations)}
    readers = {read.route for read in reads if read.phase == "run"}
    gone, until = list(writes), found_at
    for read in reads:
        newest = max((began.get(value, 0.0) for value in read.result), default=0.0)
        lacked = [
            value
            for value, seen in last_seen.items()
            if seen is not read  # on virtual time, a read can end at the instant at which it begins
            and seen.ended <= read.began
            and writes[value].ended <= newest
            # Another replica may never have had the write.
            and (seen.route == read.route or seen.route not in readers)
        ]
        if lacked:
            gone, until = lacked, min(read.ended, found_at)
            break
    seen = min((last_seen[value] for value in gone), key=lambda seen: seen.began)
    written_at = seen.ended if seen.kind == "write" else None
    return Harm(seen.began, until, seen_at=until, is_lasting=True, written_at=written_at)
