"""Starts, stops and restarts the containers of a node.

A container goes from "created" to "running", may be "paused" and unpaused, and becomes "exited" when its
program exits. If its restart policy applies, it is "restarting" during a back-off delay and then runs again.
A stop or a failed start turns "restarting" into "exited".

Every change happens under the container's own lock and is written to the node's own store, so that a
node that restarts knows the state of its containers (moby: daemon/start.go, monitor.go, restartmanager).
"""

import asyncio
import contextlib
import random
from collections.abc import Callable
from dataclasses import dataclass

from ..errors import NodeError, Unavailable
from ..interfaces import Clock, Telemetry
from ..model import times
from ..model.causes import StepRecorder, current_causes
from ..model.container import ContainerExit, ContainerRecord, Health
from ..model.times import format_rfc3339
from ..networks.running_sandbox import RunningSandbox
from ..runtime import catalogue
from ..runtime.runtime import (
    CANNOT_START_CODE,
    MachineLimitation,
    ProgramSpec,
    Task,
    exit_code_for_start_error,
)
from ..runtime.signals import SIGKILL
from ..state.engine_events import EngineEventBus
from ..tasks import TaskScope
from .container_records import ContainerRecordStore
from .exit_records import ContainerExitRecorder
from .health import HealthMonitor, configured_health_check
from .instances import ContainerInstance, ContainerInstanceRegistry
from .limitations import LimitationReporter
from .log_drivers import parse_log_rotation
from .restart_policy import BACKOFF_RESET_S, restart_delay_seconds, should_restart
from .sandbox_builder import JOINED_PREFIX, SandboxBuilder
from .volumes import Volumes


