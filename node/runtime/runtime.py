"""The interface of a container runtime, modelled on OCI runtimes.

A Runtime creates a container's network sandbox and file system, which exist even while no program runs. It
then starts the main program and returns a Task: a handle to wait for the program, signal or pause it, write
to its stdin, and run `docker exec` commands beside it.

Sources: opencontainers/runtime-spec (runtime.md), moby daemon/start.go.
"""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol

from ..errors import Failed, InvalidParameter, NodeError
from ..model.container import ContainerRecord, ContainerSpec, DockerTopRow, ExecSpec
from ..model.gaps import Gap
from ..model.mount import MountPoint, VolumeRecord
from ..model.processes import ContainerProcesses, UnwatchedFiles
from ..stack.sandbox import Sandbox
from .catalogue import Image
from .console import Console
from .users import User

NOT_EXECUTABLE_CODE = 126
NOT_FOUND_CODE = 127
CANNOT_START_CODE = 128

Change = Literal["changed", "added", "deleted"]
Limit = Literal["memory", "cpu", "cpuset", "pids"]


class NotExecutable(InvalidParameter):
    """The program does not exist in the container, or cannot be executed."""

    def __init__(self, message: str, *, exists: bool = False) -> None:
        super().__init__(message)
        self.exists = exists
        """It is a directory, or a file without the permission."""


class MachineLimitation(Failed):
    """The program cannot start because of a limitation: this machine denies what Docker would allow."""


@dataclass(frozen=True, slots=True)
class PathStat:
    """Describes a file or directory of a container."""

    name: str
    size: int
    """The size in bytes."""
    mode: int
    """As in stat(2), with the type of the file."""
    modified_s: float
    """Seconds since 1970."""
    link_target: str = ""


class PersistableFiles(Protocol):
    """An interface for saving and restoring in-memory files, so that they survive a crash of the node."""

    listeners: list[Callable[[], None]]
    """Callbacks that run after each change that must be persisted."""

    def files_to_save(self) -> Mapping[str, bytes]:
        """Serialize the files that exist only in memory, so that the node can save them to disk.

        The result is empty if the files are on disk anyway.
        """

    def restore_saved_files(self, written: Mapping[str, bytes]) -> None:
        """Restore the in-memory files from data that files_to_save() returned earlier."""


class ContainerFileSystem(PersistableFiles, Protocol):
    """The filesystem of one container. It outlives the program, and is deleted with the container.

    Paths are absolute. Archives are tar files; those to unpack may be compressed.
    """

    async def stat(self, path: str) -> PathStat | None:
        """Return the size, mode and mtime of a file or directory, or None if it does not exist."""

    def stream_tar_archive(self, path: str) -> AsyncGenerator[bytes]:
        """Yield a tar archive of a file or directory tree, in chunks.

        The names in the archive start with the last component of ``path``, which may be "." or "/". An empty
        ``path`` archives the whole file system, with relative names.
        """

    def stream_out_folder(self) -> AsyncGenerator[bytes]:
        """Yield a tar archive of what the container has written to /out; no bytes if there is nothing."""

    async def extract_archive(self, path: str, archive: AsyncIterator[bytes], user: str = "") -> None:
        """Extract a tar archive into a directory. Raises InvalidParameter, NotFound.

        With a ``user``, as in `docker run --user`, the files belong to that user.
        """

    async def written_byte_count(self) -> int:
        """Return the size in bytes of the files that the container has written."""

    async def changes_from_image(self) -> Mapping[str, Change]:
        """Return the changes relative to the image, by path."""

    async def list_unwatched_files(self, container: ContainerRecord) -> UnwatchedFiles:
        """Return the files that a real program has written where a power failure cannot undo it."""

    async def delete_container_directory(self) -> None:
        """Delete all files. Called when the container is removed."""


class VolumeStorage(Protocol):
    """The files of a node's volumes. They outlive the containers that mount them."""

    async def create(self, volume: VolumeRecord) -> None:
        """Create the storage for a new volume. Raises Failed."""

    async def remove(self, volume: VolumeRecord) -> None:
        """Delete a volume's files. Raises Failed."""

    async def size_in_bytes(self, volume: VolumeRecord) -> int:
        """Return the total size of a volume's files in bytes."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MemoryOnlyFile:
    """A read-only file in a container that is never written to disk, such as a secret."""

    path: str
    """The file's absolute path in the container."""
    data: bytes = field(repr=False)
    uid: int = 0
    gid: int = 0
    mode: int = 0o444


@dataclass(frozen=True, kw_only=True, slots=True)
class ProgramSpec:
    """Describes how to start a container's main program."""

    container: ContainerRecord
    image: Image
    environment: tuple[str, ...]
    """The whole environment, as NAME=value; later entries override earlier ones."""
    hostname: str
    etc_files: Mapping[str, str]
    """The files that the engine writes, such as /etc/hosts: text by path. They may change later."""
    private_files: Sequence[MemoryOnlyFile] = ()
    files: ContainerFileSystem
    sandbox: Sandbox
    console: Console
    on_oom_kill: Callable[[], object] = lambda: None
    """Called when the OOM killer has killed a process, and the main program runs on."""
    on_limitation: Callable[[str], None] = lambda limitation: None
    """Called with the description of a limitation of this machine, at which the program may fail."""
    pid_namespace_of: Task | None
    """The task of another container whose PID namespace it joins; None for a namespace of its own."""


