"""Tells the user when a container has failed at an obstacle of this machine (edge/oci/obstacles.py)."""

from __future__ import annotations

from ..interfaces import Telemetry
from ..model.container import ContainerRecord
from ..runtime.signals import SIGKILL, SIGTERM
from .instances import ContainerInstance

NO_FAILURE = (0, 128 + SIGKILL, 128 + SIGTERM)


class ObstacleReporter:
    """Names an obstacle in the container's output, and in the node's log, where a scenario finds it."""

    def __init__(self, telemetry: Telemetry) -> None:
        self._telemetry = telemetry

    def log(self, container: ContainerRecord, obstacle: str) -> None:
        """Record that a container has failed at an obstacle."""
        name = container.spec.labels.get("com.docker.swarm.service.name") or container.spec.labels.get(
            "com.docker.compose.service", container.name
        )
        self._telemetry.emit("container.obstructed", name=name, obstacle=obstacle)

    def on_exit(self, container: ContainerRecord, instance: ContainerInstance, exit_code: int) -> str:
        """Report and return the obstacle of a program that has failed; "" if there is none."""
        if instance.health is not None and instance.health.status == "unhealthy":
            return instance.obstacle  # it was reported then
        return "" if exit_code in NO_FAILURE else self._report(container, instance)

    def on_health_change(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        """Report the obstacle of an unhealthy container. One that becomes healthy has got past it."""
        if instance.health is not None and instance.health.status == "unhealthy":
            self._report(container, instance)
        else:
            instance.obstacle = ""

    def _report(self, container: ContainerRecord, instance: ContainerInstance) -> str:
        if instance.obstacle:
            self.log(container, instance.obstacle)
            instance.console.write_notice(instance.obstacle, is_terminal=container.spec.tty)
        return instance.obstacle
