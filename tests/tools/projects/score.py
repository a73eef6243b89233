"""Reads the result of a run, and decides whether it has found the planted bug."""

import msgspec

from tests.tools.projects.table import Bug


class Found(msgspec.Struct, frozen=True):
    """A finding of `shoal try`."""

    id: str
    kind: str
    severity: str
    callee: str = ""
    summary: str = ""
    found_s: float = 0.0


class Tried(msgspec.Struct, frozen=True):
    """The part of `shoal try --json` that is shown, and the time that the command took."""

    findings: tuple[Found, ...] = ()
    rows: tuple[msgspec.Raw, ...] = ()
    left_out: tuple[str, ...] = ()
    undecided: tuple[str, ...] = ()
    stopped: str = ""
    lasted_s: float = 0.0
    wall_s: float = 0.0

    @property
    def has_baseline(self) -> bool:
        """Whether the project has started, and its tests have passed without a fault."""
        return bool(self.rows or self.left_out)

    @property
    def first_error_s(self) -> float | None:
        """The time from the command's start to its first error, plus the time of its cleanup."""
        times = [found.found_s for found in self.findings if found.severity == "error"]
        return self.wall_s - self.lasted_s + min(times) if times else None


def finding_of(bug: Bug, planted: Tried, unchanged: Tried | None) -> Found | None:
    """Return a finding that fits the bug, and that the unchanged project does not get."""
    shared = {found.id for found in unchanged.findings} if unchanged else set()
    for found in planted.findings:
        if found.kind in bug.kinds and bug.callee in ("", found.callee) and found.id not in shared:
            return found
    return None
