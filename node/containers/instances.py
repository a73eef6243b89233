"""The in-memory state of each container: its lock, sandbox, main process and waiting clients.

A ContainerRecord (node/model/container.py) is a container's persistent state. A ContainerInstance exists only
while the node runs.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ..errors import Conflict, Failed, NotFound
from ..interfaces import Clock
from ..model.container import ContainerExit, ContainerRecord, Health, WaitCondition
from ..model.steps import Causes
from ..networks.running_sandbox import RunningSandbox
from ..runtime import catalogue
from ..runtime.console import Console
from ..runtime.runtime import ContainerFileSystem, MemoryOnlyFile, Task
from .container_records import ContainerRecordStore
from .runtimes import Runtimes
from .writable_layers import WritableLayerStore


@dataclass(slots=True, eq=False)
class ContainerInstance:
    """Holds one container's lock, sandbox and program, and the clients that wait for it."""

    console: Console
    files: ContainerFileSystem
    """The container's filesystem, which outlives its program."""
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    """Serializes state changes: held while the container starts, stops or is removed."""
    running_sandbox: RunningSandbox | None = None
    task: Task | None = None
    restarts_in_a_row: int = 0
    restart: asyncio.Task[None] | None = None
    """The pending restart under its restart policy, which is waiting out the back-off."""
    resuming: asyncio.Task[None] | None = None
    """The first attempt to restart the container after its node has started."""
    waiting: dict[asyncio.Future[ContainerExit], WaitCondition] = field(default_factory=dict)
    starting: asyncio.Event = field(default_factory=asyncio.Event)
    """Set when a start has succeeded or failed: clients that attached before the start wait for it."""
    removing: bool = False
    """Whether a removal is in progress; other changes are then refused."""
    restarts_asked: int = 0
    """How many `docker restart` are in progress. An exit then does not remove a `--rm` container."""
    restart_over: asyncio.Event = field(default_factory=asyncio.Event)
    """Set when a `docker restart` has succeeded or failed."""
    health: Health | None = None
    """The result of its health check; None without one."""
    health_listeners: list[Callable[[], None]] = field(default_factory=list)
    """Callbacks that run when the health status changes."""
    private_files: Sequence[MemoryOnlyFile] = ()
    """The secrets and configs of the container's service, kept while its program needs them."""
    limitation: str = ""
    """What this machine denies the program in its current run, with the remedy (limitations.py)."""
    cpu_s: float = 0.0
    """The most CPU time that `docker stats` has shown for this run."""
    signalled_for: Causes | None = None
    """For a trace: the causes of the last signal that its program was sent in this run."""
    stdin_closed: bool = False
    """A client closed the input before the program started."""

    @property
    def is_running(self) -> bool:
        """Whether the container's main program is running or paused."""
        return self.task is not None

    def require_main_process(self, identity: str) -> Task:
        """Return the container's main process. Raises Conflict if the container is not running.

        ``identity`` is the container's id, which is used in the error message.
        """
        if self.restart is not None:
            raise Conflict(f"Container {identity} is restarting, wait until the container is running")
        if self.task is None:
            raise Conflict(f"container {identity} is not running")
        return self.task

    async def wait_for_start(self) -> Task | None:
        """Wait until the container has started, and return its main process; None if the start failed."""
        await self.starting.wait()
        return self.task

    def close_stdin(self) -> None:
        """Close the stdin of the container's main program, either now or as soon as the program starts."""
        if self.task is not None:
            self.task.close_stdin()
        else:
            self.stdin_closed = True

    def wait_for_exit(self, condition: WaitCondition) -> asyncio.Future[ContainerExit]:
        """Return a future for the container's exit status, resolved when a `docker wait` condition is met."""
        future: asyncio.Future[ContainerExit] = asyncio.get_running_loop().create_future()
        self.waiting[future] = condition
        future.add_done_callback(self.waiting.pop)  # also if the waiter cancels
        return future

    def notify_exit_waiters(self, ended: ContainerExit, *conditions: WaitCondition) -> None:
        """Send the container's exit status to `docker wait` clients waiting for any of ``conditions``."""
        for future in [future for future, wanted in self.waiting.items() if wanted in conditions]:
            if not future.done():
                future.set_result(ended)


class ContainerInstanceRegistry:
    """Holds the in-memory state of every container on a node, and creates that state on first use."""

    def __init__(
        self, records: ContainerRecordStore, layers: WritableLayerStore, runtimes: Runtimes, clock: Clock
    ) -> None:
        self._records = records
        self.runtimes = runtimes
        self._layers = layers
        self._clock = clock
        self.by_id: dict[str, ContainerInstance] = {}
        """Every instance, by the id of its container."""
        self.listeners: list[Callable[[ContainerRecord, ContainerInstance], None]] = []
        """Callbacks that get each new instance before its program starts."""
        self.restored = asyncio.Event()
        """Set once the node has restored the state of its containers after startup."""

    def get_or_create(self, container: ContainerRecord) -> ContainerInstance:
        """Return a container's in-memory state, which is created on first use."""
        instance = self.by_id.get(container.id)
        if instance is None:
            files = self.runtimes.for_container(container).container_file_system(
                container, catalogue.image_of_container(container)
            )
            instance = self.by_id[container.id] = ContainerInstance(Console(self._clock), files)
            self._layers.restore_layer_and_autosave(container.id, instance.console, files)
            for listener in self.listeners:
                listener(container, instance)
        return instance

    def find_record_and_instance(self, term: str) -> tuple[ContainerRecord, ContainerInstance]:
        """Find a container by id, name or id prefix, and return its record and its in-memory state.

        Raises NotFound, or InvalidParameter for an ambiguous prefix.
        """
        container = self._records.find(term)
        return container, self.get_or_create(container)

    def pid_namespace_owner(self, container: ContainerRecord) -> Task | None:
        """Return the main process of the container that this container's `--pid container:ID` refers to.

        Return None if the option is not used. Raises Failed if the other container is not running, and
        Conflict if it has a different runtime.
        """
        mode, _, term = container.spec.host_config.get("PidMode", "").partition(":")
        if mode != "container":
            return None
        try:
            other, instance = self.find_record_and_instance(term)
        except NotFound as error:
            raise Failed(f"failed to join PID namespace: {error}") from None
        if instance.task is None:
            raise Failed(f"failed to join PID namespace: container {other.id} is not running")
        if other.runtime != container.runtime:
            raise Conflict("failed to join PID namespace: real programs and stub programs cannot share one")
        return instance.task

    async def find_when_state_is_stable(self, term: str) -> tuple[ContainerRecord, ContainerInstance]:
        """Look up a container, waiting first if it is in the middle of starting, exiting or being removed.

        Returns the container's record and its in-memory state.
        """
        container, instance = self.find_record_and_instance(term)
        async with instance.lock:
            return self._records.find(container.id), instance

    def remove(self, identity: str) -> None:
        """Discard the in-memory state and the writable layer of a removed container."""
        self.by_id.pop(identity, None)
        self._layers.remove(identity)
