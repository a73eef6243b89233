"""Defines the `point` of a `kill` step."""

from shoal.node.disk_faults.crash_points import Call, When
from shoal.scenario.schema.values import Seconds, Struct, seconds


class CrashPoint(Struct, frozen=True, kw_only=True):
    """The disk call in a `data` folder at which a container is killed. The seed chooses what you omit."""

    when: When | None = None
    """The kill's moment, relative to the call."""
    call: Call | None = None
    """The kind of call."""
    file: str = ""
    """An absolute path, with the wildcards `*` and `?`. As in summaries, `#` stands for a number or a random
    name."""
    nth: int | None = None
    """Which matching call since the step's start triggers the kill; by default 1 with both `call` and
    `file`."""
    within: Seconds = seconds(10.0)
    """If the call takes longer to come, nothing is killed."""
    sweep: bool = False
    """Kills at the first crash point that this run has not tried, as the common recipe does. Later `wait`
    steps and kills of the sweep wait for it. If no such point comes in time, the container may still be
    killed, so that the next kill meets its recovery."""

    def describe(self) -> str:
        """Describe the moment, as in "just after sync 2 of /data/log"."""
        moment = f"just {self.when}" if self.when else "at"
        call = {None: "disk call", "create": "creation", "remove": "removal"}.get(self.call, self.call)
        article = "an untried" if self.sweep else "a"
        counted = f"{call} {self.nth}" if self.nth else f"{article} {call}"
        file = self.file if self.file.isprintable() else ascii(self.file)
        return f"{moment} {counted} of {file}" if file else f"{moment} {counted}"
