"""Defines what runs the programs of containers. It has the shape of an OCI runtime.

    new_sandbox(name)        the container's network: it exists before the program
    files(container)         its file system: it exists also while no program runs
    start(ProgramSpec) ----> Task: wait, kill, pause, resume, resize, type, close_stdin, exec, processes

Sources: opencontainers/runtime-spec (runtime.md), moby daemon/start.go.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol

from ..errors import InvalidParameter
from ..model.container import ContainerRecord, ContainerSpec, ExecSpec, ProcessRow
from ..model.mount import MountPoint, VolumeRecord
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
    """The container has no program of this name, or it cannot run."""


@dataclass(frozen=True, slots=True)
class PathStat:
    """Describes a file or directory of a container."""

    name: str
    size: int
    """Bytes."""
    mode: int
    """As in stat(2), with the type of the file."""
    modified_s: float
    """Seconds since 1970."""
    link_target: str = ""


class SavedFiles(Protocol):
    """Files that may be only in memory. The node's store keeps them, so that they survive a crash."""

    listeners: list[Callable[[], None]]
    """They are called after each change that the node's store must keep."""

    def written(self) -> Mapping[str, bytes]:
        """What the node's store must keep; empty for files on a disk."""

    def restore(self, written: Mapping[str, bytes]) -> None:
        """Continue with what ``written`` has returned."""


class ContainerFiles(SavedFiles, Protocol):
    """The file system of one container. It stays when the program ends, and goes with the container.

    Paths are absolute. Archives are tar files without compression.
    """

    async def stat(self, path: str) -> PathStat | None:
        """Describe a path; None if it does not exist."""

    def pack(self, path: str) -> AsyncGenerator[bytes, None]:
        """Pack a file, or a directory with all its contents, under its own name, piece by piece."""

    async def unpack(self, path: str, archive: AsyncIterator[bytes]) -> None:
        """Write the files of an archive into a directory. Raises InvalidParameter, NotFound."""

    async def size(self) -> int:
        """How many bytes the programs have written."""

    async def changes(self) -> Mapping[str, Change]:
        """What differs from the image, by path."""

    async def discard(self) -> None:
        """Delete all files: the container is removed."""


class VolumeFiles(Protocol):
    """The files of a node's volumes. They outlive the containers that mount them."""

    async def create(self, volume: VolumeRecord) -> None:
        """Make room for a new volume's files. Raises Failed."""

    async def remove(self, volume: VolumeRecord) -> None:
        """Delete a volume's files. Raises Failed."""

    async def size(self, volume: VolumeRecord) -> int:
        """How many bytes a volume's files have."""


@dataclass(frozen=True, kw_only=True, slots=True)
class PrivateFile:
    """A file that a container can read, but not change. It never lies on a disk."""

    path: str
    """Absolute."""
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
    """All variables, as NAME=value; the later ones win."""
    hostname: str
    etc_files: Mapping[str, str]
    """The files that the engine writes, such as /etc/hosts: text by path. They may change later."""
    private_files: Sequence[PrivateFile] = ()
    files: ContainerFiles
    sandbox: Sandbox
    console: Console
    processes_of: Task | None
    """The program of another container whose process numbers it shares; None for its own numbers."""


class Task(Protocol):
    """Controls one running program, and the others of its container if it is the main one."""

    @property
    def pid(self) -> int:
        """The process number as the host sees it."""

    @property
    def user(self) -> User:
        """The user that the program runs as."""

    @property
    def paused(self) -> bool:
        """Whether the programs of the container are frozen."""

    @property
    def out_of_memory(self) -> bool:
        """Whether a program of the container was killed because its memory was full; known after ``wait``."""

    async def wait(self) -> int:
        """Wait until the program ends; return its exit code."""

    def kill(self, signal: int) -> None:
        """Deliver a signal."""

    async def heeds(self, signal: int) -> bool:
        """Whether a signal has any effect on the program."""

    def pause(self) -> None:
        """Freeze all programs of the container."""

    def resume(self) -> None:
        """Let all programs of the container continue."""

    def resize(self, height: int, width: int) -> None:
        """Set the size of the terminal, in characters."""

    async def type(self, data: bytes) -> None:
        """Write to the program's standard input; wait while the program does not read."""

    def close_stdin(self) -> None:
        """End the program's standard input."""

    async def find_user(self, text: str, groups: tuple[str, ...]) -> User:
        """Find a user of the container by "NAME", "UID" or "NAME:GROUP". Raises InvalidParameter."""

    async def exec(self, spec: ExecSpec, user: User, console: Console) -> Task:
        """Run another program in the container of this main one (`docker exec`). Raises NotExecutable."""

    async def processes(self) -> list[ProcessRow]:
        """List all processes of the container."""


class Runtime(Protocol):
    """Runs the programs of containers."""

    name: str
    """As `docker run --runtime` names it."""

    @property
    def limits(self) -> Sequence[Limit]:
        """Of what containers can have a limit."""

    security_options: Sequence[str]
    """What protects the machine from containers, as `docker info` names it."""

    @property
    def volumes(self) -> VolumeFiles:
        """The files of volumes, as this runtime's programs see them."""

    @property
    def notice(self) -> str:
        """What users should know about its programs on this machine, as a sentence; "" if nothing."""

    async def unavailable_reason(self, image: Image, mounts: Sequence[MountPoint]) -> str:
        """Why it cannot run an image with these mounts here, as a sentence for the user; "" if it can.

        Raises InvalidParameter for a path of this machine that does not exist, or that no container may have.
        """

    def supported(self, spec: ContainerSpec) -> tuple[ContainerSpec, Sequence[str]]:
        """The options of a new container without those that have no effect, and warnings for the user.

        Raises InvalidParameter.
        """

    def new_sandbox(self, name: str) -> Sandbox:
        """Make the network of a container."""

    def host_sandbox(self, host: Sandbox, name: str) -> Sandbox:
        """Share the network of the host with a container."""

    def files(self, container: ContainerRecord, image: Image) -> ContainerFiles:
        """The file system of a container. Call it once for each container in the life of a node."""

    async def start(self, program: ProgramSpec) -> Task:
        """Start a container's main program. Raises NotExecutable, Failed."""

    async def limit(self, container: ContainerRecord) -> None:
        """Give a container that runs the limits that its record has now. Raises Failed."""


def cannot_enter(path: str, *, exists: bool) -> str:
    """Why a program cannot start in a directory, in the engine's words; ``exists``: it is a file."""
    reason = "no such file or directory"
    if exists:
        reason = (
            "not a directory: Are you trying to mount a directory onto a file (or vice-versa)? "
            "Check if the specified host path exists and is the expected type"
        )
    return f'chdir to cwd ("{path}") set in config.json failed: {reason}'


def exit_code_of(error: Exception) -> int:
    """The exit code of a container or exec that could not start (moby: daemon/start.go)."""
    if not isinstance(error, NotExecutable):
        return CANNOT_START_CODE
    reasons = (": is a directory", ": permission denied")
    return NOT_EXECUTABLE_CODE if any(reason in str(error) for reason in reasons) else NOT_FOUND_CODE
