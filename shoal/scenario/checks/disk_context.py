"""Extends the message of a finding with the crash point and the power failure that preceded it."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from shoal.judge.verdict import Finding
from shoal.scenario.faults.record import Fault
from shoal.scenario.schema.crash_point import crash_point_of
from shoal.scenario.schema.descriptions import describe_step


def append_disk_fault_remarks(finding: Finding, faults: Iterable[Fault]) -> Finding:
    """Append the last preceding crash point and power failure to the message of a finding.

    A power failure is named only if it left a state that Shoal's strict disk model allows, but ext4 may not.
    """
    acted = (fault for fault in faults if fault.why != "refusal" and not fault.is_armed)
    earlier = sorted((fault for fault in acted if fault.began <= finding.at), key=lambda fault: fault.began)
    sentences = []
    crashes = [fault for fault in earlier if crash_point_of(fault.step)]
    if crashes and (what := describe_step(crashes[-1].step)) not in finding.sentence:
        sentences.append(f'The last crash point before it: "{what}" at {crashes[-1].began:.1f} s')
    strict = [fault for fault in earlier if any(loss.needs_strict_model() for loss in fault.losses or ())]
    if strict:
        sentences.append(
            f"The power failure at {strict[-1].began:.1f} s left a state that needs the strict disk "
            "model: to see whether ext4 is affected, add `disk: ext4` to its step, or use the common recipe"
        )
    if not sentences:
        return finding
    return replace(finding, sentence=". ".join([finding.sentence.removesuffix("."), *sentences]))
