"""Intercepts opens of files that would break determinism: random devices, time files in /proc, named pipes.

They are recognized by stat, so it does not matter through which path they are opened.
"""

from __future__ import annotations

import _io
import builtins
import io
import os
import posix
import stat
import sys
from abc import ABCMeta
from collections.abc import Callable
from typing import Any

from .....system.linux import syscalls
from ..clocks import clock
from ..clocks.accounting import cpu_time
from ..link import full_disk, simulation
from ..link.simulation import READABLE, WRITABLE, Clock
from ..process import randomness
from ..threads.scheduler import count_busy_poll
from ..virtual_fds import kernel_pipes
from ..virtual_fds.descriptors import FileDescription, VirtualFileIO, allocate_fd, fd_table, raise_unsupported
from .file_times import ModifiedPaths, absolute_path
from .file_writes import TrackedFileIO

RANDOM_DEVICES = {"/dev/random": os.makedev(1, 8), "/dev/urandom": os.makedev(1, 9)}
STANDARD_PATHS = {
    path: fd
    for fd, name in enumerate(("stdin", "stdout", "stderr"))
    for path in (f"/dev/{name}", f"/dev/fd/{fd}", f"/proc/self/fd/{fd}", f"/proc/1/fd/{fd}")
}
TICKS = 100
"""Clock ticks per second: USER_HZ of proc(5)."""


class ProcFileValues:
    """The values that the emulated /proc files show: the program's start time, and a simulated boot ID."""

    started_s = 0.0
    boot_id = b""


class RandomDevice(FileDescription):
    """/dev/random and /dev/urandom (random(4)), backed by the seeded rng. Writes are discarded."""

    ready = READABLE | WRITABLE
    file_type = stat.S_IFCHR

    def read(self, count: int, flags: int = 0) -> bytes:
        return randomness.urandom(count)

    read_at = read

    def write(self, data: bytes) -> int:
        return len(data)


def _uuid(data: bytes) -> str:
    import uuid

    return str(uuid.UUID(bytes=data, version=4))


def _proc_stat_text() -> str:
    """Return the content of a virtual /proc/stat (proc_stat(5))."""
    times = f"0 0 0 {int(clock.monotonic() * TICKS)} 0 0 0 0 0 0"
    rest = f"btime {round(Clock.wall - Clock.now)}\nprocesses 1\nprocs_running 1\nprocs_blocked 0\nsoftirq 0"
    return f"cpu  {times}\ncpu0 {times}\nintr 0\nctxt 0\n{rest}"


def _proc_pid_stat_text() -> str:
    """Return a virtual /proc/1/stat (proc_pid_stat(5)). Fields 14 and 22 are the CPU time and start time."""
    used, started = int(cpu_time() * TICKS), int(ProcFileValues.started_s * TICKS)
    return f"1 (python) R 0 1 1 0 -1 0 0 0 0 0 {used} 0 0 0 20 0 1 0 {started}{' 0' * 30}"


_TEXTS: dict[str, Callable[[], str]] = {
    "/proc/uptime": lambda: f"{clock.monotonic():.2f} {Clock.now:.2f}",
    "/proc/loadavg": lambda: "0.00 0.00 0.00 1/1 1",
    "/proc/stat": _proc_stat_text,
    "/proc/1/stat": _proc_pid_stat_text,
    "/proc/sys/kernel/random/uuid": lambda: _uuid(randomness.urandom(16)),
    "/proc/sys/kernel/random/boot_id": lambda: _uuid(ProcFileValues.boot_id),
}


def _fd_with_text(text: str) -> int:
    if full_disk.error_number:  # RLIMIT_FSIZE applies to a memfd too
        fd, writing = posix.pipe()
        posix.write(writing, f"{text}\n".encode())
        posix.close(writing)
    else:
        fd = syscalls.memfd_create("proc")
        posix.pwrite(fd, f"{text}\n".encode(), 0)
    return fd


