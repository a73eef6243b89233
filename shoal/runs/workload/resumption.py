"""Waits for a workload's writes to succeed again after the last fault, as its key `recovery` demands."""

import math

from shoal.runs.faults.record import FaultHistory
from shoal.runs.workload.recording import Resumption, WorkloadRecording
from shoal.runs.workload.settling import ROUND_S
from shoal.testbed.interface import Testbed


async def wait_for_writes_to_resume(
    recording: WorkloadRecording, history: FaultHistory, testbed: Testbed, limit_s: float
) -> Resumption:
    """Wait for a successful write, at most until ``limit_s`` after the last fault."""
    faults = history.faults.values()
    ends = [fault.began if fault.ended is None else fault.ended for fault in faults if fault.why != "refusal"]
    if (since := max(ends, default=-math.inf)) < recording.began:
        return Resumption("no fault", since, limit_s)
    while True:
        writes = [
            operation
            for operation in recording.operations
            if operation.kind == "write" and operation.began >= since
        ]
        first = min((write.ended for write in writes if write.outcome == "ok"), default=math.inf)
        if first <= since + limit_s:
            recording.notes[f"writes succeeded again {first - since:.1f} s after the last fault"] = None
            return Resumption("resumed", since, limit_s)
        if recording.stopped or testbed.now() >= since + limit_s:
            break
        await testbed.sleep_until(min(since + limit_s, testbed.now() + ROUND_S))
    if recording.stopped or not any(write.began < since + limit_s for write in writes):
        return Resumption("not tried", since, limit_s)
    return Resumption("not resumed", since, limit_s)
