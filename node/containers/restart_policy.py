"""Decides whether a container is restarted after it exits, and after what delay (moby: restartmanager)."""

from ..model.container import ContainerRecord
from ..model.times import NEVER
from ..runtime.signals import SIGKILL, parse_signal

STOP_GRACE_S = 10
BACKOFF_MIN_S = 0.1
BACKOFF_MAX_S = 60.0
BACKOFF_RESET_S = 10.0
"""A run at least this long resets the back-off to its minimum."""


def stop_signal(container: ContainerRecord) -> int:
    """Return the signal that `docker stop` sends to a container."""
    stored = container.spec.stop_signal.upper().removeprefix("SIG")  # a stored container can have "SIG42"
    return parse_signal(stored or "TERM")


def stop_grace_s(container: ContainerRecord) -> int:
    """Return how long `docker stop` waits by default before it kills a container; negative means forever."""
    return STOP_GRACE_S if container.spec.stop_timeout_s is None else container.spec.stop_timeout_s


def cancels_restart_policy(container: ContainerRecord, signal: int) -> bool:
    """Return whether `docker kill` with this signal prevents the container's automatic restart.

    This is true for SIGKILL and for the container's stop signal. If no stop signal is configured, it is true
    for every signal (moby: daemon/kill.go).
    """
    return signal == SIGKILL or not container.spec.stop_signal or signal == stop_signal(container)


def should_restart(container: ContainerRecord, exit_code: int) -> bool:
    """Return whether a container that has just exited is to be restarted."""
    return not container.state.stopped_by_user and _policy_allows_restart(container, exit_code)


def should_start_on_node_boot(container: ContainerRecord) -> bool:
    """Return whether a container's restart policy starts it when its node boots.

    The policy `always` does so even if the container was stopped with `docker stop`.
    """
    state = container.state
    stays_stopped = container.spec.restart.name == "unless-stopped" and state.stopped_by_user
    return state.started != NEVER and not stays_stopped and _policy_allows_restart(container, state.exit_code)


def _policy_allows_restart(container: ContainerRecord, exit_code: int) -> bool:
    policy = container.spec.restart
    if policy.name == "on-failure" and exit_code != 0:
        return policy.retries == 0 or container.state.restarts < policy.retries
    return policy.name in ("always", "unless-stopped")


def restart_delay_seconds(restarts_in_a_row: int) -> float:
    """Return the restart delay in seconds: exponential back-off from 0.1 up to 60."""
    return min(BACKOFF_MIN_S * (1 << min(restarts_in_a_row, 16)), BACKOFF_MAX_S)
