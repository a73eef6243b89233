"""Waits for a container of a Compose project to start, and decides when to give up."""

import asyncio
from collections.abc import Callable

from shoal.docker.api.containers import State
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.failures import request_failure
from shoal.docker.deployment.tracker import DockerClient
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import CERTAIN_EXIT_CODES, FailureFacts
from shoal.testbed.interface import StepFailed

POLL_S = 0.2
STEADY_S = 2.0
"""How long a container must run after a restart, to count as running."""
READY_S = 600.0
"""The timeout for a service to become healthy, or for a one-shot service to exit."""
UNHEALTHY_S = 120.0
"""A slow starter whose health check has no `start_period` is unhealthy before it becomes healthy."""
RESTARTS_MAX, RESTARTING_S = 5, 20.0
"""Give up on a crash loop only after both limits: many programs crash until their database is ready."""


class ProjectStartFailed(StepFailed):
    """The Compose project failed to start. The message has the reason."""


class ServiceUnhealthy(ProjectStartFailed):
    """A container runs, but its health check fails."""


def container_health_or_status(state: State) -> str:
    """Return a container's health if it is running and has a health check, and otherwise its status."""
    if state.status == "running" and state.health:
        return state.health.status
    return state.status


def raise_if_startup_failed(name: str, state: State, restarts: int, waited_s: float) -> None:
    """Raise ProjectStartFailed if a container keeps crashing, has exited, is unhealthy or takes too long."""
    status = container_health_or_status(state)
    code = f" with exit code {state.exit_code}" if state.exit_code else ""
    cause = f"service {name}: {status}, exit code {state.exit_code}"
    if status == "restarting" and restarts >= RESTARTS_MAX and waited_s > RESTARTING_S:
        facts = FailureFacts(cause, is_certain=True)
        raise ProjectStartFailed(
            f"the service {name} does not come up: it has ended {restarts} times{code}", facts
        )
    if status in ("exited", "unhealthy") or waited_s > READY_S:
        facts = FailureFacts(cause, is_certain=state.exit_code in CERTAIN_EXIT_CODES)
        failure = ServiceUnhealthy if status == "unhealthy" else ProjectStartFailed
        raise failure(f"the service {name} does not come up: it is {status}{code}", facts)


async def wait_for_container(
    docker: DockerClient, name: str, log: Callable[[str], None], *, ends: bool, is_patient: bool
) -> None:
    """Wait until a container is ready, or with ``ends`` until it has ended. Raises ProjectStartFailed.

    With ``is_patient``, it may be unhealthy for UNHEALTHY_S.
    """
    begun = changed = timeouts.now()
    started, logged = "", set[bool]()
    while True:
        try:
            shown = await docker.inspect(name)
        except EngineApiError as error:
            raise ProjectStartFailed(str(error), request_failure(error)) from None
        state, restarts, now = shown.state, shown.restart_count, timeouts.now()
        if state.started_at != started:
            started, changed = state.started_at, now
        status = container_health_or_status(state)
        if status == "exited" and not state.exit_code:
            docker.containers[name].expected = False
            break
        steady = not restarts or now - changed >= STEADY_S
        if not ends and (status == "healthy" or (status == "running" and steady)):
            break
        if not (is_patient and status == "unhealthy" and now - begun < UNHEALTHY_S):
            raise_if_startup_failed(name, state, restarts, now - begun)
        if (is_unhealthy := status == "unhealthy") not in logged:
            log(f"Waiting for {name}{' to end' if ends else ''}: it is {status}")
            logged.add(is_unhealthy)
        await asyncio.sleep(POLL_S)
