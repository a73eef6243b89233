"""Defines the steps of a timeline that use `docker service` and `docker node`."""

from __future__ import annotations

from typing import Literal

import msgspec

from shoal.scenario.schema.services import HealthCheck, ScenarioService
from shoal.scenario.schema.step import Step


class SwarmStep(Step, frozen=True, kw_only=True):
    """A command that only managers accept."""

    on: str = ""
    """The manager that gets the command; by default the first one that answers."""
    fails: str = ""
    """The command must fail with an error that contains this text. Without this, it must succeed."""


class CreateServiceStep(SwarmStep, tag="create-service", frozen=True, kw_only=True):
    """`docker service create -d`."""

    name: str
    """The name of the new service."""
    service: ScenarioService
    """Its image, replicas and options."""


class UpdateServiceStep(SwarmStep, tag="update-service", frozen=True, kw_only=True):
    """`docker service update -d`. Omitted fields keep their values."""

    service: str
    """The service."""
    image: str = ""
    """Its new image."""
    command: tuple[str, ...] = ()
    """Its new command."""
    environment: dict[str, str] = msgspec.field(default_factory=dict)
    """These variables are added, or get another value."""
    constraints: tuple[str, ...] | None = None
    """These replace all constraints of the service."""
    healthcheck: HealthCheck | None = None
    """Its new health check."""
    force: bool = False
    """All tasks are replaced, even if nothing has changed."""


class ScaleStep(SwarmStep, tag="scale", frozen=True, kw_only=True):
    """`docker service scale -d`."""

    service: str
    """The service."""
    replicas: int
    """Its new number of tasks."""


class RollbackStep(SwarmStep, tag="rollback", frozen=True, kw_only=True):
    """`docker service rollback -d`: revert the service to the spec before its last update."""

    service: str
    """The service."""


class RemoveServiceStep(SwarmStep, tag="remove-service", frozen=True, kw_only=True):
    """`docker service rm`."""

    service: str
    """The service."""


class UpdateNodeStep(SwarmStep, tag="update-node", frozen=True, kw_only=True):
    """`docker node update`, and with a role `docker node promote` or `demote`."""

    node: str
    """The node to change."""
    availability: Literal["active", "pause", "drain"] | None = None
    """`pause` gives it no new tasks, and `drain` also moves its tasks away."""
    role: Literal["manager", "worker"] | None = None
    """Its new role in the swarm."""
    labels: dict[str, str | None] = msgspec.field(default_factory=dict)
    """These labels are added, or get another value; null removes a label."""


class RemoveNodeStep(SwarmStep, tag="remove-node", frozen=True, kw_only=True):
    """`docker node rm`."""

    node: str
    """The node to remove."""
    force: bool = False
    """Whether it is removed even if it is not down."""
