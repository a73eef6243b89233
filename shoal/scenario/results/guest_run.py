"""Identifies a run in the guest kernel, and explains why a replay differs from the original run."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import msgspec

WORLD = "guest kernel"
INPUTS = {
    "kernel": "the guest kernel",
    "shoal": "Shoal, or a program or package that it uses",
    "images": "an image",
    "project": "the scenario, or a file or variable of its project",
    "machine": "the processor, the guest's memory, or a program of this machine that an image uses",
}
"""The inputs that determine a run, in addition to its seed, its date and the kernel's mode."""
RUN_DIGITS, INPUT_DIGITS = 12, 4
ID = re.compile(
    rf"([0-9a-f]{{{RUN_DIGITS}}})-([0-9a-f]{{{INPUT_DIGITS * len(INPUTS)}}})"
    r"-([0-9a-f]{8})([01])([0-9a-f]{8})([0-9a-f]{8})"
)
"""The fields of ReplayId."""


@dataclass(frozen=True, slots=True)
class ReplayId:
    """The value of `shoal sim --replay`: all that is needed to repeat a run, and to tell what has changed."""

    output: str
    inputs: Mapping[str, str]
    """A hash for each of INPUTS. The text has only the beginning of each hash."""
    date: int
    is_fast: bool
    locator: tuple[int, int]
    """Two checksums from which a single changed input can be identified (shoal/engines/guest/inputs.py)."""

    @classmethod
    def parse(cls, text: str) -> ReplayId:
        """Parse the text form of a replay id, as given to `--replay`. Raises ValueError."""
        if (found := ID.fullmatch(text)) is None:
            raise ValueError(f'"{text}" is no replay id: copy it from the command that the run has printed')
        output, hashes, date, mode, plain, weighted = found.groups()
        inputs = dict(zip(INPUTS, re.findall("." * INPUT_DIGITS, hashes), strict=True))
        return cls(output, inputs, int(date, 16), mode == "1", (int(plain, 16), int(weighted, 16)))

    def __str__(self) -> str:
        text = f"{self.output[:RUN_DIGITS]}-{''.join(self.inputs[name][:INPUT_DIGITS] for name in INPUTS)}"
        return f"{text}-{self.date:08x}{self.is_fast:d}{self.locator[0]:08x}{self.locator[1]:08x}"

    def changed_inputs(self, inputs: Mapping[str, str]) -> list[str]:
        """Return which inputs of a run, such as the kernel, have changed since this replay id was made.

        ``inputs`` maps the name of each input to its current hash.
        """
        return [name for name in INPUTS if not inputs[name].startswith(self.inputs[name])]


class GuestRun(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a run in the guest kernel (user-mode Linux), so that the run can be replayed.

    A replay uses the same settings. Comparing the hashes shows whether it has reproduced the original run.
    """

    id: str
    """The value for `shoal sim --replay`."""
    fingerprint: str
    """A hash of the thread, number, address, result and time of every system call."""
    output: str
    """A hash of the fingerprint, the result, the logs and the recording."""
    inputs: dict[str, str]
    """A hash for each of INPUTS."""
    calls: int
    forced: int = 0
    """How often a thread was preempted by force, at a time that depends on the real machine."""
    first_forced: str = ""
    has_repeated: bool = False
    """Whether a second run has had the same ``id``."""
    date: int = 0
    """The Unix time at which the guest's calendar started."""
    mode: str = "fast"
    """The kernel's mode: "fast" or "safe"."""

    @property
    def warning(self) -> str:
        """A warning that a replay may differ because a thread was preempted by force; otherwise ""."""
        forced = f"the thread {self.first_forced}, had to be preempted by force, so this run may not repeat"
        return forced if self.forced else ""

    @property
    def confirmation(self) -> str:
        """A message saying that a replay reproduced this run exactly, or "" if that was not confirmed."""
        same = f"the replay was identical: the same {self.calls:,} system calls, and the same output"
        return same if self.has_repeated else ""

    def describe_replay_mismatch(self, wanted: str, named: Sequence[str] = ()) -> str:
        """Explain why this run is no exact replay of the run with the replay id ``wanted``; "" if it is.

        ``named`` lists exactly what has changed, if the caller knows. Otherwise the text names only
        categories, such as the guest kernel.
        """
        if wanted == self.id:
            return ""
        earlier = ReplayId.parse(wanted)
        changed = [*named] or [INPUTS[name] for name in earlier.changed_inputs(self.inputs)]
        if earlier.is_fast != (self.mode == "fast"):
            changed.append(f"the kernel's mode, which is the {self.mode} mode here")
        if not changed and earlier.date != self.date:
            changed.append("the guest's date")
        if changed:
            return f"this is no replay of {wanted}. What has changed: {'; '.join(changed)}"
        question = "is it the same seed, with the same choice of --random-latencies?"
        return f"this is no replay of {wanted}, though no input has changed: {question}"