class Task(Protocol):
    """A handle on a program that runs in a container.

    The handle of the main program is also used to pause the container, and to run `docker exec` commands.
    """

    @property
    def pid(self) -> int:
        """The program's PID on its emulated host."""

    @property
    def machine_pid(self) -> int:
        """The PID that users see: the program's on the real machine, or one that no process can have."""

    @property
    def user(self) -> User:
        """The user that the program runs as."""

    @property
    def paused(self) -> bool:
        """Whether the programs of the container are frozen."""

    @property
    def out_of_memory(self) -> bool:
        """Whether the OOM killer killed a process of the container. Read this only after wait() returns."""

    @property
    def ended_cpu_s(self) -> float:
        """The total CPU seconds used by the container's `docker exec` commands that have finished."""

    async def wait(self) -> int:
        """Wait until the program exits, and return its exit code."""

    def kill(self, signal: int) -> None:
        """Deliver a signal."""

    async def handles_signal(self, signal: int) -> bool:
        """Return whether a signal would have any effect on the program."""

    def pause(self) -> None:
        """Freeze all programs of the container."""

    def resume(self) -> None:
        """Unfreeze all programs of the container."""

    def resize_terminal(self, height: int, width: int) -> None:
        """Set the size of the terminal, in characters."""

    async def write_stdin(self, data: bytes) -> None:
        """Write to the program's standard input; block while the program is not reading."""

    def close_stdin(self) -> None:
        """Close the program's standard input."""

    async def find_user(self, text: str, groups: tuple[str, ...]) -> User:
        """Find a user of the container by "NAME", "UID" or "NAME:GROUP". Raises InvalidParameter."""

    async def exec(self, spec: ExecSpec, user: User, console: Console) -> Task:
        """Run another program in this task's container (`docker exec`). Raises NotExecutable."""

    async def list_processes(self) -> list[DockerTopRow]:
        """List all processes of the container."""

    async def inspect_processes(self) -> ContainerProcesses:
        """Return what the real processes of the container have open."""


class Runtime(Protocol):
    """Runs the programs of containers."""

    name: str
    """The runtime's name, as given to `docker run --runtime`."""

    @property
    def limits(self) -> Sequence[Limit]:
        """The resource limits that this runtime can enforce."""

    security_options: Sequence[str]
    """The isolation features in use, as `docker info` lists them."""

    @property
    def volumes(self) -> VolumeStorage:
        """The storage of the Docker volumes that this runtime's containers mount."""

    async def warnings_for(self, container: ContainerRecord) -> Sequence[str]:
        """Say what a new container cannot do on this machine, each with the remedy. Raises NodeError."""

    async def unavailable_error(self, image: Image, mounts: Sequence[MountPoint]) -> NodeError | None:
        """Return an error if this runtime cannot run an image with these mounts, or None if it can.

        After a returned error, another runtime may take the container. A raised error refuses it altogether.
        Raises InvalidParameter if a mount's source on the real machine does not exist or may not be mounted.
        """

    def drop_unsupported_options(self, spec: ContainerSpec) -> tuple[ContainerSpec, Sequence[str]]:
        """Remove the options that this runtime does not support from a new container's spec.

        Return the resulting spec, and warnings for the user. Raises InvalidParameter.
        """

    def gaps_of_options(self, name: str, spec: ContainerSpec) -> Iterator[Gap]:
        """Yield a gap for each option of the container ``name`` that has no effect."""

    def new_sandbox(self, name: str) -> Sandbox:
        """Create the network sandbox of a container."""

    def host_sandbox(self, host: Sandbox, name: str) -> Sandbox:
        """Return a sandbox that shares the host's network (`--network host`)."""

    def container_file_system(self, container: ContainerRecord, image: Image) -> ContainerFileSystem:
        """Return a container's filesystem. Call it only once per container while the node runs."""

    async def start(self, program: ProgramSpec) -> Task:
        """Start a container's main program. Raises NotExecutable, Failed."""

    async def apply_resource_limits(self, container: ContainerRecord) -> None:
        """Apply a container's configured resource limits while it is running. Raises Failed."""


def describe_chdir_failure(path: str, *, exists: bool) -> str:
    """Return Docker's error message for a working directory that cannot be entered.

    ``exists`` is True if the path exists but is not a directory.
    """
    reason = "no such file or directory"
    if exists:
        reason = (
            "not a directory: Are you trying to mount a directory onto a file (or vice-versa)? "
            "Check if the specified host path exists and is the expected type"
        )
    return f'chdir to cwd ("{path}") set in config.json failed: {reason}'


def exit_code_for_start_error(error: Exception) -> int:
    """Return the exit code of a container or exec that failed to start (moby: daemon/start.go)."""
    if not isinstance(error, NotExecutable):
        return CANNOT_START_CODE
    return NOT_EXECUTABLE_CODE if error.exists else NOT_FOUND_CODE
