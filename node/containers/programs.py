"""The main programs of containers: attach, logs, wait, top, stats and resize."""

import asyncio
from collections.abc import AsyncIterator, Sequence

import msgspec

from ..errors import Conflict
from ..model.container import (
    ContainerExit,
    ContainerRecord,
    ContainerResourceUsage,
    DockerTopRow,
    Health,
    InterfaceTraffic,
    WaitCondition,
)
from ..model.output import DockerAttachOptions, DockerLogsOptions, Output
from ..model.processes import ContainerProcesses, UnwatchedFiles
from ..networks.running_sandbox import RunningSandbox
from ..runtime.console import ConsoleReader
from ..runtime.runtime import ContainerFileSystem
from .instances import ContainerInstance, ContainerInstanceRegistry
from .log_drivers import check_log_readable
from .supervisor import ContainerSupervisor


class MainProcessTerminal:
    """A client attached to a main program: iterate over it for output, and call ``write`` for input."""

    def __init__(self, reader: ConsoleReader, instance: ContainerInstance, *, stdin_once: bool) -> None:
        self._reader = reader
        self._instance = instance
        self._stdin_once = stdin_once

    def __aiter__(self) -> AsyncIterator[Output]:
        return self._reader.__aiter__()

    def close(self) -> None:
        """Stop receiving output."""
        self._reader.close()

    async def write(self, data: bytes) -> None:
        """Write to the program's standard input, waiting for it to start if necessary."""
        task = await self._instance.wait_for_start()
        if task is not None:
            await task.write_stdin(data)

    def close_stdin(self) -> None:
        """Handle the end of an attached client's input.

        The program's stdin is closed only if the container was created with Docker's StdinOnce option.
        """
        if self._stdin_once:
            self._instance.close_stdin()


