"""A program that holds namespaces in which a user's commands change none of her files and processes.

Some folders are replaced by copies, some get an overlay that keeps the changes apart, and all others are
read-only. This separates programs that mean well. It is no jail: they can still read all that the user can.

The program is the first process of a PID namespace, and ends when its channel closes. Linux then kills every
process in the namespace, and no other (pid_namespaces(7)).
"""

import errno
import json
import os
import signal
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from . import namespaces, syscalls
from .links import set_link_up

LISTENER = "listener"
DESCRIPTORS_MAX = 253
"""The most that one message can carry (SCM_MAX_FD in unix(7))."""


class Layout(NamedTuple):
    """What a view holds. All paths are absolute, and have no symlinks."""

    working_directory: str
    copies: dict[str, str]
    """For some folders, the copy that takes their place. A folder that is its own copy stays as it is."""
    overlaid: list[str]
    scratch: str
    """The folder for the changes of the overlays."""
    ports: list[int]
    """The TCP ports that listen at localhost. The network has only a loopback."""


def main(channel: socket.socket, layout: Layout) -> int:
    """Create the view, keep it until the other end of ``channel`` is closed, and return an exit code."""
    names = {"mount": "mnt", "pid": "pid", "net": "net"}
    if namespaces.try_in_forked_child(lambda: namespaces.unshare(syscalls.CLONE_NEWNS)):
        namespaces.enter_new_user_namespace(
            namespaces.own_id_maps() if os.geteuid() else namespaces.identity_id_maps()
        )
        names["user"] = "user"
    namespaces.unshare(syscalls.CLONE_NEWNS | syscalls.CLONE_NEWPID | syscalls.CLONE_NEWNET)
    if first_process := os.fork():
        channel.close()
        return os.waitstatus_to_exitcode(os.waitpid(first_process, 0)[1])
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # so that orphans leave no zombies
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # without a handler, no signal from inside arrives
    _cover_folders(layout)
    paths = {option: f"/proc/self/ns/{name}" for option, name in names.items()}
    _send_descriptors(channel, paths | {"root": "/", "wd": layout.working_directory}, layout.ports)
    with suppress(ConnectionError):
        channel.recv(1)
    return 0


def _send_descriptors(channel: socket.socket, paths: dict[str, str], ports: list[int]) -> None:
    """Send descriptors, named like the options of nsenter(1), and sockets that listen at ``ports``."""
    listeners = list(_listen_at_localhost(ports))
    names = " ".join([*paths, *[LISTENER] * len(listeners)])
    descriptors = [os.open(path, os.O_RDONLY) for path in paths.values()] + listeners
    socket.send_fds(channel, [names.encode()], descriptors)
    for descriptor in descriptors:
        os.close(descriptor)


def _cover_folders(layout: Layout) -> None:
    syscalls.mount("none", "/", flags=syscalls.MS_REC | syscalls.MS_PRIVATE)
    syscalls.mount("proc", "/proc", "proc", syscalls.MS_NOSUID | syscalls.MS_NODEV | syscalls.MS_NOEXEC)
    writable = {"/proc": syscalls.open_tree("/proc")}
    for number, folder in enumerate({*layout.overlaid, "/dev/shm"} - {"/"}):  # noqa: S108 - it gets an overlay
        # Linux refuses a folder with mounts inside. It stays read-only, which most tests do not notice.
        with suppress(OSError):
            writable[folder] = _open_overlay(folder, f"{layout.scratch}/{number}")
    writable |= {folder: syscalls.open_tree(copy) for folder, copy in layout.copies.items()}
    syscalls.make_read_only(os.open("/", syscalls.O_PATH))
    for folder in sorted(writable):  # outer folders first
        syscalls.move_mount(writable[folder], folder)


def _open_overlay(folder: str, place: str) -> int:
    """Return a detached overlay of a folder, whose changes lie in the new folder ``place``."""
    os.makedirs(place)
    try:
        return _mount_overlay(folder, place)
    except OSError:  # not every file system can hold the changes
        syscalls.mount("tmpfs", place, "tmpfs")
        return _mount_overlay(folder, place)
    finally:
        os.chdir("/")
        syscalls.unmount_if_mounted(place)


def _mount_overlay(folder: str, place: str) -> int:
    os.chdir(place)
    for name in ("upper", "work", "merged"):
        os.mkdir(name)
    os.chmod("upper", os.stat(folder).st_mode)
    lower = os.open(folder, syscalls.O_PATH)  # a path could hold a comma or a colon
    options = f"lowerdir=/proc/self/fd/{lower},upperdir=upper,workdir=work,userxattr,volatile"
    syscalls.mount("overlay", "merged", "overlay", options=options)
    tree = syscalls.open_tree("merged")
    syscalls.unmount("merged")
    return tree


def _listen_at_localhost(ports: list[int]) -> Iterator[int]:
    set_link_up("lo")
    for port in ports:
        yield socket.create_server(("127.0.0.1", port), backlog=socket.SOMAXCONN).detach()
        try:
            yield socket.create_server(
                ("::1", port), family=socket.AF_INET6, backlog=socket.SOMAXCONN
            ).detach()
        except OSError as error:
            if error.errno not in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT):
                raise


if __name__ == "__main__":
    try:
        sys.exit(main(socket.socket(fileno=int(sys.argv[1])), Layout(*json.loads(sys.argv[2]))))
    except OSError as failure:
        sys.exit(f"{failure.filename or 'sockets'}: {failure.strerror}")
