"""Stops a node's containers on shutdown, and restores them on startup.

Source: moby daemon/daemon.go (Shutdown, restore).
"""

import asyncio

from ..errors import NotFound
from ..model.times import format_rfc3339
from ..runtime.signals import SIGKILL
from .container_records import ContainerRecordStore
from .instances import ContainerInstanceRegistry
from .restart_policy import should_start_on_node_boot, stop_grace_s, stop_signal
from .supervisor import ContainerSupervisor

STOP_TIMEOUT_S = 1.0
"""The default limit of the grace periods on node shutdown."""
KILLED_BY_CRASH = 255
"""The exit code of a container that was running when its node crashed."""


async def stop_containers(
    records: ContainerRecordStore,
    instances: ContainerInstanceRegistry,
    supervisor: ContainerSupervisor,
    grace_s_max: float,
) -> None:
    """Stop all containers concurrently, as `docker stop` does, and record their exits.

    Each container gets its own grace period, but at most ``grace_s_max`` seconds.
    """
    supervisor.shut_down()
    known = [container.id for container in records.all_newest_first() if container.id in instances.by_id]
    await asyncio.gather(
        *(_stop_container(identity, instances, supervisor, grace_s_max) for identity in known)
    )


async def _stop_container(
    identity: str, instances: ContainerInstanceRegistry, supervisor: ContainerSupervisor, grace_s_max: float
) -> None:
    try:
        container, instance = await instances.find_when_state_is_stable(identity)
    except NotFound:  # it has ended meanwhile, and had --rm
        return
    if instance.restart is not None:
        await supervisor.stop_restarting(container, instance)
    if instance.task is not None:
        signal = stop_signal(container)
        grace_s: float = stop_grace_s(container)
        if not 0 <= grace_s <= grace_s_max:
            grace_s = grace_s_max
        # A program that ignores the signal would be killed after the timeout: kill it at once.
        timeout_s = max(grace_s, STOP_TIMEOUT_S) if await instance.task.handles_signal(signal) else 0
        await supervisor.stop(container, instance, signal, timeout_s)
        supervisor.emit(container, "stop")


def kill_containers(instances: ContainerInstanceRegistry) -> None:
    """Kill all containers as if their node had crashed, without the usual cleanup or exit records."""
    for instance in instances.by_id.values():
        if instance.task is not None:
            instance.task.kill(SIGKILL)
        if instance.running_sandbox is not None:
            instance.running_sandbox.close()


async def restore_containers(
    records: ContainerRecordStore,
    instances: ContainerInstanceRegistry,
    supervisor: ContainerSupervisor,
    wall_s: float,
) -> None:
    """On node startup, mark the containers that were running as exited, and apply restart policies.

    ``wall_s`` is the current time in seconds since 1970.
    """
    for container in reversed(records.all_newest_first()):
        current = container
        if container.state.status in ("running", "paused", "restarting"):
            ended = {
                "status": "exited",
                "exit_code": KILLED_BY_CRASH,
                "pid": 0,
                "finished": format_rfc3339(wall_s),
            }
            current = await records.change_state(container.id, **ended)
        instance = instances.get_or_create(current)
        if should_start_on_node_boot(current):
            current = await records.change_state(current.id, status="restarting")
            supervisor.restart_later(current, instance, with_node=True)
            instance.resuming = instance.restart
        elif current.spec.auto_remove and current.state.status != "created":
            await supervisor.remove_container(current, instance)
    instances.restored.set()


async def wait_for_first_starts(instances: ContainerInstanceRegistry, timeout_s: float) -> None:
    """Wait until each container that starts with its node has started or failed, or for ``timeout_s``."""
    if attempts := [instance.resuming for instance in instances.by_id.values() if instance.resuming]:
        await asyncio.wait(attempts, timeout=timeout_s)
