"""Forwards the containers' sync(2) and syncfs(2) calls to the volumes' FUSE servers, as Linux does not.

A seccomp filter, which containers inherit from the keeper, suspends each such call. The relay process syncs
all FUSE volumes of the host, as if they shared one file system, and lets the call continue. The relay is a
separate process, because a FUSE server that accessed its own mount could become unkillable.

A signal can interrupt sync() before the relay has received the call, and the program cannot notice that. So
the relay's main thread then syncs the volumes anyway. A slow-disk fault delays this late sync only if it
queues behind another sync. A power failure waits for it (shoal/cluster/live/node_processes.py).
"""

import errno
import os
import queue
import socket
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from shoal.system.linux import held_syncs

from .status import DISK, pending_power_cut

NEXT_MAPPABLE = b".shoal-mappable-after-"
"""Looking up this prefix plus an inode number gives the relay the next file that may be memory-mapped."""
THREADS = 16
"""How many calls are handled at once. A slow disk delays each."""
_REQUESTS = "sync-requests"
"""The Unix socket in a node's directory. Each connection asks for a sync of all volumes."""


@contextmanager
def _short_socket_path(node: Path) -> Iterator[str]:
    directory = os.open(node, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{directory}/{_REQUESTS}"
    finally:
        os.close(directory)


def listen_for_requests(node: Path) -> socket.socket:
    """Create the socket for ``request_sync`` in a node's directory. Raises OSError."""
    (node / _REQUESTS).unlink(missing_ok=True)
    with _short_socket_path(node) as path:
        requests = socket.create_server(path, family=socket.AF_UNIX)
    (node / _REQUESTS).chmod(0o600)
    return requests


def request_sync(node: Path, timeout_s: float) -> None:
    """Have the relay of a node sync all volumes, from outside its containers. Raises OSError."""
    with socket.socket(socket.AF_UNIX) as connection, _short_socket_path(node) as path:
        connection.settimeout(timeout_s)
        connection.connect(path)
        if not connection.recv(1):
            raise OSError("the sync relay has ended")


def relay_sync_calls(listener: int, requests: socket.socket, volumes: Path) -> None:
    """Serve the sync calls of the seccomp ``listener``, and ``requests``. A failure ends the process."""

    waiting: queue.SimpleQueue[held_syncs.BlockedSyncCall] = (
        queue.SimpleQueue()
    )  # at most one for each thread

    def receive() -> None:
        if call := held_syncs.receive(listener):
            waiting.put(call)
        else:
            _sync_volumes(volumes, None)

    def answer() -> None:
        call = waiting.get()
        held_syncs.release(listener, call, _sync_volumes(volumes, call))

    def answer_request() -> None:
        connection, _ = requests.accept()
        with connection, suppress(ConnectionError):  # the client has stopped waiting
            _sync_volumes(volumes, None)
            connection.send(b".")

    threading.Thread(target=_repeat_forever, args=(answer_request,)).start()
    for _ in range(THREADS):
        threading.Thread(target=_repeat_forever, args=(answer,)).start()
    _repeat_forever(receive)


def _repeat_forever(work: Callable[[], None]) -> None:
    try:
        while True:
            work()
    except BaseException:  # noqa: BLE001 - the end of the process is how others learn of it
        traceback.print_exc()
        os._exit(1)


def _sync_volumes(volumes: Path, call: held_syncs.BlockedSyncCall | None) -> int:
    """Sync all FUSE-mounted volumes in the directory ``volumes``, for a program's sync or syncfs ``call``.

    Returns the errno for the call. It is 0, unless the call is a syncfs on a volume whose sync has failed.
    """
    result = 0
    for name in os.listdir(volumes):
        mount = volumes / name / "_data"
        if not (os.path.exists(volumes / name / DISK) and os.path.ismount(mount)):
            continue
        if pending_power_cut(volumes / name):
            continue
        try:
            _sync_volume(mount)
        except OSError as error:
            if call and _is_syncfs_on_mount(call, mount):
                result = error.errno or errno.EIO
    return result


def _is_syncfs_on_mount(call: held_syncs.BlockedSyncCall, mount: Path) -> bool:
    try:
        return os.stat(f"/proc/{call.thread}/fd/{call.fd}").st_dev == mount.stat().st_dev
    except OSError:  # it is no syncfs, or its caller is gone
        return False


def _sync_volume(mount: Path) -> None:
    """Sync a whole volume: fsync each file that may be memory-mapped, then the root directory.

    When this process fsyncs a directory, the volume's FUSE server makes all files durable.
    """
    root, after = os.open(mount, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW), 0
    try:
        while True:
            try:
                file = os.open(NEXT_MAPPABLE + b"%d" % after, os.O_RDONLY | os.O_NOFOLLOW, dir_fd=root)
            except FileNotFoundError:
                break
            try:
                after = os.fstat(file).st_ino
                os.fsync(file)
            finally:
                os.close(file)
        os.fsync(root)
    finally:
        os.close(root)
