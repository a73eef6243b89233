"""Reports all output of a node's containers as it is written, regardless of log limits."""

from collections.abc import Callable
from signal import SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH

from ..model.container import ContainerRecord
from ..model.event import EngineEvent
from ..model.output_events import Ended, Healthy, Named, OutputEvent, Started, Wrote
from ..state.engine_events import EngineEventBus
from .container_records import ContainerRecordStore
from .defaults import BUILD_LABEL
from .instances import ContainerInstance, ContainerInstanceRegistry

HARMLESS_SIGNALS = (SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH)
"""Signals that ask a server to do something other than exit, such as to reload its configuration."""


def subscribe_to_container_output(
    instances: ContainerInstanceRegistry,
    records: ContainerRecordStore,
    events: EngineEventBus,
    now: Callable[[], float],
    report: Callable[[OutputEvent], None],
) -> None:
    """Register ``report`` to be called whenever a container writes output or changes state.

    The temporary containers of `docker build` are left out. Call this function before the node starts.
    """
    signalled: set[str] = set()
    unhealthy_tasks: set[str] = set()

    def subscribe_to_container(container: ContainerRecord, instance: ContainerInstance) -> None:
        if BUILD_LABEL not in container.spec.labels:
            identity = container.id
            report(container_name_event(container))
            instance.console.taps.append(lambda stream, data: report(Wrote(identity, now(), stream, data)))

    def on_engine_event(event: EngineEvent) -> None:
        if event.kind != "container" or BUILD_LABEL in event.attributes:
            return
        if event.action == "start":
            signalled.discard(event.actor)
            report(Started(event.actor, now()))
        elif event.action == "kill" and int(event.attributes["signal"]) not in HARMLESS_SIGNALS:
            signalled.add(event.actor)
        elif event.action == "die":
            code, ended = int(event.attributes["exitCode"]), records.get(event.actor)
            is_out_of_memory = ended is not None and ended.state.out_of_memory
            is_stopped, is_unhealthy = event.actor in signalled, event.actor in unhealthy_tasks
            unhealthy_tasks.discard(event.actor)
            report(Ended(event.actor, now(), code, is_stopped, is_out_of_memory, is_unhealthy))
        elif event.action == "health_status: unhealthy" and event.actor not in signalled:
            if (unhealthy := records.get(event.actor)) is not None and unhealthy.spec.task:
                unhealthy_tasks.add(event.actor)
        elif event.action == "destroy":
            signalled.discard(event.actor)
        elif event.action == "health_status: healthy":
            report(Healthy(event.actor))
        elif event.action == "rename" and (container := records.get(event.actor)) is not None:
            report(container_name_event(container))

    instances.listeners.append(subscribe_to_container)
    events.taps.append(on_engine_event)


def container_name_event(container: ContainerRecord) -> Named:
    """Return the event that announces a container's name, service and Compose project."""
    labels = container.spec.labels
    variables = dict(entry.split("=", 1) for entry in container.spec.environment if "=" in entry)
    return Named(
        container.id,
        container.name,
        service=labels.get("com.docker.swarm.service.name", ""),
        service_id=labels.get("com.docker.swarm.service.id", ""),
        project=labels.get("com.docker.compose.project", ""),
        assertion_file=variables.get("ANTITHESIS_SDK_LOCAL_OUTPUT", ""),
    )
