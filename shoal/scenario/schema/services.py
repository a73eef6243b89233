"""Defines the services of a scenario, with the key names of Compose files and `docker service create`."""

from typing import Literal

import msgspec

from shoal.scenario.schema.containers import ContainerOrServiceSpec
from shoal.scenario.schema.values import Fraction, Seconds, Struct, seconds


class HealthCheck(Struct, frozen=True, kw_only=True):
    """The `--health-*` options of a service. A task receives requests only after its first successful
    check."""

    test: str
    """A shell command. Exit code 0 means healthy."""
    interval: Seconds = seconds(30.0)
    """The time between checks."""
    timeout: Seconds = seconds(30.0)
    """A slower check fails."""
    retries: int = 3
    """This many failures in a row make the task unhealthy."""
    start_period: Seconds = seconds(0.0)
    """Failures do not count for this long after a start."""


class UpdateConfig(Struct, frozen=True, kw_only=True):
    """The `--update-*` options of a service."""

    parallelism: int = 1
    """How many tasks are replaced at once; 0 means all."""
    delay: Seconds = seconds(0.0)
    """The pause between batches."""
    monitor: Seconds = seconds(5.0)
    """A new task that ends within this time has failed."""
    failure_action: Literal["pause", "continue", "rollback"] = "pause"
    """What happens when the update fails."""
    max_failure_ratio: Fraction = 0.0
    """The fraction of tasks that may fail before the update fails."""
    order: Literal["stop-first", "start-first"] = "stop-first"
    """Whether the old task stops before or after its replacement starts."""


class RestartPolicy(Struct, frozen=True, kw_only=True):
    """The `--restart-*` options of a service."""

    condition: Literal["any", "on-failure", "none"] = "any"
    """After which exits a task is replaced."""
    delay: Seconds = seconds(5.0)
    """The time from the exit to the replacement."""
    max_attempts: int = 0
    """How often a task may be replaced; 0 is no limit."""
    window: Seconds = seconds(0.0)
    """Only attempts within this period count towards `max_attempts`; with 0s, all count."""


class ScenarioService(ContainerOrServiceSpec, frozen=True, kw_only=True):
    """A swarm service, as `docker service create` makes it."""

    mode: Literal["replicated", "global"] = "replicated"
    """A global service has one task on each host."""
    replicas: int | None = None
    """The number of tasks; by default 1."""
    constraints: tuple[str, ...] = ()
    """Placement constraints, such as "node.role==worker" or "node.labels.zone!=a"."""
    max_replicas_per_node: int = 0
    """The most tasks per host; 0 is no limit."""
    healthcheck: HealthCheck | None = None
    """Decides whether a task is healthy."""
    update_config: UpdateConfig | None = None
    """How an update, or a rollback, replaces tasks."""
    rollback_config: UpdateConfig | None = None
    """How an update, or a rollback, replaces tasks."""
    restart_policy: RestartPolicy | None = None
    """When an exited task is replaced."""
    secrets: dict[str, str] = msgspec.field(default_factory=dict)
    """Each secret's content, which tasks read from /run/secrets/NAME. The first service that names a secret
    creates it."""
    endpoint_mode: Literal["vip", "dnsrr"] = "vip"
    """Whether the service's name resolves to all tasks' addresses, or to a virtual address."""
    stop_grace_period: Seconds = seconds(10.0)
    """The time from a task's stop signal to its kill."""
