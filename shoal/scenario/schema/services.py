"""Defines the services of a scenario, with the key names of Compose files and `docker service create`."""

from __future__ import annotations

from typing import Literal

import msgspec

from shoal.scenario.schema.containers import Program
from shoal.scenario.schema.values import Seconds, Struct, seconds


class HealthCheck(Struct, frozen=True, kw_only=True):
    """`--health-cmd` and its options. A task gets requests only after its first success."""

    test: str
    """A command for the container's shell. Exit code 0 means healthy."""
    interval: Seconds = seconds(30.0)
    timeout: Seconds = seconds(30.0)
    retries: int = 3
    start_period: Seconds = seconds(0.0)


class UpdateConfig(Struct, frozen=True, kw_only=True):
    """The `--update-*` options: how tasks are replaced when the service changes."""

    parallelism: int = 1
    delay: Seconds = seconds(0.0)
    monitor: Seconds = seconds(5.0)
    failure_action: Literal["pause", "continue", "rollback"] = "pause"
    max_failure_ratio: float = 0.0
    order: Literal["stop-first", "start-first"] = "stop-first"


class RestartPolicy(Struct, frozen=True, kw_only=True):
    """The `--restart-*` options: whether and when a task that has exited is replaced."""

    condition: Literal["any", "on-failure", "none"] = "any"
    delay: Seconds = seconds(5.0)
    max_attempts: int = 0
    window: Seconds = seconds(0.0)


class ScenarioService(Program, frozen=True, kw_only=True):
    """`docker service create`: the swarm chooses the nodes."""

    mode: Literal["replicated", "global"] = "replicated"
    replicas: int | None = None
    """How many tasks run; 1 if missing."""
    constraints: tuple[str, ...] = ()
    """Only nodes for which all of them hold get tasks: "node.role==worker", "node.labels.zone!=a"."""
    max_replicas_per_node: int = 0
    healthcheck: HealthCheck | None = None
    update_config: UpdateConfig | None = None
    rollback_config: UpdateConfig | None = None
    restart_policy: RestartPolicy | None = None
    secrets: dict[str, str] = msgspec.field(default_factory=dict)
    """Name -> content of /run/secrets/NAME. The first service that names a secret creates it in the swarm."""
    endpoint_mode: Literal["vip", "dnsrr"] = "vip"
    stop_grace_period: Seconds = seconds(10.0)
