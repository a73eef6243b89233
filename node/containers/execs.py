"""`docker exec`: runs additional commands in running containers."""

import itertools
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial

import msgspec

from ..errors import Conflict, NodeError, NotFound
from ..interfaces import Clock
from ..model.choices import new_id
from ..model.container import ContainerRecord, ExecRecord, ExecSpec
from ..model.ids import random_local_object_id
from ..model.output import DockerAttachOptions, Output
from ..runtime.console import LOG_BYTES_MAX, Console, ConsoleReader
from ..runtime.runtime import Task, exit_code_for_start_error
from ..runtime.users import User
from ..tasks import TaskScope
from .container_records import ContainerRecordStore
from .instances import ContainerInstanceRegistry
from .supervisor import ContainerSupervisor

EXECS_MAX = 1000
"""How many exec instances a node keeps; beyond that, the oldest that is not running is evicted."""


async def _resolve_user(container: ContainerRecord, main: Task, spec: ExecSpec) -> User:
    """Resolve the user that an exec runs as. Raises InvalidParameter."""
    groups = tuple(container.spec.host_config.get("GroupAdd", ()))
    return await main.find_user(spec.user or container.spec.user, groups)


class ExecTerminal:
    """A client's connection to an exec: iterate over it for output, and call ``write`` for input."""

    def __init__(self, reader: ConsoleReader, task: Task) -> None:
        self._reader = reader
        self._task = task

    def __aiter__(self) -> AsyncIterator[Output]:
        return self._reader.__aiter__()

    def close(self) -> None:
        """Stop receiving output."""
        self._reader.close()

    async def write(self, data: bytes) -> None:
        """Write to the command's standard input."""
        await self._task.write_stdin(data)

    def close_stdin(self) -> None:
        """Close the command's standard input."""
        self._task.close_stdin()


type StartProcess = Callable[[ContainerRecord, ExecSpec, Callable[[], Awaitable[Task]]], Awaitable[Task]]


