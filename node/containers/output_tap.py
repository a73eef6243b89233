"""Reports all output of a node's containers as it is written, regardless of log limits."""

from __future__ import annotations

from collections.abc import Callable

from ..model.container import ContainerRecord
from ..model.event import EngineEvent
from ..model.output_events import Ended, Named, OutputEvent, Started, Wrote
from ..state.engine_events import Events
from .container_records import ContainerRecords
from .defaults import BUILD_LABEL
from .instances import ContainerInstance, Instances


def tap_output(
    instances: Instances,
    records: ContainerRecords,
    events: Events,
    now: Callable[[], float],
    report: Callable[[OutputEvent], None],
) -> None:
    """Call ``report`` for each OutputEvent, except from build containers. Call before the node starts."""

    def listen(container: ContainerRecord, instance: ContainerInstance) -> None:
        if BUILD_LABEL not in container.spec.labels:
            identity = container.id
            report(named(container))
            instance.console.taps.append(lambda stream, data: report(Wrote(identity, now(), stream, data)))

    def changed(event: EngineEvent) -> None:
        if event.kind != "container" or BUILD_LABEL in event.attributes:
            return
        if event.action == "start":
            report(Started(event.actor, now()))
        elif event.action == "die":
            report(Ended(event.actor, now(), int(event.attributes["exitCode"])))
        elif event.action == "rename" and (container := records.get(event.actor)) is not None:
            report(named(container))

    instances.listeners.append(listen)
    events.taps.append(changed)


def named(container: ContainerRecord) -> Named:
    """Return the Named event for a container."""
    labels = container.spec.labels
    return Named(
        container.id,
        container.name,
        service=labels.get("com.docker.swarm.service.name", ""),
        service_id=labels.get("com.docker.swarm.service.id", ""),
        project=labels.get("com.docker.compose.project", ""),
    )
