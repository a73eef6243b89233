"""Warns in a finding that it may depend on the strict disk model, or on the very first start."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from shoal.judge.bugs.terms import EMPTIED, ROLLED_BACK, SOME_LOST
from shoal.judge.verdict import BugName, Finding
from shoal.runs.faults.first_start import FirstStart
from shoal.runs.faults.record import Fault
from shoal.scenario.results.causes import harm_of
from shoal.scenario.results.first_start import with_first_start_files
from shoal.scenario.schema.model import KillStep, RestartStep

NO_FAULT, POWER_FAILURE = "no fault", "power failure"
STRICT = (
    "A power failure before it left a state that needs the strict disk model: "
    "to see whether ext4 is affected, add `disk: ext4` to its step or its `chaos` entry"
)


def append_disk_fault_remarks(finding: Finding, faults: Iterable[Fault], first_start: FirstStart) -> Finding:
    """Add a warning if a power failure before the harm has left a state that is rare on a real server."""
    earlier = [fault for fault in faults if fault.began <= harm_of(finding).until]
    if any(loss.needs_strict_model() for fault in earlier for loss in fault.losses.values()):
        finding = replace(finding, sentence=f"{finding.sentence.removesuffix('.')}. {STRICT}")
    in_time = [fault for fault in earlier if fault.ended is None or fault.ended >= harm_of(finding).since]
    fault = _harshest_kind(in_time)  # to accept a loss in a power failure is not to accept every loss
    if finding.judged_as == SOME_LOST.kind:
        finding = replace(finding, symptom=fault)
    finding = replace(finding, names=tuple(_names_after(fault, finding.names)))
    return with_first_start_files(finding, first_start.files_lost_in(in_time))


def _names_after(fault: str, names: Iterable[BugName]) -> Iterator[BugName]:
    """Add the kind of fault to the names of losses. How much a fault destroys depends on its moment."""
    for name in names:
        if name.kind != SOME_LOST.kind:
            yield name
        elif fault != NO_FAULT and name.place in (SOME_LOST.place, ROLLED_BACK.place):
            yield replace(name, place=SOME_LOST.place, symptom=fault)
            if fault == POWER_FAILURE:  # it can spare a part of a file that was never synced
                yield replace(name, place=EMPTIED.place, symptom=fault)
        else:
            yield replace(name, symptom=fault)


def _harshest_kind(faults: Sequence[Fault]) -> str:
    steps = [fault.step for fault in faults if fault.why != "refusal"]
    if any(isinstance(step, KillStep) and (step.power or step.node) for step in steps):
        return POWER_FAILURE
    if any(isinstance(step, KillStep | RestartStep) for step in steps):
        return "kill"
    return "other fault" if steps else NO_FAULT