@dataclass(eq=False, repr=False)
class ContainerSupervisor:
    """Runs each container's main program, waits for its exit, and applies the restart policy."""

    _records: ContainerRecordStore
    _instances: ContainerInstanceRegistry
    _sandboxes: SandboxBuilder
    _volumes: Volumes
    _events: EngineEventBus
    _clock: Clock
    _rng: random.Random
    _tasks: TaskScope
    _telemetry: Telemetry
    _default_environment: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        self._exit_records = ContainerExitRecorder(
            self._records, self.remove_container, self._clock, self._tasks
        )
        self._limitations = LimitationReporter(self._telemetry)
        self._health_monitor = HealthMonitor(self._clock, self._rng, self.emit, self._limitations)
        self._shutting_down = False
        self.recorder = StepRecorder()
        self.before_start: list[Callable[[str], None]] = []  # callbacks that take the container's id

    # -- start ------------------------------------------------------------------------------------

    async def start(
        self, container: ContainerRecord, instance: ContainerInstance, *, restarts: int = 0
    ) -> None:
        """Start a stopped or newly created container. Raises NodeError.

        The caller must hold the container's lock. ``restarts`` is the number of automatic restarts to record,
        and is 0 unless the restart policy has triggered this start.
        """
        _cancel_restart(instance)
        try:
            running = instance.running_sandbox = await self._sandboxes.build(container)
            instance.console.enable_rotation(parse_log_rotation(container.spec.host_config))
            for listener in self.before_start:
                listener(container.id)
            instance.task = await self._start_program(container, instance, running)
            if container.spec.network_mode.startswith(JOINED_PREFIX):
                container = await self._records.save_inherited_hostname(container.id, running.hostname)
            container = await self._records.record_start(
                container.id,
                pid=instance.task.machine_pid,
                ports=self._sandboxes.published_ports(container),
                started=format_rfc3339(self._clock.wall()),
                restarts=restarts,
            )
        except Exception as error:  # even after a bug, waiting clients must not hang
            await self._undo_start(container, instance, error)
            raise
        if not restarts:
            instance.restarts_in_a_row = 0
        instance.signalled_for = None
        instance.starting.set()
        if instance.stdin_closed:
            instance.task.close_stdin()
        self._volumes.emit_mount_events(container, "mount")
        self.emit(container, "start")
        self._tasks.start(
            self._wait_for_exit(container, instance, instance.task), f"container {container.name}"
        )
        check = configured_health_check(container)
        instance.health = Health() if check is not None else None
        if check is not None:
            checking = self._health_monitor.probe_until_exit(container, instance, check)
            self._tasks.start(checking, f"health of {container.name}")

    async def _start_program(
        self, container: ContainerRecord, instance: ContainerInstance, running: RunningSandbox
    ) -> Task:
        """Start the container's main program in its sandbox. Raises NodeError."""

        def note_limitation(limitation: str) -> None:
            instance.limitation = instance.limitation or limitation

        instance.limitation = ""
        program = ProgramSpec(
            container=container,
            image=catalogue.image_of_container(container),
            environment=(*self._default_environment, *running.environment, *container.spec.environment),
            hostname=running.hostname,
            etc_files=running.files,
            private_files=instance.private_files,
            files=instance.files,
            sandbox=running.sandbox,
            console=instance.console,
            pid_namespace_of=self._instances.pid_namespace_owner(container),
            on_oom_kill=lambda: self._tasks.start(self._record_oom_kill(container.id, instance), "OOM kill"),
            on_limitation=note_limitation,
        )
        return await self._instances.runtimes.for_container(container).start(program)

    async def _record_oom_kill(self, identity: str, instance: ContainerInstance) -> None:
        async with instance.lock:
            if instance.is_running:
                with contextlib.suppress(Unavailable):  # the exit records it again
                    await self._records.change_state(identity, out_of_memory=True)
                self.emit(self._records.find(identity), "oom")

    async def _undo_start(
        self, container: ContainerRecord, instance: ContainerInstance, error: Exception
    ) -> None:
        """Roll back a failed start, and store the error and exit code in the container's record."""
        if instance.task is not None:
            task, instance.task = instance.task, None
            task.kill(SIGKILL)
        if instance.running_sandbox is not None:
            running, instance.running_sandbox = instance.running_sandbox, None
            await self._sandboxes.tear_down_sandbox(running)
        if isinstance(error, MachineLimitation):
            self._limitations.log(container, str(error))
        code = exit_code_for_start_error(error)
        if code == CANNOT_START_CODE:
            code = container.state.exit_code or code  # the last run's exit code is more useful
        try:
            container = await self._records.change_state(
                container.id, error=str(error) or repr(error), exit_code=code
            )
        finally:
            # Clients that attached before the start get EOF; those waiting for an exit keep waiting.
            instance.console.flush_and_close_readers()
            instance.starting.set()
        if container.spec.auto_remove:
            await self.remove_container(container, instance)

    # -- stop -------------------------------------------------------------------------------------

    async def stop(
        self, container: ContainerRecord, instance: ContainerInstance, signal: int, timeout_s: float
    ) -> None:
        """Stop a container by sending it ``signal``, and wait until it exits.

        If it is still running after ``timeout_s`` seconds, send SIGKILL. A negative timeout waits forever.
        """
        task = instance.task
        if task is None:
            return
        if container.spec.restart.name != "no" and not self._shutting_down:
            await self._records.change_state(container.id, stopped_by_user=True)
        ended = instance.wait_for_exit("next-exit")
        if container.state.status == "paused" and signal != SIGKILL:  # before a kill, it must do no more work
            task.resume()
        instance.signalled_for = current_causes()
        task.kill(signal)
        self.emit(container, "kill", signal=str(signal))
        try:
            async with asyncio.timeout(None if timeout_s < 0 else timeout_s):
                await asyncio.shield(ended)
        except TimeoutError:
            task.kill(SIGKILL)
            self.emit(container, "kill", signal=str(SIGKILL))
            await ended

    async def _wait_for_exit(
        self, container: ContainerRecord, instance: ContainerInstance, task: Task
    ) -> None:
        exit_code = await task.wait()
        if instance.signalled_for is not None:  # whoever has sent the signal has caused the exit
            self.recorder.adopt(instance.signalled_for)
        async with instance.lock:
            if instance.task is task:
                await self._handle_exit(container, instance, exit_code, out_of_memory=task.out_of_memory)

    async def _handle_exit(
        self, container: ContainerRecord, instance: ContainerInstance, exit_code: int, *, out_of_memory: bool
    ) -> None:
        """Handle the program's exit: remove the sandbox, record the exit, and apply the restart policy."""
        instance.task = None
        instance.starting.clear()
        instance.stdin_closed, instance.cpu_s = False, 0.0
        running, instance.running_sandbox = instance.running_sandbox, None
        if running is not None:
            await self._sandboxes.tear_down_sandbox(running)
        current = self._records.get(container.id)
        if current is None:
            return
        is_new_oom = out_of_memory and not current.state.out_of_memory
        again = should_restart(current, exit_code) and not self._shutting_down
        current = await self._exit_records.write(
            current,
            instance,
            status="restarting" if again else "exited",
            exit_code=exit_code,
            limitation=self._limitations.on_exit(current, instance, exit_code),
            out_of_memory=out_of_memory,
            finished=format_rfc3339(self._clock.wall()),
            restarts=current.state.restarts + again,
        )
        ran_s = times.parse_rfc3339(current.state.finished) - times.parse_rfc3339(current.state.started)
        if ran_s >= BACKOFF_RESET_S:
            instance.restarts_in_a_row = 0
        self._volumes.emit_mount_events(current, "unmount")
        if is_new_oom:
            self.emit(current, "oom")
        self.emit(current, "die", execDuration=str(int(ran_s)), exitCode=str(exit_code))
        instance.console.flush_and_close_readers()
        instance.notify_exit_waiters(ContainerExit(exit_code), "next-exit", "not-running")
        if again:
            self.restart_later(current, instance)
        elif current.spec.auto_remove and not instance.restarts_asked:
            await self._exit_records.auto_remove_container(current, instance)

    # -- restart ----------------------------------------------------------------------------------

    def restart_later(
        self, container: ContainerRecord, instance: ContainerInstance, *, with_node: bool = False
    ) -> None:
        """Schedule a container's restart, after a delay that grows with each consecutive restart.

        Set ``with_node`` if the container is restarting because its node has just booted. In that case a
        failed start is retried, since whatever the container depends on may not be up yet.
        """
        delay = restart_delay_seconds(instance.restarts_in_a_row)
        instance.restarts_in_a_row += 1
        instance.restart = self._tasks.start(
            self._restart_after_delay(container.id, instance, delay, with_node=with_node),
            f"restart {container.name}",
        )

    async def _restart_after_delay(
        self, identity: str, instance: ContainerInstance, delay_s: float, *, with_node: bool
    ) -> None:
        await self._clock.sleep(delay_s)
        async with instance.lock:
            container = self._records.get(identity)
            if container is None or instance.is_running or self._shutting_down:
                return
            instance.restart = None  # it is this very task, which must not cancel itself
            try:
                await self.start(container, instance, restarts=0 if with_node else container.state.restarts)
            except Exception as error:  # noqa: BLE001 - a bug is reported, and does not end the restart policy
                if not isinstance(error, NodeError):
                    self._tasks.report_failure(f"restart {container.name}", error)
                elif not with_node and not isinstance(error, Unavailable):
                    await self.stop_restarting(container, instance)
                    return
                current = await self._exit_records.write(container, instance, status="restarting")
                self.restart_later(current, instance, with_node=with_node)

    async def stop_restarting(
        self, container: ContainerRecord, instance: ContainerInstance, **state: object
    ) -> None:
        """Cancel a container's pending restart, and mark it as "exited"."""
        _cancel_restart(instance)
        current = await self._exit_records.write(container, instance, status="exited", **state)
        instance.notify_exit_waiters(
            ContainerExit(current.state.exit_code, current.state.error), "next-exit", "not-running"
        )

    def shut_down(self) -> None:
        """Prepare for the node's shutdown by turning off automatic container restarts.

        Containers that are stopped from now on are not marked as stopped by the user.
        """
        self._shutting_down = True

    # -- remove -----------------------------------------------------------------------------------

    async def remove_container(
        self, container: ContainerRecord, instance: ContainerInstance, *, volumes: bool = True
    ) -> None:
        """Remove a stopped container and, if ``volumes`` is true, its anonymous volumes.

        The caller must hold the container's lock.
        """
        _cancel_restart(instance)
        removed = await self._records.remove(container.id, volumes=volumes)
        await instance.files.delete_container_directory()
        self._instances.remove(container.id)
        await self._volumes.delete_files(removed)
        instance.console.flush_and_close_readers()
        self.emit(container, "destroy")
        instance.notify_exit_waiters(
            ContainerExit(container.state.exit_code), "removed", "not-running", "next-exit"
        )

    def emit(self, container: ContainerRecord, action: str, **attributes: str) -> None:
        """Emit a Docker event for a container, adding its name, image and labels to the attributes."""
        facts = {**container.spec.labels, **attributes, "image": container.spec.image, "name": container.name}
        self._events.emit("container", action, container.id, facts)


def _cancel_restart(instance: ContainerInstance) -> None:
    if instance.restart is not None:
        instance.restart.cancel()
        instance.restart = None
