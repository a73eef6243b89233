"""Identifies a run in the guest kernel, and says why a replay is another run."""

from __future__ import annotations

import re
from collections.abc import Mapping

import msgspec

WORLD = "guest kernel"
INPUTS = {
    "kernel": "the guest kernel",
    "shoal": "Shoal, or a program or package that it uses",
    "images": "an image",
    "project": "the scenario, or a file or variable of its project",
    "machine": "the processor, the guest's memory, or a program of this machine that an image uses",
}
"""All that decides a run, beside its seed."""
RUN_DIGITS, INPUT_DIGITS = 12, 4
ID = re.compile(rf"[0-9a-f]{{{RUN_DIGITS}}}-[0-9a-f]{{{INPUT_DIGITS * len(INPUTS)}}}")
NO_LATENCIES = "computing takes no time in the guest kernel, so latencies and rates mean nothing"


class GuestRun(msgspec.Struct, frozen=True, kw_only=True):
    """What a replay must reproduce, and what it needs for that."""

    id: str
    """The value for `shoal sim --replay`: the beginnings of ``output`` and of the ``inputs``."""
    fingerprint: str
    """A hash of the thread, number, address, result and time of every system call."""
    output: str
    """A hash of the fingerprint, the result, the logs and the recording."""
    inputs: dict[str, str]
    """A hash for each of INPUTS."""
    calls: int
    forced: int = 0
    """How often a thread ran so long without the kernel that it was preempted, at a moment of the host's."""
    first_forced: str = ""
    has_repeated: bool = False
    """Whether a second run has had the same ``id``."""

    @property
    def warning(self) -> str:
        """Why the run may not repeat, or ""."""
        forced = f"the thread {self.first_forced}, had to be preempted by force, so this run may not repeat"
        return forced if self.forced else ""

    @property
    def confirmation(self) -> str:
        """That the run has repeated, or ""."""
        same = f"the seed has repeated: the same {self.calls:,} system calls, and the same output"
        return same if self.has_repeated else ""

    def difference(self, wanted: str) -> str:
        """Return why this run is not the one with the id ``wanted``, or ""."""
        if wanted == self.id:
            return ""
        starts = range(RUN_DIGITS + 1, len(wanted), INPUT_DIGITS)
        changed = [
            what
            for start, what in zip(starts, INPUTS.values(), strict=True)
            if wanted[start : start + INPUT_DIGITS] != self.id[start : start + INPUT_DIGITS]
        ]
        if changed:
            return f"this is no replay of {wanted}. What has changed: {'; '.join(changed)}"
        return f"this is no replay of {wanted}, though no input has changed: is it the same seed?"


def replay_id(output: str, inputs: Mapping[str, str]) -> str:
    """Return a text that is short enough for a command line, and still tells which input differs."""
    return f"{output[:RUN_DIGITS]}-{''.join(inputs[name][:INPUT_DIGITS] for name in INPUTS)}"
