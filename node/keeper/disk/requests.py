"""Mounts a FUSE server over the files of a volume, in the keeper's mount namespace.

Each row below shows a directory of the volume and its contents:

volumes/NAME/_data      the real files, below the mount
volumes/NAME/disk/      the undo log, the trash and the status
"""

import contextlib
import errno
import fcntl
import gc
import os
import random
import signal
import socket
import stat
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from shoal.system.linux import held_syncs, syscalls
from shoal.system.linux.root_advice import as_root, change_kernel

from ..messages import ReplySender, error_response
from ..programs import ContainerProcessManager
from . import copies, power_failure, status, sync_relay
from .fault_files import FAULTS, DiskFaultReader
from .folder import UndoableFolder
from .inodes import VolumeInodeManager
from .server import POWER_OFF, VolumeFuseServer
from .undo_log import UndoLog

DEVICE = "/dev/fuse"
MOUNTED = b"mounted"
_LOG_VERSION = 1
_MS_NOATIME = 1024


def check_fuse_device() -> None:
    """Raise OSError if /dev/fuse, which data folders need, cannot be opened. The message has a fix."""
    try:
        os.close(os.open(DEVICE, os.O_RDWR))
    except OSError as error:
        remedy = as_root(
            "modprobe fuse; in a container, add --device /dev/fuse",
            in_image="put FUSE=/dev/fuse into the file .env next to Shoal's compose.yaml, "
            'and run "docker compose up --wait" on your machine',
        )
        remedy += '. "shoal sim" needs no such device'
        if error.errno == errno.EACCES:
            remedy = change_kernel(f"chmod 666 {DEVICE}") + ", as most distributions have it"
        raise OSError(f"`data` needs {DEVICE}, which cannot be opened ({error.strerror}): {remedy}") from None


class DiskRequestHandlers:
    """The keeper's handlers for the requests that mount and unmount the FUSE servers of data folders.

    In each request, ``volume`` is the path of the node's directory volumes/NAME.
    """

    def __init__(self, programs: ContainerProcessManager) -> None:
        self._programs = programs
        self._relay = 0
        self._servers: dict[str, socket.socket] = {}
        """For each volume, the socket on which its server waits for the request to mount it."""

    def watch(self, reply: ReplySender[None], volume: str) -> None:
        """Mount a FUSE file system over a volume, so that disk faults can be injected into it.

        If the volume has had a power failure, the resulting data loss is applied before it is mounted. That
        can take long, so the server sends MOUNTED, or its error, to the socket that comes with the request.
        """
        check_fuse_device()
        self._relay = self._relay or _start_sync_relay(Path(volume).parent)
        if status.pending_power_cut(Path(volume)) and os.path.ismount(f"{volume}/_data"):
            os.access(f"{volume}/_data/{POWER_OFF.decode()}", os.F_OK)
            syscalls.unmount(f"{volume}/_data")
        try:
            socket.send_fds(self._servers[volume], [b"."], reply.received_fds)
        except KeyError, ConnectionError:
            self._dismiss_server(volume)
            self._servers[volume], requests = socket.socketpair()
            with requests:
                socket.send_fds(self._servers[volume], [b"."], reply.received_fds)
                _fork_process(lambda: _serve_volume(Path(volume), self._relay, requests), requests.fileno())
        reply.send(None)

    def _dismiss_server(self, volume: str) -> None:
        if (server := self._servers.pop(volume, None)) is not None:
            server.close()

    def copy_volume(self, reply: ReplySender[None], volume: str, name: str) -> None:
        """Copy the files of a volume as evidence (copies.py)."""
        self._programs.run_in_child(lambda: copies.copy_volume(Path(volume), name), reply)

    def unwatch(self, reply: ReplySender[None], volume: str) -> None:
        """Unmount the FUSE file system over a volume, which makes its server process exit."""
        self._dismiss_server(volume)
        syscalls.unmount_if_mounted(f"{volume}/_data")
        reply.send(None)


