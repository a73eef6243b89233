"""Tells the user when a container fails at a limitation of this machine (edge/oci/limitations.py)."""

from ..interfaces import Telemetry
from ..model.container import ContainerRecord
from ..runtime.signals import SIGKILL, SIGTERM
from .gaps import name_for_user
from .instances import ContainerInstance

NO_FAILURE = (0, 128 + SIGKILL, 128 + SIGTERM)


class LimitationReporter:
    """Names a limitation in the container's output, and in the node's log, where a scenario finds it."""

    def __init__(self, telemetry: Telemetry) -> None:
        self._telemetry = telemetry

    def log(self, container: ContainerRecord, limitation: str) -> None:
        """Record that a container has failed at a limitation."""
        self._telemetry.emit("container.hit_limitation", name=name_for_user(container), limitation=limitation)

    def on_exit(self, container: ContainerRecord, instance: ContainerInstance, exit_code: int) -> str:
        """Report and return the limitation of a program that has failed; "" if there is none."""
        if instance.health is not None and instance.health.status == "unhealthy":
            return instance.limitation  # it was reported then
        return "" if exit_code in NO_FAILURE else self._report(container, instance)

    def on_health_change(self, container: ContainerRecord, instance: ContainerInstance) -> None:
        """Report the limitation of an unhealthy container. One that becomes healthy has got past it."""
        if instance.health is not None and instance.health.status == "unhealthy":
            self._report(container, instance)
        else:
            instance.limitation = ""

    def _report(self, container: ContainerRecord, instance: ContainerInstance) -> str:
        if instance.limitation:
            self.log(container, instance.limitation)
            instance.console.write_notice(instance.limitation, is_terminal=container.spec.tty)
        return instance.limitation
