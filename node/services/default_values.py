"""Fills in the defaults that a client asks for with `insertDefaults` (swarmkit: api/defaults/service.go)."""

from msgspec.structs import replace

from ..model.service_spec import (
    DnsConfig,
    Placement,
    Resources,
    ServiceSpec,
    TaskRestartPolicy,
    UpdateConfig,
)
from ..model.times import NANOSECONDS

STOP_GRACE_PERIOD = 10 * NANOSECONDS
RESTART = TaskRestartPolicy(condition="any", delay=5 * NANOSECONDS, max_attempts=0)
UPDATE = UpdateConfig(parallelism=1, failure_action="pause", monitor=5 * NANOSECONDS, order="stop-first")


def with_defaults(spec: ServiceSpec) -> ServiceSpec:
    """Return the spec with every default made explicit."""
    template = spec.task_template
    container, restart = template.container_spec, template.restart_policy or RESTART
    if container is not None:
        grace = container.stop_grace_period
        container = replace(
            container,
            stop_grace_period=STOP_GRACE_PERIOD if grace is None else grace,
            dns_config=container.dns_config or DnsConfig(),
        )
    template = replace(
        template,
        container_spec=container,
        resources=template.resources or Resources(),
        restart_policy=replace(restart, delay=RESTART.delay if restart.delay is None else restart.delay),
        placement=template.placement or Placement(),
    )
    return replace(
        spec,
        task_template=template,
        update_config=_with_default_monitor_period(spec.update_config),
        rollback_config=_with_default_monitor_period(spec.rollback_config),
    )


def _with_default_monitor_period(config: UpdateConfig | None) -> UpdateConfig:
    if config is None:
        return UPDATE
    return config if config.monitor else replace(config, monitor=UPDATE.monitor)