def _start_sync_relay(volumes: Path) -> int:
    with open(volumes.parent / status.RELAY_LOCK, "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            listener = held_syncs.intercept_sync_syscalls()
        except OSError as error:
            taken = "another program supervises Shoal's calls. In WSL, set networkingMode=nat in .wslconfig"
            why = taken if error.errno == errno.EBUSY else error.strerror
            raise OSError(f"`data` needs a seccomp listener to see sync(2), and gets none: {why}") from None
        try:
            with sync_relay.listen_for_requests(volumes.parent) as requests:
                kept = listener, requests.fileno(), lock.fileno()
                return _fork_process(lambda: sync_relay.relay_sync_calls(listener, requests, volumes), *kept)
        finally:
            os.close(listener)


def _fork_process(work: Callable[[], None], *kept: int) -> int:
    """Fork a child process that runs ``work``, and return its PID.

    The child closes all file descriptors except ``kept`` and the standard streams. Its command line stays the
    same as the keeper's, so that `shoal resume` resumes both. Otherwise the keeper could hang while waiting
    for a frozen child.
    """
    if process := os.fork():
        return process
    try:
        signal.set_wakeup_fd(-1)
        Path("/proc/self/comm").write_text(status.PROCESS_NAME)
        gc.freeze()  # an object of the keeper that is collected would close a number that is used again
        for number in {*map(int, os.listdir("/proc/self/fd"))} - {0, 1, 2, *kept}:
            with contextlib.suppress(OSError):  # that of the listing is closed already
                os.close(number)
        work()
    except BaseException:  # noqa: BLE001 - it must not return into the keeper's loop
        traceback.print_exc()
    os._exit(0)


def _serve_volume(volume: Path, relay: int, requests: socket.socket) -> None:
    """Mount and serve a volume once for each request, until the keeper closes ``requests``.

    Only files outlive a mount, as if each had a new process. A fork would cost more than the recovery.
    """
    while received := socket.recv_fds(requests, 1, 1)[1]:
        with contextlib.ExitStack() as opened:
            with socket.socket(fileno=received[0]) as node:
                try:
                    server, writer = _recover_and_mount(volume, relay, opened)
                except OSError as error:
                    requests.close()  # first, so that the next request gets a new server
                    node.send(error_response(error)["error"].encode(errors="replace"))
                    return
                node.send(MOUNTED)
            server.serve()
            writer.record_unmount()
        del server
        gc.collect()  # its undo log can be large


def _recover_and_mount(
    volume: Path, relay: int, opened: contextlib.ExitStack
) -> tuple[VolumeFuseServer, status.FuseVolumeStatusWriter]:
    def open_directory(parent: int, name: str) -> int:
        opened.callback(os.close, directory := _open_directory(parent, name))
        return directory

    opened.callback(os.close, node := os.open(volume.parents[1], os.O_RDONLY | os.O_DIRECTORY))
    top = open_directory(open_directory(node, volume.parent.name), volume.name)
    root, disk = open_directory(top, "_data"), open_directory(top, status.DISK)
    trash, writer = open_directory(disk, "trash"), status.FuseVolumeStatusWriter(disk)
    opened.callback(writer.close)
    # The log is not synced, so it says nothing after a reboot; nor about a copy, which has other inodes.
    boot = Path("/proc/sys/kernel/random/boot_id").read_text()
    log = UndoLog(disk, f"{_LOG_VERSION} {os.fstat(root).st_ino} {boot}".encode())
    opened.callback(log.close)
    if status.STOPPED in os.listdir(disk):
        log.mark_all_durable()
        os.unlink(status.STOPPED, dir_fd=disk)
    cut = status.pending_power_cut(volume) or status.PowerCut("strict", time.monotonic_ns())
    lost = power_failure.recover(VolumeInodeManager(root, trash), log, random.Random(), cut)
    faults, inodes = (
        DiskFaultReader(open_directory(node, FAULTS), volume.name),
        VolumeInodeManager(root, trash),
    )
    opened.callback(inodes.close_oldest_descriptors, 0)
    opened.callback(os.close, device := os.open(DEVICE, os.O_RDWR))
    server = VolumeFuseServer(device, volume, UndoableFolder(inodes, log), faults, writer, relay)
    opened.callback(server.seen_calls.close)
    writer.record_mount(lost)
    options = f"fd={device},rootmode={stat.S_IFDIR:o},user_id=0,group_id=0,allow_other,default_permissions"
    flags = syscalls.MS_NOSUID | syscalls.MS_NODEV | _MS_NOATIME
    syscalls.mount("shoal", f"/proc/self/fd/{root}", "fuse", flags, options)
    return server, writer


def _open_directory(parent: int, name: str) -> int:
    """Open a directory, and create it if it is missing."""
    with contextlib.suppress(FileExistsError):
        os.mkdir(name, 0o700, dir_fd=parent)
    return os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=parent)
