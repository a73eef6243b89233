"""Records how a build has ended, so that a grader can tell a wrong Dockerfile from a gap of its own."""

from dataclasses import dataclass, field
from typing import Literal

from ..errors import InvalidParameter, NotFound, TimedOut, Unavailable
from .dockerfile import DockerfileError, Instruction

BuildOutcome = Literal["built", "mistake", "step failed", "limitation"]
"""A "mistake" fails on every engine. Whether a step fails can also depend on its base image and the network.
A "limitation" is the host's."""


@dataclass(slots=True)
class BuildAccount:
    """The facts of one build that its log event `build.ended` reports."""

    outcome: BuildOutcome = "built"
    built_in_bases: list[str] = field(default_factory=list)
    """The names after FROM and --from that have meant a built-in image."""
    running: Instruction | None = None

    def record_failure(self, error: BaseException) -> None:
        """Set the outcome from the error that has ended the build, or from its cancellation."""
        is_limitation = isinstance(error, DockerfileError) and error.is_limitation
        if is_limitation or isinstance(error, Unavailable | TimedOut):
            self.outcome = "limitation"
        elif self.running is not None and _reads_an_image(self.running):
            self.outcome = "step failed"
        else:
            self.outcome = "mistake" if isinstance(error, InvalidParameter | NotFound) else "limitation"


def _reads_an_image(instruction: Instruction) -> bool:
    """Return whether an instruction can fail because of the files or users in an image."""
    has_flag = any(name in ("from", "chown") for name, _ in instruction.flags)
    return instruction.verb in ("RUN", "WORKDIR") or has_flag
