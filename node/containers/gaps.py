"""Writes to the node's log where a container does not get what Docker would give it, for the verdict."""

from collections.abc import Iterable

from ..interfaces import Telemetry
from ..model.container import ContainerRecord
from ..model.gaps import EVENT, Gap
from ..programs.missing import describe_missing_usage

NEEDS_REAL_PROGRAMS = '"shoal doctor" says what real programs need'


def name_for_user(container: ContainerRecord) -> str:
    """Return the name of a container's service, or else its own name."""
    labels = container.spec.labels
    return labels.get("com.docker.swarm.service.name") or labels.get(
        "com.docker.compose.service", container.name
    )


class ContainerGapReporter:
    """Records the gaps of the containers of one node."""

    def __init__(self, node: str, telemetry: Telemetry) -> None:
        self._node, self._telemetry = node, telemetry

    def record(self, gaps: Iterable[Gap]) -> None:
        """Write gaps to the log."""
        for gap in gaps:
            self._telemetry.emit(EVENT, **gap.as_event_fields())

    def on_stub_in_place_of_program(self, container: ContainerRecord) -> None:
        """Record that a stub runs, because real programs cannot, if the container is of a Compose project.

        A scenario's own containers are written for the stubs, so only what the stubs lack counts for them.
        """
        if service := container.spec.labels.get("com.docker.compose.service"):
            what = f"a stub runs in place of the image {container.spec.image} of {service}"
            self.record([Gap("imitated", what, NEEDS_REAL_PROGRAMS)])

    def on_unsupported_usage(self, container: ContainerRecord, program: str, usage: str) -> None:
        """Record that a container has used a command or an option that the stubs lack."""
        if missing := describe_missing_usage(container, program, usage, self._node):
            self.record([Gap("imitated", missing, NEEDS_REAL_PROGRAMS)])
