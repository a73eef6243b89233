"""Puts a program into a jail: it sees its container's files, no other process, and no network.

    fork server:  prepare --> Template: what all programs see of this machine, and what it does not permit
                  fork ---> the child: process 1 of its own numbers
    the child:    enter(template, jail): files, host name, user without rights, limits

The child becomes the user that owns its root folder, and believes to be root. Sources: namespaces(7),
user_namespaces(7), pivot_root(2); crun and runc do the same for containers.
"""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from . import limits, linux, shared_files
from .limits import Limits

_fork = os.fork
"""The real one: this module is imported before the shim replaces it for programs."""

FOLDERS = ("/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32")
"""Programs and libraries of the machine."""
SETTINGS = ("/etc/ssl", "/etc/pki", "/etc/ca-certificates", "/etc/ld.so.cache", "/etc/alternatives")
"""What libraries need to find certificates and each other."""
DEVICES = ("null", "zero", "full", "random", "urandom")
DEVICE_LINKS = {"fd": "fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"}
NOBODY = 65534
PARTS = ("files", "processes", "network", "disk")
PROC_FLAGS = linux.NO_SETUID | linux.NO_DEVICES | linux.NO_EXECUTION


@dataclass(frozen=True)
class Mount:
    """Files that the program sees at a path of its container."""

    source: str
    """A file or folder of this machine; "" for an empty folder in memory."""
    target: str
    is_read_only: bool = False
    bytes_max: int = 64 << 20
    """Of a folder in memory."""


@dataclass(frozen=True)
class Jail:
    """Describes the jail of one program. `dataclasses.asdict` makes plain values of it; see `read`."""

    root: str
    """The container's folder. The program runs as its owner."""
    hostname: str = "localhost"
    mounts: Sequence[Mount] = ()
    """Those with a shorter path first."""
    limits: Limits = field(default_factory=Limits)
    has_locks: bool = True
    """False: locks on files have no effect, so they tell other jails nothing."""


@dataclass(frozen=True)
class Template:
    """What the jails of a fork server share."""

    place: str
    """Where the machine's files are mounted, as "0", "1" ..."""
    paths: Sequence[str] = ()
    """Where programs see them."""
    links: Mapping[str, str] = field(default_factory=dict)
    """Symbolic links among them, such as /bin."""
    numbers: int = -1
    """An open file: the process numbers that the fork server itself has."""
    missing: Mapping[str, str] = field(default_factory=dict)
    """What this machine does not permit, and why: all of PARTS, or "proc", or "users"."""


def read(values: Mapping[str, Any]) -> Jail:
    """Read a jail that came as JSON. Raises TypeError for what it does not know."""
    mounts = tuple(Mount(**mount) for mount in values.get("mounts", ()))
    return Jail(**{**values, "mounts": mounts, "limits": Limits(**values.get("limits", {}))})


# --- once, in the fork server -------------------------------------------------------------------------------


def interpreter_paths() -> list[str]:
    """The folders and files from which this Python imports."""
    return [sys.base_prefix, sys.prefix, *(path for path in sys.path if os.path.isabs(path))]


def prepare(place: str, paths: Iterable[str]) -> Template:
    """Prepare jails for the children of this process, which must have only one thread.

    ``place`` is an empty folder. What is mounted there, only this process and its children see. Programs can
    read ``paths``. This function returns in a new process, with which all programs end. The old one waits for
    it, and ends with the same code.
    """
    linux.use_one_arena()
    os.umask(0o022)  # as in Docker's containers, whatever the user's is
    try:
        _become_able()
        _become_first()
        linux.leave_keys()
        linux.mount("", "/", flags=linux.RECURSIVE | linux.PRIVATE)
        linux.mount("tmpfs", place, "tmpfs", linux.NO_SETUID, "size=16m,mode=0755")
        links = {path: os.readlink(path) for path in FOLDERS if os.path.islink(path)}
        shown = _outermost(path for path in (*FOLDERS, *SETTINGS, *paths) if path not in links)
        for number, path in enumerate(shown):
            _show(path, f"{place}/{number}")
        _make_devices(f"{place}/{len(shown)}")
        numbers = os.open("/proc/self/ns/pid", os.O_RDONLY | os.O_CLOEXEC)
    except OSError as error:
        reason = f"{error.filename or 'namespaces'}: {error.strerror}"
        return Template(place, missing=dict.fromkeys(PARTS, reason))
    template = Template(place, (*shown, "/dev"), links, numbers)
    return Template(place, template.paths, links, numbers, _find_missing(template))


