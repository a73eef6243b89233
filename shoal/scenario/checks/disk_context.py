"""Warns in a finding that it may depend on the strict disk model."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from shoal.judge.verdict import Finding
from shoal.scenario.faults.record import Fault
from shoal.scenario.results.causes import harm_of

STRICT = (
    "A power failure before it left a state that needs the strict disk model: "
    "to see whether ext4 is affected, add `disk: ext4` to its step or its `chaos` entry"
)


def append_disk_fault_remarks(finding: Finding, faults: Iterable[Fault]) -> Finding:
    """Add a warning if a power failure before the harm has left a state that ext4 may not allow."""
    until = harm_of(finding).until
    losses = (loss for fault in faults if fault.began <= until for loss in fault.losses or ())
    if not any(loss.needs_strict_model() for loss in losses):
        return finding
    return replace(finding, sentence=f"{finding.sentence.removesuffix('.')}. {STRICT}")
