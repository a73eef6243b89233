"""Decides when to give up waiting for a container of a Compose project to start."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from shoal.scenario.worlds.failure_facts import CERTAIN_EXIT_CODES, FailureFacts
from shoal.scenario.worlds.testbed import StepFailed

READY_S = 600.0
"""The timeout for a service to become healthy, or for a one-shot service to exit."""
RESTARTS_MAX, RESTARTING_S = 5, 20.0
"""Give up on a crash loop only after both limits: many programs crash until their database is ready."""


class ProjectStartFailed(StepFailed):
    """The Compose project failed to start. The message has the reason."""


def container_health_or_status(state: Mapping[str, Any]) -> str:
    """Return a container's health if it is running and has a health check, and otherwise its status."""
    if state["Status"] == "running" and "Health" in state:
        return str(state["Health"]["Status"])
    return str(state["Status"])


def raise_if_startup_failed(name: str, state: Mapping[str, Any], restarts: int, waited_s: float) -> None:
    """Raise ProjectStartFailed if a container keeps crashing, has exited, is unhealthy or takes too long."""
    status = container_health_or_status(state)
    code = f" with exit code {state['ExitCode']}" if state["ExitCode"] else ""
    cause = f"service {name}: {status}, exit code {state['ExitCode']}"
    if status == "restarting" and restarts >= RESTARTS_MAX and waited_s > RESTARTING_S:
        facts = FailureFacts(cause, is_certain=True)
        raise ProjectStartFailed(
            f"the service {name} does not come up: it has ended {restarts} times{code}", facts
        )
    if status in ("exited", "unhealthy") or waited_s > READY_S:
        facts = FailureFacts(cause, is_certain=state["ExitCode"] in CERTAIN_EXIT_CODES)
        raise ProjectStartFailed(f"the service {name} does not come up: it is {status}{code}", facts)