def _become_able() -> None:
    """Get the right to make namespaces: root has it, others in a user namespace of their own."""
    user, group = os.geteuid(), os.getegid()
    if user:
        try:
            linux.unshare(linux.NEW_USER)
        except OSError as error:
            raise OSError(error.errno, error.strerror, "user namespaces") from None
        proc = os.open("/proc", os.O_PATH | os.O_CLOEXEC)
        _write_ids(proc, (user, user), (group, group))
        os.close(proc)
        linux.set_dumpable()
    linux.unshare(linux.NEW_MOUNT | linux.NEW_NETWORK | linux.NEW_IPC | linux.NEW_UTS)


def _become_first() -> None:
    """Continue as process 1 of new numbers: only who owns its numbers may give its children others."""
    linux.unshare(linux.NEW_PID)
    child = _fork()
    if child == 0:
        return
    _close_all_but(())
    while True:
        try:
            status = os.waitpid(child, 0)[1]
            os._exit(status >> 8 or (status and 128 + status))
        except KeyboardInterrupt:
            continue  # the child decides


def _write_ids(proc: int, user: tuple[int, int], group: tuple[int, int]) -> None:
    """Say who the user and group of this new user namespace are: (inside, outside). ``proc`` is /proc."""
    _write(proc, "self/setgroups", "deny")
    _write(proc, "self/uid_map", f"{user[0]} {user[1]} 1")
    _write(proc, "self/gid_map", f"{group[0]} {group[1]} 1")


def _write(folder: int, path: str, text: str) -> None:
    file = os.open(path, os.O_WRONLY | os.O_CLOEXEC, dir_fd=folder)
    try:
        os.write(file, text.encode())
    finally:
        os.close(file)


def _outermost(paths: Iterable[str]) -> list[str]:
    """Those that exist and lie in no other one."""
    found: list[str] = []
    for path in sorted({os.path.normpath(path) for path in paths}):
        if os.path.exists(path) and not any(path.startswith(f"{other}/") for other in found):
            found.append(path)
    return found


def _show(path: str, target: str) -> None:
    """Mount a file or folder of this machine, so that it can only be read."""
    _make_target(target, is_folder=os.path.isdir(path))
    if path in SETTINGS and os.path.isfile(path):
        # To install a package replaces ld.so.cache, and a file without a name cannot be mounted again.
        with open(path, "rb") as original, open(target, "wb") as copy:
            copy.write(original.read())
        path = target
    linux.mount(path, target, flags=linux.BIND | linux.RECURSIVE)
    linux.make_read_only(target)


def _make_devices(folder: str) -> None:
    """Make a small /dev."""
    os.mkdir(folder)
    for name in DEVICES:
        _make_target(f"{folder}/{name}", is_folder=False)
        linux.mount(f"/dev/{name}", f"{folder}/{name}", flags=linux.BIND)
    for name, target in DEVICE_LINKS.items():
        os.symlink(f"/proc/self/{target}", f"{folder}/{name}")
    linux.mount(folder, folder, flags=linux.BIND | linux.RECURSIVE)
    linux.make_read_only(folder)


def _find_missing(template: Template) -> dict[str, str]:
    """Try what some machines forbid although they permit the rest."""

    def mount_proc() -> None:
        linux.unshare(linux.NEW_MOUNT)
        linux.mount("proc", "/proc", "proc", PROC_FLAGS)

    def divide_users() -> None:
        if os.geteuid() == 0:
            os.setresuid(NOBODY, NOBODY, NOBODY)
        linux.unshare(linux.NEW_USER)

    tried = {"proc": _try(template, mount_proc), "users": _try(template, divide_users)}
    return {name: reason for name, reason in tried.items() if reason}


def _try(template: Template, step: Callable[[], None]) -> str:
    """Why a step fails in a child process; "" if it does not."""
    child = fork(template)
    if child:
        number = os.waitpid(child, 0)[1] >> 8
        return os.strerror(number) if number else ""
    try:
        step()
    except OSError as error:
        os._exit(error.errno or 1)
    os._exit(0)


def make_disk(folder: str, bytes_max: int, files_max: int, owner: int) -> None:
    """Mount an empty disk of limited size at an empty folder. It stays as long as this process.

    Other processes of the same user find it at /proc/PROCESS/root/FOLDER.
    """
    options = f"size={bytes_max},nr_inodes={files_max},mode=0755,uid={owner},gid={owner}"
    linux.mount("tmpfs", folder, "tmpfs", linux.NO_SETUID | linux.NO_DEVICES, options)


# --- for each program ---------------------------------------------------------------------------------------


def fork(template: Template) -> int:
    """Fork, as os.fork does. The child is process 1, and sees no others."""
    if template.numbers < 0:
        return _fork()
    linux.unshare(linux.NEW_PID)
    child = -1
    try:
        child = _fork()
    finally:
        if child:
            linux.enter(template.numbers, linux.NEW_PID)
    return child


