"""Defines the steps of a timeline that use `docker service` and `docker node`."""

from typing import Literal

import msgspec

from shoal.scenario.schema.services import HealthCheck, ScenarioService
from shoal.scenario.schema.step import Step


class SwarmStep(Step, frozen=True, kw_only=True):
    """The base class of steps that send a `docker service` or `docker node` command to a swarm manager."""

    on: str = ""
    """The manager that gets the command; by default the first that answers."""
    fails: str = ""
    """The command must fail with this text in its error. By default, it must succeed."""


class CreateServiceStep(SwarmStep, tag="create-service", frozen=True, kw_only=True):
    """Creates a `service` called `name`, as `docker service create -d` does."""

    name: str
    """The name of the new service."""
    service: ScenarioService
    """The service's image, replicas and options."""


class UpdateServiceStep(SwarmStep, tag="update-service", frozen=True, kw_only=True):
    """Updates a service, as `docker service update -d` does. Omitted keys keep their values."""

    service: str
    """The service to update."""
    image: str = ""
    """The new image."""
    command: tuple[str, ...] = ()
    """The new command."""
    environment: dict[str, str] = msgspec.field(default_factory=dict)
    """The variables to add or change."""
    constraints: tuple[str, ...] | None = None
    """Replaces all placement constraints."""
    healthcheck: HealthCheck | None = None
    """The new health check."""
    force: bool = False
    """Replaces all tasks, even if nothing has changed."""


class ScaleStep(SwarmStep, tag="scale", frozen=True, kw_only=True):
    """Sets the number of `replicas` of a `service`, as `docker service scale -d` does."""

    service: str
    """The service to scale."""
    replicas: int
    """The service's new number of tasks."""


class RollbackStep(SwarmStep, tag="rollback", frozen=True, kw_only=True):
    """Undoes the last update of a `service`, as `docker service rollback -d` does."""

    service: str
    """The service to roll back."""


class RemoveServiceStep(SwarmStep, tag="remove-service", frozen=True, kw_only=True):
    """Removes a `service`, as `docker service rm` does."""

    service: str
    """The service to remove."""


class UpdateNodeStep(SwarmStep, tag="update-node", frozen=True, kw_only=True):
    """Changes a host, as `docker node update`, `promote` and `demote` do."""

    node: str
    """The host to change."""
    availability: Literal["active", "pause", "drain"] | None = None
    """With `pause`, the host gets no new tasks. `drain` also moves its tasks away."""
    role: Literal["manager", "worker"] | None = None
    """The host's new role."""
    labels: dict[str, str | None] = msgspec.field(default_factory=dict)
    """The labels to add or change; null removes a label."""


class RemoveNodeStep(SwarmStep, tag="remove-node", frozen=True, kw_only=True):
    """Removes a host from the swarm, as `docker node rm` does."""

    node: str
    """The host to remove."""
    force: bool = False
    """Removes the host even if it is not down."""
