"""Runs the health checks of containers, and decides which are healthy (moby: daemon/health.go).

A container begins as "starting". One successful check makes it "healthy", and `retries` failed checks in a
row make it "unhealthy".
"""

import asyncio
import random
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from ..errors import InvalidParameter, NodeError
from ..interfaces import Clock
from ..model.container import ContainerRecord, ExecSpec, Health, HealthCheckResult
from ..model.ids import random_local_object_id
from ..model.times import NANOSECONDS, format_rfc3339
from ..runtime.console import Console
from ..runtime.runtime import Task
from ..runtime.signals import SIGKILL
from .instances import ContainerInstance
from .limitations import LimitationReporter

SHORTEST_NS = 1_000_000
LOG_MAX = 5
OUTPUT_BYTES_MAX = 4096
DURATIONS = ("Interval", "Timeout", "StartPeriod", "StartInterval")

Emit = Callable[..., None]


class HealthCheck(msgspec.Struct, frozen=True):
    """The settings of a container's health check: command, intervals, timeout and number of retries."""

    command: tuple[str, ...]
    interval_s: float
    timeout_s: float
    start_period_s: float
    """Failures within this time after the start do not count, until the first success."""
    start_interval_s: float
    retries: int


def validate_health_check(config: Mapping[str, Any]) -> None:
    """Raise InvalidParameter for durations below 1 ms, and for negative retries."""
    given = config.get("Healthcheck") or {}
    for name in DURATIONS:
        if given.get(name, 0) != 0 and given[name] < SHORTEST_NS:
            raise InvalidParameter(f"{name} in Healthcheck cannot be less than 1ms")
    if given.get("Retries", 0) < 0:
        raise InvalidParameter("Retries in Healthcheck cannot be negative")


def configured_health_check(container: ContainerRecord) -> HealthCheck | None:
    """Return a container's health check with defaults filled in; None if it has none."""
    return health_check_from_config(container.spec.config)


def health_check_from_config(config: Mapping[str, Any]) -> HealthCheck | None:
    """Return the health check in the `Config` of `docker inspect`; None if it has none."""
    given = config.get("Healthcheck") or {}
    kind, *words = given.get("Test") or ["NONE"]
    if kind not in ("CMD", "CMD-SHELL") or not words:
        return None
    shell = config.get("Shell") or ("/bin/sh", "-c")
    interval, timeout, period, start_interval = (given.get(name, 0) / NANOSECONDS for name in DURATIONS)
    return HealthCheck(
        command=(*shell, *words) if kind == "CMD-SHELL" else tuple(words),
        interval_s=interval or 30.0,
        timeout_s=timeout or 30.0,
        start_period_s=period,
        start_interval_s=start_interval or 5.0,
        retries=given.get("Retries") or 3,
    )


def health_after_probe(
    health: Health, probe: HealthCheckResult, check: HealthCheck, *, running_s: float
) -> Health:
    """Compute a container's new health status from the result of one health check.

    ``running_s`` is the container's uptime when the check began. While the status is "starting", failures
    within the configured start period do not count.
    """
    log = (*health.log, probe)[-LOG_MAX:]
    if probe.exit_code == 0:
        return Health("healthy", 0, log)
    if health.status == "starting" and running_s < check.start_period_s:
        return Health("starting", health.failures, log)
    failures = health.failures + 1
    return Health("unhealthy" if failures >= check.retries else health.status, failures, log)


class HealthMonitor:
    """Runs the health checks of containers, and emits an event when a status changes.

    ``emit(container, action, **attributes)`` emits an event of a container.
    """

    def __init__(self, clock: Clock, rng: random.Random, emit: Emit, limitations: LimitationReporter) -> None:
        self._limitations = limitations
        self._clock = clock
        self._rng = rng
        self._emit = emit

    async def probe_until_exit(
        self, container: ContainerRecord, instance: ContainerInstance, check: HealthCheck
    ) -> None:
        """Probe a container periodically until it exits, skipping probes while it is paused."""
        clock, main, begun = self._clock, instance.task, self._clock.now()
        while instance.health is not None:
            is_new = instance.health.status == "starting" and clock.now() - begun < check.start_period_s
            await clock.sleep(check.start_interval_s if is_new else check.interval_s)
            if main is None or instance.task is not main:
                return
            if main.paused:
                continue
            running_s = clock.now() - begun
            probe = await self._run_probe(container, main, check)
            if instance.task is not main:
                return
            before = instance.health
            instance.health = health_after_probe(before, probe, check, running_s=running_s)
            if instance.health.status != before.status:
                self._limitations.on_health_change(container, instance)
                self._emit(container, f"health_status: {instance.health.status}")
                for listener in instance.health_listeners:
                    listener()

    async def _run_probe(
        self, container: ContainerRecord, main: Task, check: HealthCheck
    ) -> HealthCheckResult:
        """Run a container's health check command once, as `docker exec` would, and return the result."""
        clock = self._clock
        started = format_rfc3339(clock.wall())
        console = Console(clock)
        spec, identity = ExecSpec(command=check.command), random_local_object_id(self._rng)
        for action in ("exec_create", "exec_start"):
            self._emit(container, f"{action}: {spec.command_line}", execID=identity)
        late = ""
        try:
            task = await main.exec(spec, main.user, console)
        except NodeError as error:
            return HealthCheckResult(started, format_rfc3339(clock.wall()), -1, str(error))
        try:
            async with asyncio.timeout(check.timeout_s):
                code = await task.wait()
        except TimeoutError:
            task.kill(SIGKILL)
            await task.wait()
            code, late = -1, f"Health check exceeded timeout ({check.timeout_s:g}s)"
        self._emit(container, "exec_die", execID=identity, exitCode=str(code))
        console.flush_and_close_readers()
        written = b"".join(line.data for line in console.log_lines_from(0))[:OUTPUT_BYTES_MAX]
        output = ": ".join(text for text in (late, written.decode(errors="replace")) if text)
        return HealthCheckResult(started, format_rfc3339(clock.wall()), code, output)
