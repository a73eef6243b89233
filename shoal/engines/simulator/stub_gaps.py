"""Records when a container uses a command or option that Shoal's stub programs do not implement.

The verdict of such a run is undecided.
"""

from collections.abc import Sequence
from typing import Any

from shoal.node.errors import NodeError
from shoal.node.model.container import ContainerRecord
from shoal.node.model.gaps import Gap, GapLog
from shoal.node.model.mount import MountPoint
from shoal.node.programs.missing import NAME_MAX, describe_missing_usage
from shoal.node.programs.simulated_runtime import SimulatedRuntime
from shoal.node.runtime import catalogue
from shoal.system.advice.suggestions import real_programs_switch

REMEDY = (
    f"play real programs, with {real_programs_switch()} for a scenario, "
    "shoal.live() for a script, or pytest --shoal-live"
)


class MissingStubFeatureTracker:
    """Collects the commands and options that containers have used, and that no stub program supports."""

    def __init__(self, gaps: GapLog) -> None:
        self._gaps = gaps

    def record_unsupported_usage(self, container: ContainerRecord, program: str, usage: str) -> None:
        """Record that a container has used a command or option that the stub programs do not support."""
        if missing := describe_missing_usage(container, program, usage, "the simulator"):
            self.record_missing_feature(missing)

    def record_missing_feature(self, gap: str) -> None:
        """Record ``gap``, a description of an unsupported feature, as a reason why the run is undecided."""
        self._gaps.record(Gap("imitated", gap, REMEDY))


class StubOnlyRuntime(SimulatedRuntime):
    """A container runtime that runs only stub programs, and records each use of a feature that they lack."""

    def __init__(self, gaps: MissingStubFeatureTracker, *arguments: Any) -> None:
        """Record unsupported features in ``gaps``, and pass the other arguments to the base class."""
        super().__init__(*arguments)
        self._gaps = gaps
        self.report_gap = gaps.record_unsupported_usage

    async def unavailable_error(
        self, image: catalogue.Image, mounts: Sequence[MountPoint]
    ) -> NodeError | None:
        if error := await super().unavailable_error(image, mounts):
            what = "bind mounts" if image.is_simulated else f"stub of the image {image.name[:NAME_MAX]}"
            self._gaps.record_missing_feature(f"the simulator has no {what}")
        return error