def _open_special_file(path: Any, flags: int, dir_fd: int | None = None) -> int | None:
    """Open the deterministic substitute for a random device, named pipe, standard stream or /proc file.

    Return its descriptor, or None if ``path`` needs no substitute. Raises OSError.
    """
    count_busy_poll()  # the program may wait for a file in a loop
    if simulation.connection < 0 or isinstance(path, int) or flags & (os.O_EXCL | os.O_DIRECTORY):
        return None
    if (standard := STANDARD_PATHS.get(str(path), -1)) in fd_table:
        return os.dup(standard)
    try:
        status = posix.stat(path, dir_fd=dir_fd)
    except (OSError, TypeError, ValueError):
        return None  # the real function makes the file, or raises the error
    if stat.S_ISCHR(status.st_mode) and status.st_rdev in RANDOM_DEVICES.values():
        return allocate_fd(RandomDevice())
    if stat.S_ISFIFO(status.st_mode):
        return kernel_pipes.open_named_pipe(path, flags, dir_fd)
    may_be_of_proc = (
        stat.S_ISREG(status.st_mode) and not status.st_size and status.st_dev != ModifiedPaths.disk
    )
    if may_be_of_proc and (text := _TEXTS.get(os.path.realpath(absolute_path(path, dir_fd)))):
        return _fd_with_text(text())
    return None


def _open_flags(mode: str) -> int:
    if "+" in mode:
        access = os.O_RDWR
    elif "r" in mode:
        access = os.O_RDONLY
    else:
        access = os.O_WRONLY
    return access | os.O_EXCL if "x" in mode else access


class _FileIOMeta(ABCMeta):
    """A metaclass that makes isinstance accept Python's original FileIO objects as the shim's FileIO."""

    def __instancecheck__(cls, instance: Any) -> bool:
        return cls.__subclasscheck__(type(instance))

    def __subclasscheck__(cls, subclass: type) -> bool:
        return type.__subclasscheck__(_io.FileIO if cls is FileIO else cls, subclass)


class FileIO(TrackedFileIO, metaclass=_FileIOMeta):
    """Replaces io.FileIO."""

    def __new__(cls, *arguments: Any, **named: Any) -> Any:
        """Create the file object, using a substitute class for emulated files such as /dev/urandom."""
        raw = _open_special_file_unbuffered(*arguments, **named) if cls is FileIO else None
        return super().__new__(cls) if raw is None else raw


def _open_special_file_unbuffered(
    file: Any, mode: str = "r", closefd: bool = True, opener: Any = None
) -> Any:
    fd = file if isinstance(file, int) else _open_special_file(file, _open_flags(mode))
    if fd in fd_table:
        return VirtualFileIO(fd, mode, closes=closefd)
    return None if fd is None or fd is file else TrackedFileIO(fd, mode)


def _refuse_unpatched_random_open(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "open" and isinstance(arguments[0], str) and arguments[0] in RANDOM_DEVICES:
        raise_unsupported(
            f"{arguments[0]} would not follow the seed if it is opened in this way: use open or os.open"
        )


def install() -> None:
    """Patch open, os.open and io.FileIO to intercept special files."""
    real_open, real_os_open = io.open, os.open

    def open_file(file: Any, mode: str = "r", *arguments: Any, **named: Any) -> Any:
        """Replace io.open, with substitutes for random devices, named pipes and some /proc files."""
        opener = named.get("opener")
        if opener is not None and _is_named_pipe(file):  # the opener may add O_NONBLOCK
            return real_open(opener(file, _open_flags(mode)), mode, *arguments, **named)
        fd = _open_special_file(file, _open_flags(mode))
        return real_open(file if fd is None else fd, mode, *arguments, **named)

    def os_open(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
        """Replace os.open, with substitutes for random devices, named pipes and some /proc files."""
        fd = None if flags & syscalls.O_PATH else _open_special_file(path, flags, dir_fd)
        return real_os_open(path, flags, mode, dir_fd=dir_fd) if fd is None else fd

    builtins.open = io.open = open_file
    os.open = os_open
    io.FileIO = FileIO  # type: ignore[misc]


def _is_named_pipe(path: Any) -> bool:
    try:
        return not isinstance(path, int) and stat.S_ISFIFO(posix.stat(path).st_mode)
    except OSError:
        return False


def set_start_time_and_boot_id(seed: str) -> None:
    """Set the start time and the boot ID that the program's emulated /proc files show.

    All programs on a simulated host get the same boot ID, because it is derived from the part of ``seed``
    that they share: the text before the first "/".
    """
    ProcFileValues.started_s = Clock.now
    ProcFileValues.boot_id = seed.partition("/")[0].encode()[-16:].rjust(16)
    sys.addaudithook(_refuse_unpatched_random_open)