@dataclass(eq=False, repr=False)
class ContainerExecManager:
    """Creates and starts exec instances, and keeps their exit codes."""

    _records: ContainerRecordStore
    _instances: ContainerInstanceRegistry
    _supervisor: ContainerSupervisor
    _clock: Clock
    _rng: random.Random
    _tasks: TaskScope
    _execs: dict[str, ExecRecord] = field(init=False, default_factory=dict)
    _containers: set[str] = field(init=False, default_factory=set)
    """The ids of the containers that have execs. Eviction checks these instead of scanning every exec."""
    _running: dict[str, Task] = field(init=False, default_factory=dict)
    _consoles: dict[str, Console] = field(init=False, default_factory=dict)

    def __post_init__(self) -> None:
        self.start_process: StartProcess = lambda _container, _spec, start: start()
        """Calls its last argument to start an exec's process. A live node puts its own work around that."""

    def find(self, identity: str) -> ExecRecord:
        """Find an exec instance by id. Raises NotFound."""
        record = self._execs.get(identity)
        if record is None:
            raise NotFound(f"No such exec instance: {identity}")
        return record

    def unfinished_ids(self, container: str) -> list[str]:
        """Return the ids of a container's `docker exec` instances that are running or not yet started."""
        return [
            record.id
            for record in self._execs.values()
            if record.container == container and record.exit_code is None
        ]

    async def create(self, term: str, spec: ExecSpec) -> str:
        """Create an exec instance, and return its id. Raises NotFound, Conflict, InvalidParameter."""
        container, main = self._running_container(term)
        if spec.user:  # the container's own is looked up only at the start, which saves a call of the keeper
            await _resolve_user(container, main, spec)
        self._evict_old_execs()
        identity = new_id(self._rng, random_local_object_id, f"an exec in {container.name}")
        record = ExecRecord(id=identity, container=container.id, spec=spec)
        self._execs[record.id] = record
        self._containers.add(container.id)
        self._supervisor.emit(container, f"exec_create: {spec.command_line}", execID=record.id)
        return record.id

    def _running_container(self, term: str) -> tuple[ContainerRecord, Task]:
        """Find a container by name or id, and return it with its main process.

        Raises NotFound, or Conflict if the container is paused or not running.
        """
        container, instance = self._instances.find_record_and_instance(term)
        main = instance.require_main_process(container.id)
        if container.state.status == "paused":
            raise Conflict(f"Container {term} is paused, unpause the container before exec")
        return container, main

    def _evict_old_execs(self) -> None:
        """Forget the exec instances of removed containers, and the oldest instances if there are too many.

        An exec that is still running is always kept.
        """
        if gone := {container for container in self._containers if self._records.get(container) is None}:
            self._execs = {
                key: record
                for key, record in self._execs.items()
                if record.running or record.container not in gone
            }
            self._containers = {record.container for record in self._execs.values()}
        idle = (record.id for record in self._execs.values() if not record.running)
        for identity in list(itertools.islice(idle, max(0, len(self._execs) + 1 - EXECS_MAX))):
            del self._execs[identity]

    async def start(self, identity: str, *, console_size: tuple[int, int]) -> ExecTerminal:
        """Start an exec instance, and return the client's connection to its input and output.

        ``console_size`` is the height and width in characters; (0, 0) keeps the size given at creation. If
        the command cannot be executed, the exec's exit code is set and InvalidParameter is raised.
        """
        record = self.find(identity)
        if record.running or record.exit_code is not None:
            state = "is already running" if record.running else "has already run"
            raise Conflict(f"exec command {identity} {state}")
        container, main = self._running_container(record.container)
        size = console_size if any(console_size) else record.spec.console_size
        spec = msgspec.structs.replace(record.spec, console_size=size)
        console = self._consoles[identity] = Console(self._clock, keeps_log=False)
        reader = console.attach_reader(DockerAttachOptions(stream=True, stdout=True, stderr=True))
        reader.backlog_bytes_max = LOG_BYTES_MAX  # on virtual time, all output can arrive at once
        self._supervisor.emit(container, f"exec_start: {spec.command_line}", execID=identity)
        self._update_record(identity, running=True)  # set before awaiting, to reject a concurrent start
        try:
            user = await _resolve_user(container, main, spec)
            task = await self.start_process(container, spec, partial(main.exec, spec, user, console))
        except NodeError as error:
            del self._consoles[identity]
            self._update_record(identity, running=False, exit_code=exit_code_for_start_error(error))
            raise
        self._running[identity] = task
        self._update_record(identity, pid=task.machine_pid)
        self._tasks.start(self._wait_for_exit(container, identity, task, console), f"exec {identity[:12]}")
        return ExecTerminal(reader, task)

    async def _wait_for_exit(
        self, container: ContainerRecord, identity: str, task: Task, console: Console
    ) -> None:
        code = await task.wait()
        del self._running[identity], self._consoles[identity]
        self._update_record(identity, running=False, exit_code=code, pid=0)
        console.flush_and_close_readers()
        self._supervisor.emit(container, "exec_die", execID=identity, exitCode=str(code))

    def _update_record(self, identity: str, **fields: object) -> None:
        record = self._execs.get(identity)
        if record is not None:
            self._execs[identity] = msgspec.structs.replace(record, **fields)

    def consoles_of_running_execs(self, container: str) -> list[tuple[Console, bool]]:
        """Return a (console, has TTY) pair for each `docker exec` command that is running in a container."""
        running = ((self._execs[identity], console) for identity, console in self._consoles.items())
        return [(console, record.spec.tty) for record, console in running if record.container == container]

    def resize_terminal(self, identity: str, height: int, width: int) -> None:
        """Resize an exec's terminal, in characters."""
        self.find(identity)
        if identity in self._running:
            self._running[identity].resize_terminal(height, width)