class ContainerProcessApi:
    """Implements attach, logs, wait, top, stats and resize for containers' main programs."""

    def __init__(self, instances: ContainerInstanceRegistry, supervisor: ContainerSupervisor) -> None:
        self._instances = instances
        self._supervisor = supervisor

    def wait_for_exit(self, term: str, condition: WaitCondition) -> asyncio.Future[ContainerExit]:
        """Return a future for a container's exit status, resolved when the `docker wait` condition is met."""
        container, instance = self._instances.find_record_and_instance(term)
        future = instance.wait_for_exit(condition)
        # Check the record, not the instance: a container counts as exited once its exit code is written.
        if condition == "not-running" and container.state.status not in ("running", "paused", "restarting"):
            instance.notify_exit_waiters(
                ContainerExit(container.state.exit_code, container.state.error), "not-running"
            )
        return future

    def running_sandbox_of(self, term: str) -> RunningSandbox:
        """Return the sandbox of a running or paused container. Raises NotFound and Conflict."""
        _, instance = self._instances.find_record_and_instance(term)
        if not instance.is_running or instance.running_sandbox is None:
            raise Conflict(f"container {term} is not running")
        return instance.running_sandbox

    async def find_container_after_restart(self, term: str) -> ContainerRecord:
        """Look up a container by name or id, waiting for any `docker restart` in progress to finish.

        Compose relies on this: after a "die" event, it inspects the container to tell a restart from an exit.
        The call also waits for a container that is starting after a node reboot, because Docker would not
        answer requests during that time.
        """
        container, instance = self._instances.find_record_and_instance(term)
        if instance.resuming is not None and not instance.resuming.done():
            await asyncio.wait([instance.resuming])
            container = self._instances.find_record_and_instance(container.id)[0]
        if instance.restarts_asked:
            if not instance.is_running:
                await instance.restart_over.wait()
            container, _ = await self._instances.find_when_state_is_stable(container.id)
        return container

    def attach(self, term: str, spec: DockerAttachOptions) -> MainProcessTerminal:
        """Attach a client to a container's main program, which need not have started yet."""
        container, instance = self._instances.find_record_and_instance(term)
        if container.state.status == "paused":
            raise Conflict(f"container {term} is paused, unpause the container before attach")
        if instance.restart is not None:
            raise Conflict(f"container {term} is restarting, wait until the container is running")
        self._supervisor.emit(container, "attach")
        reader = instance.console.attach_reader(spec)
        return MainProcessTerminal(
            reader, instance, stdin_once=container.spec.stdin_once or container.spec.tty
        )

    def open_log_reader(self, term: str, spec: DockerLogsOptions) -> ConsoleReader:
        """Read a container's log."""
        container, instance = self._instances.find_record_and_instance(term)
        check_log_readable(container)
        return instance.console.read(spec, running=instance.is_running)

    def resize_terminal(self, term: str, height: int, width: int) -> None:
        """Resize a container's terminal, in characters."""
        container, instance = self._instances.find_record_and_instance(term)
        instance.require_main_process(container.id).resize_terminal(height, width)
        self._supervisor.emit(container, "resize", height=str(height), width=str(width))

    async def list_processes(self, term: str) -> Sequence[DockerTopRow]:
        """List the processes of a container."""
        container, instance = self._instances.find_record_and_instance(term)
        task = instance.require_main_process(container.id)
        self._supervisor.emit(container, "top")
        return await task.list_processes()

    async def inspect_processes(self, term: str) -> ContainerProcesses:
        """Return what the processes of a container have open."""
        container, instance = self._instances.find_record_and_instance(term)
        return await instance.require_main_process(container.id).inspect_processes()

    async def list_unwatched_files(self, term: str) -> UnwatchedFiles:
        """Return the files that a container has written where a power failure cannot undo it."""
        container, instance = self._instances.find_record_and_instance(term)
        return await instance.files.list_unwatched_files(container)

    def container_file_system(self, term: str) -> ContainerFileSystem:
        """Return a container's filesystem."""
        return self._instances.find_record_and_instance(term)[1].files

    def emit_file_access_event(self, term: str, action: str) -> None:
        """Emit a Docker event, such as "export", to report that a container's files were accessed."""
        self._supervisor.emit(self._instances.find_record_and_instance(term)[0], action)

    def health_status(self, container: ContainerRecord) -> Health | None:
        """Return a container's health status, or None if it has no health check.

        A container that is not running is reported as "unhealthy".
        """
        health = self._instances.get_or_create(container).health
        runs = container.state.status == "running"
        return health if health is None or runs else msgspec.structs.replace(health, status="unhealthy")

    async def resource_usage(self, term: str) -> ContainerResourceUsage | None:
        """Return a container's resource usage; None if it is not running."""
        _, instance = self._instances.find_record_and_instance(term)
        if instance.task is None or instance.running_sandbox is None:
            return None
        interfaces = instance.running_sandbox.sandbox.describe_network_namespace().interfaces
        traffic = tuple(
            InterfaceTraffic(
                interface=interface.name,
                received_bytes=interface.received.bytes,
                received_packets=interface.received.packets,
                received_dropped=interface.received.dropped,
                sent_bytes=interface.sent.bytes,
                sent_packets=interface.sent.packets,
                sent_dropped=interface.sent.dropped,
            )
            for interface in interfaces
            if interface.link != "loopback"
        )
        task, ended_s = instance.task, instance.task.ended_cpu_s
        rows = await task.list_processes()
        if instance.task is task:  # the sum can fall: a parent that ignores SIGCHLD inherits no CPU time
            cpu_s = ended_s + sum(row.cpu_s + row.children_cpu_s for row in rows)
            instance.cpu_s = max(instance.cpu_s, cpu_s)
        return ContainerResourceUsage(
            processes=len(rows),
            traffic=traffic,
            cpu_s=instance.cpu_s,
            memory_bytes=sum(row.resident_bytes - row.shared_bytes for row in rows),
        )