def enter(template: Template, jail: Jail, keep: Iterable[int] = ()) -> None:
    """Put this process, a child of `fork`, into a jail, for ever. Raises OSError, ValueError.

    Of its open files, only 0, 1, 2 and ``keep`` stay open: another one might lead out. It is then in the root
    folder. Where ``template.missing`` has all of PARTS, only limits remain.
    """
    _close_all_but(keep)
    os.setsid()  # a signal to its process group would reach the programs in other jails
    if "files" in template.missing:
        os.chdir(jail.root)
    else:
        owner = os.stat(jail.root)
        if owner.st_uid == 0:
            raise ValueError(
                f"{jail.root} belongs to root: give it to another user, as whom the program runs"
            )
        linux.unshare(linux.NEW_MOUNT | linux.NEW_NETWORK | linux.NEW_IPC | linux.NEW_UTS)
        linux.set_host_name(jail.hostname)
        proc = os.open("/proc", os.O_PATH | os.O_CLOEXEC)
        _write(proc, "self/oom_score_adj", "1000")  # a machine without memory ends programs first
        _change_root(template, jail, (owner.st_uid, owner.st_gid))
        _become(proc, owner.st_uid, owner.st_gid, is_divided="users" not in template.missing)
        os.close(proc)
    limits.apply(jail.limits)
    linux.drop_capabilities()
    linux.forbid_new_privileges()
    if not jail.has_locks:
        shared_files.silence()


def _close_all_but(keep: Iterable[int]) -> None:
    first = 3
    for number in sorted({*keep} - {0, 1, 2}):
        os.closerange(first, number)
        first = number + 1
    os.closerange(first, os.sysconf("SC_OPEN_MAX"))


def _change_root(template: Template, jail: Jail, owner: tuple[int, int]) -> None:
    """Make the container's folder the root, and mount the rest below it.

    The folder may hold links that an earlier program has made. So this process takes what it mounts, and
    leaves the machine, before it follows any of them: then they lead nowhere else. /proc comes last, because
    through it a link could lead to the open files of this process.
    """
    taken = [(linux.take(f"{template.place}/{number}"), path) for number, path in enumerate(template.paths)]
    mounts = [(linux.take(os.path.realpath(one.source)) if one.source else -1, one) for one in jail.mounts]
    if "proc" not in template.missing:
        linux.mount("proc", "/proc", "proc", PROC_FLAGS)
        mounts.append((linux.take("/proc"), Mount("/proc", "/proc")))
    for number, mount in mounts:
        if mount.source and mount.is_read_only:
            linux.make_taken_read_only(number)
    machine = os.open("/", os.O_PATH | os.O_DIRECTORY)
    linux.mount(jail.root, jail.root, flags=linux.BIND | linux.RECURSIVE)
    os.chdir(jail.root)
    linux.pivot_root_here()
    os.fchdir(machine)
    os.close(machine)
    linux.unmount_here()
    os.chdir("/")
    for path, target in template.links.items():
        _make_link(path, target)
    for number, path in taken:
        _put(number, path, owner)
    for number, mount in mounts:
        if mount.source:
            _put(number, mount.target, owner)
        else:
            _make_target(mount.target, is_folder=True, owner=owner)
            options = f"size={mount.bytes_max},mode=1777"
            linux.mount("tmpfs", mount.target, "tmpfs", linux.NO_SETUID | linux.NO_DEVICES, options)
            if mount.is_read_only:
                linux.make_read_only(mount.target)


def _put(taken: int, path: str, owner: tuple[int, int]) -> None:
    """Mount what was taken from the machine, and make a place for it at the first start."""
    _make_target(path, is_folder=stat.S_ISDIR(os.fstat(taken).st_mode), owner=owner)
    linux.put(taken, path)
    os.close(taken)


def _make_link(path: str, target: str) -> None:
    """Make a symbolic link, also in place of an empty folder."""
    if os.path.islink(path):
        return
    if os.path.isdir(path) and not os.listdir(path):
        os.rmdir(path)
    if not os.path.lexists(path):
        os.symlink(target, path)


def _make_target(path: str, *, is_folder: bool, owner: tuple[int, int] | None = None) -> None:
    """Make an empty file or folder to mount something on, unless there is one."""
    if os.path.exists(path):
        return
    above = os.path.dirname(path)
    if above != path:
        _make_target(above, is_folder=True, owner=owner)
    if is_folder:
        os.mkdir(path, 0o755)
    else:
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o644))
    if owner is not None:
        os.chown(path, *owner)


def _become(proc: int, user: int, group: int, *, is_divided: bool) -> None:
    """Become the owner of the files. Inside, that is root, who has no rights over anything else."""
    if os.geteuid() == 0:
        os.setgroups([])
        os.setresgid(group, group, group)
        os.setresuid(user, user, user)
        linux.set_dumpable()
    if is_divided:
        linux.unshare(linux.NEW_USER)
        _write_ids(proc, (0, user), (0, group))
        _write(proc, "sys/user/max_user_namespaces", "0")  # in a new one, it would be root again
