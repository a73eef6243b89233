"""Defines the `point` of a `kill` step."""

from __future__ import annotations

from shoal.node.disk_faults.crash_points import Call, When
from shoal.scenario.schema.values import Seconds, Struct, seconds


class CrashPoint(Struct, frozen=True, kw_only=True):
    """The disk call in a `data` folder at which a container is killed.

    The seed chooses the details of the call that you leave out.
    """

    when: When | None = None
    """Whether the container is killed before or after the call."""
    call: Call | None = None
    """The kind of call."""
    file: str = ""
    """The file's absolute path, with the wildcards `*` and `?`. As in summaries, `#` stands for a number or a
    random name."""
    nth: int | None = None
    """Which matching call triggers the kill, counted from the step's start. With both `call` and `file`, the
    default is 1."""
    within: Seconds = seconds(10.0)
    """If the call does not come within this time, nothing is killed."""
    sweep: bool = False
    """If true, the kill comes at the first crash point that this run has not tried. Later `wait` steps and
    kills of the sweep wait for it. If no such point comes in time, the container may be killed all the same,
    so that the next kill meets its recovery. The common recipe uses this option."""

    def describe(self) -> str:
        """Describe the moment, as in "just after sync 2 of /data/log"."""
        moment = f"just {self.when}" if self.when else "at"
        call = {None: "disk call", "create": "creation", "remove": "removal"}.get(self.call, self.call)
        article = "an untried" if self.sweep else "a"
        counted = f"{call} {self.nth}" if self.nth else f"{article} {call}"
        file = self.file if self.file.isprintable() else ascii(self.file)
        return f"{moment} {counted} of {file}" if file else f"{moment} {counted}"
