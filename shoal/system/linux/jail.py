"""Puts a program into a jail: it sees its container's files, no other process, and no network.

A parent process calls `unshare` and `prepare_mounts_shared_by_jails` once, to mount the machine's files that
all jails share. For each program it calls `fork`. The child, PID 1 of a new PID namespace, then calls `enter`
to get its own root directory, host name, unprivileged user and rlimits.

The child runs as the owner of its root directory, mapped to root in its own user namespace. Sources:
namespaces(7), user_namespaces(7), pivot_root(2); crun and runc do the same for containers.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from . import namespaces, seccomp, syscalls
from . import rlimits as limits
from .rlimits import Limits

_fork = os.fork
"""The real os.fork, saved before the shim replaces it for programs."""

FOLDERS = ("/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32")
"""Programs and libraries of the machine."""
SETTINGS = ("/etc/ssl", "/etc/pki", "/etc/ca-certificates", "/etc/ld.so.cache", "/etc/alternatives")
"""The paths in /etc that programs need in order to find CA certificates and shared libraries."""
DEVICES = ("null", "zero", "full", "random", "urandom")
DEVICE_LINKS = {"fd": "fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"}
NOBODY = 65534
PARTS = ("files", "processes", "network", "disk")
OWN_NAMESPACES = syscalls.CLONE_NEWNS | syscalls.CLONE_NEWNET | syscalls.CLONE_NEWIPC | syscalls.CLONE_NEWUTS
PROC_FLAGS = syscalls.MS_NOSUID | syscalls.MS_NODEV | syscalls.MS_NOEXEC


@dataclass(frozen=True)
class Mount:
    """A bind mount or tmpfs in a jail."""

    source: str
    """A file or directory of the machine; "" for an empty tmpfs."""
    target: str
    is_read_only: bool = False
    bytes_max: int = 64 << 20
    """The size limit of a tmpfs."""


@dataclass(frozen=True)
class Jail:
    """The configuration of one program's jail: root directory, host name, mounts and resource limits."""

    root: str
    """The container's root directory. The program runs as its owner."""
    hostname: str = "localhost"
    mounts: Sequence[Mount] = ()
    """Sorted so that shorter target paths come first."""
    limits: Limits = field(default_factory=Limits)
    has_locks: bool = True
    """If False, file locks have no effect, so jails cannot use them as a covert channel."""


@dataclass(frozen=True)
class JailTemplate:
    """The setup that all jails of one parent process share, such as the mounts of system folders."""

    directory: str
    """Where the machine's files are mounted, as "0", "1" ..."""
    paths: Sequence[str] = ()
    """The path inside a jail for each of those mounts."""
    links: Mapping[str, str] = field(default_factory=dict)
    """The targets of the system directories that are symlinks, such as /bin."""
    pid_namespace: int = -1
    """A file descriptor of the fork server's own PID namespace."""
    missing: Mapping[str, str] = field(default_factory=dict)
    """The features that this machine forbids, with reasons: all of PARTS, or "proc", or "users"."""


def parse_jail(values: Mapping[str, Any]) -> Jail:
    """Build a Jail from decoded JSON. Raises TypeError for unknown fields."""
    mounts = tuple(Mount(**mount) for mount in values.get("mounts", ()))
    return Jail(**{**values, "mounts": mounts, "limits": Limits(**values.get("limits", {}))})


# --- once, in the fork server -------------------------------------------------------------------------------


def interpreter_paths() -> list[str]:
    """Return the directories and files from which this Python imports."""
    # If the prefix is a symlink, as pyenv's can be, the libraries still look for their data at its target.
    prefixes = dict.fromkeys([sys.base_prefix, os.path.realpath(sys.base_prefix), sys.prefix])
    return [*prefixes, *(path for path in sys.path if os.path.isabs(path))]


def unshare() -> None:
    """Move this single-threaded process into new mount, network, IPC and UTS namespaces, to build jails.

    It first enters a new user namespace, unless it is root with CAP_SYS_ADMIN. Raises OSError, after which
    the process must exit.
    """
    if os.geteuid() == 0:
        if namespaces.try_in_forked_child(_become_nobody, _fork):
            raise OSError(errno.EPERM, "root cannot become another user here", namespaces.IDS_STEP)
        with suppress(PermissionError):
            namespaces.unshare(OWN_NAMESPACES)
            return
    namespaces.enter_new_user_namespace(
        namespaces.own_id_maps() if os.geteuid() else namespaces.identity_id_maps()
    )
    syscalls.set_dumpable()
    namespaces.unshare(OWN_NAMESPACES)


def prepare_mounts_shared_by_jails(directory: str, paths: Iterable[str]) -> JailTemplate:
    """Set up the mounts that all jails share, in the empty ``directory``. Raises OSError.

    Call `unshare` first, so that the mounts stay private. Jailed programs can read the system folders and
    ``paths``.

    This function forks, and returns only in the child, which is PID 1 of a new PID namespace: its exit kills
    all jailed programs. The parent waits for the child, and exits with the same code.
    """
    _become_pid_1()
    syscalls.join_session_keyring()
    syscalls.mount("", "/", flags=syscalls.MS_REC | syscalls.MS_PRIVATE)
    syscalls.mount("tmpfs", directory, "tmpfs", syscalls.MS_NOSUID, "size=16m,mode=0755")
    links = {path: os.readlink(path) for path in FOLDERS if os.path.islink(path)}
    visible = _outermost_paths(path for path in (*FOLDERS, *SETTINGS, *paths) if path not in links)
    for index, path in enumerate(visible):
        _bind_read_only(path, f"{directory}/{index}")
    _make_devices(f"{directory}/{len(visible)}")
    pid_namespace = os.open("/proc/self/ns/pid", os.O_RDONLY | os.O_CLOEXEC)
    template = JailTemplate(directory, (*visible, "/dev"), links, pid_namespace)
    return JailTemplate(directory, template.paths, links, pid_namespace, _probe_forbidden_features(template))


def _become_pid_1() -> None:
    """Fork, and continue in the child as PID 1 of a new PID namespace.

    The parent never returns: it waits for the child and then exits. The new namespace is needed because
    starting a jail ends with a setns(2) back to the caller's PID namespace, which the user must own.
    """
    namespaces.unshare(syscalls.CLONE_NEWPID)
    child = _fork()
    if child == 0:
        return
    _close_fds_except(())
    while True:
        try:
            status = os.waitpid(child, 0)[1]
            os._exit(status >> 8 or (status and 128 + status))
        except KeyboardInterrupt:
            continue  # the child handles Ctrl-C


def _become_nobody() -> None:
    os.setresuid(NOBODY, NOBODY, NOBODY)


def _outermost_paths(paths: Iterable[str]) -> list[str]:
    """Return the paths that exist and are not inside another of the paths."""
    outermost: list[str] = []
    for path in sorted({os.path.normpath(path) for path in paths}):
        if os.path.exists(path) and not any(path.startswith(f"{other}/") for other in outermost):
            outermost.append(path)
    return outermost


def _bind_read_only(path: str, target: str) -> None:
    """Bind-mount a file or directory of the machine read-only at ``target``."""
    _make_mount_point(target, is_folder=os.path.isdir(path))
    if path in SETTINGS and os.path.isfile(path):
        # Installing a package replaces ld.so.cache, and an unlinked file cannot be bind-mounted again.
        with open(path, "rb") as original, open(target, "wb") as copy:
            copy.write(original.read())
        path = target
    syscalls.mount(path, target, flags=syscalls.MS_BIND | syscalls.MS_REC)
    _make_read_only(target)


def _make_devices(folder: str) -> None:
    """Create a minimal, read-only /dev directory for jails at the path ``folder``."""
    os.mkdir(folder)
    for name in DEVICES:
        _make_mount_point(f"{folder}/{name}", is_folder=False)
        syscalls.mount(f"/dev/{name}", f"{folder}/{name}", flags=syscalls.MS_BIND)
    for name, target in DEVICE_LINKS.items():
        os.symlink(f"/proc/self/{target}", f"{folder}/{name}")
    syscalls.mount(folder, folder, flags=syscalls.MS_BIND | syscalls.MS_REC)
    _make_read_only(folder)


def _probe_forbidden_features(template: JailTemplate) -> dict[str, str]:
    """Test whether this machine lets a jail mount /proc and create a nested user namespace.

    Return a dict with an error message for each failed test. The keys are "proc" and "users", respectively.
    """

    def mount_proc() -> None:
        syscalls.unshare(syscalls.CLONE_NEWNS)
        syscalls.mount("proc", "/proc", "proc", PROC_FLAGS)

    def nest_user_namespace() -> None:
        proc = os.open("/proc", syscalls.O_PATH | os.O_CLOEXEC)
        if os.geteuid() == 0:
            _change_user(NOBODY, NOBODY)
        namespaces.enter_new_user_namespace(namespaces.own_id_maps((0, 0)), proc)

    tried = {
        name: namespaces.try_in_forked_child(action, lambda: fork(template))
        for name, action in (("proc", mount_proc), ("users", nest_user_namespace))
    }
    return {name: os.strerror(code) for name, code in tried.items() if code}


def mount_limited_tmpfs(folder: str, bytes_max: int, files_max: int, owner: int) -> None:
    """Mount a size-limited tmpfs on the empty directory ``folder``, for the lifetime of this process.

    Other processes of the same user can access the tmpfs through /proc/PID/root/FOLDER.
    """
    options = f"size={bytes_max},nr_inodes={files_max},mode=0755,uid={owner},gid={os.getegid()}"
    syscalls.mount("tmpfs", folder, "tmpfs", syscalls.MS_NOSUID | syscalls.MS_NODEV, options)


# --- for each program ---------------------------------------------------------------------------------------


def fork(template: JailTemplate) -> int:
    """Fork like os.fork, but make the child PID 1 of a new PID namespace.

    If ``template`` was made without namespaces, this is a plain fork.
    """
    if template.pid_namespace < 0:
        return _fork()
    syscalls.unshare(syscalls.CLONE_NEWPID)
    child = -1
    try:
        child = _fork()
    finally:
        if child:
            syscalls.setns(template.pid_namespace, syscalls.CLONE_NEWPID)
    return child


def enter(template: JailTemplate, jail: Jail, keep: Iterable[int] = ()) -> None:
    """Put this process into a jail, irreversibly. Raises OSError, ValueError.

    The process must come from this module's `fork`. It changes to the jail's root directory, and closes all
    file descriptors but 0, 1, 2 and ``keep``, since any other might allow an escape. On a machine that
    forbids namespaces, the process gets the rlimits but is not isolated.
    """
    _close_fds_except(keep)
    os.setsid()  # a signal to its process group would reach the programs in other jails
    if "files" in template.missing:
        os.chdir(jail.root)
    else:
        owner = os.stat(jail.root)
        if owner.st_uid == 0:
            raise ValueError(
                f"{jail.root} belongs to root: give it to another user, as whom the program runs"
            )
        syscalls.unshare(OWN_NAMESPACES)
        syscalls.sethostname(jail.hostname)
        proc = os.open("/proc", syscalls.O_PATH | os.O_CLOEXEC)
        namespaces.write_proc_file("self/oom_score_adj", "1000", proc)  # the OOM killer picks programs first
        _pivot_root(template, jail, (owner.st_uid, owner.st_gid))
        _drop_privileges(proc, owner.st_uid, owner.st_gid, has_user_namespace="users" not in template.missing)
        os.close(proc)
    # Without a jail, the kernel would count all processes of the user against the limit.
    limits.apply(jail.limits, counts_processes="files" not in template.missing)
    syscalls.drop_capabilities()
    syscalls.set_no_new_privs()
    if not jail.has_locks:
        seccomp.disable_file_locks_and_watches()


def _close_fds_except(keep: Iterable[int]) -> None:
    first = 3
    for fd in sorted({*keep} - {0, 1, 2}):
        os.closerange(first, fd)
        first = fd + 1
    os.closerange(first, os.sysconf("SC_OPEN_MAX"))


def _pivot_root(template: JailTemplate, jail: Jail, owner: tuple[int, int]) -> None:
    """Make the container's directory the root, and mount everything else below it.

    The directory may hold symlinks planted by an earlier program. So this process clones the mounts it needs
    and detaches the machine's root before it follows any link. /proc is mounted last, because through it a
    link could reach this process's file descriptors.
    """
    trees = [
        (syscalls.open_tree(f"{template.directory}/{index}"), path)
        for index, path in enumerate(template.paths)
    ]
    mounts = [
        (syscalls.open_tree(os.path.realpath(mount.source)) if mount.source else -1, mount)
        for mount in jail.mounts
    ]
    if "proc" not in template.missing:
        syscalls.mount("proc", "/proc", "proc", PROC_FLAGS)
        mounts.append((syscalls.open_tree("/proc"), Mount("/proc", "/proc")))
    for fd, mount in mounts:
        if mount.source and mount.is_read_only:
            syscalls.make_read_only(fd)
    machine = os.open("/", syscalls.O_PATH | os.O_DIRECTORY)
    syscalls.mount(jail.root, jail.root, flags=syscalls.MS_BIND | syscalls.MS_REC)
    os.chdir(jail.root)
    syscalls.pivot_root_here()
    os.fchdir(machine)
    os.close(machine)
    syscalls.unmount(".")
    os.chdir("/")
    for path, target in template.links.items():
        _make_link(path, target)
    for fd, path in trees:
        _attach_detached_mount(fd, path, owner)
    for fd, mount in mounts:
        if mount.source:
            _attach_detached_mount(fd, mount.target, owner)
        else:
            _make_mount_point(mount.target, is_folder=True, owner=owner)
            options = f"size={mount.bytes_max},mode=1777"
            syscalls.mount("tmpfs", mount.target, "tmpfs", syscalls.MS_NOSUID | syscalls.MS_NODEV, options)
            if mount.is_read_only:
                _make_read_only(mount.target)


def _attach_detached_mount(tree: int, path: str, owner: tuple[int, int]) -> None:
    """Attach a detached mount at ``path``, creating the mount point if needed.

    ``tree`` is the mount's file descriptor from open_tree(2), and is closed afterwards.
    """
    _make_mount_point(path, is_folder=stat.S_ISDIR(os.fstat(tree).st_mode), owner=owner)
    syscalls.move_mount(tree, path)
    os.close(tree)


def _make_link(path: str, target: str) -> None:
    """Create a symlink to ``target`` at ``path``, unless something other than an empty directory is there."""
    if os.path.islink(path):
        return
    if os.path.isdir(path) and not os.listdir(path):
        os.rmdir(path)
    if not os.path.lexists(path):
        os.symlink(target, path)


def _make_mount_point(path: str, *, is_folder: bool, owner: tuple[int, int] | None = None) -> None:
    """Create an empty file or directory as a mount point, unless the path exists."""
    if os.path.exists(path):
        return
    above = os.path.dirname(path)
    if above != path:
        _make_mount_point(above, is_folder=True, owner=owner)
    if is_folder:
        os.mkdir(path, 0o755)
    else:
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o644))
    if owner is not None:
        os.chown(path, *owner)


def _drop_privileges(proc: int, user: int, group: int, *, has_user_namespace: bool) -> None:
    """Switch this process to the unprivileged user who owns the container's files.

    With ``has_user_namespace``, that user appears as root inside the jail. Creating further user namespaces
    is then forbidden, because the program would regain capabilities in them.
    """
    if os.geteuid() == 0:
        _change_user(user, group)
    syscalls.set_no_new_privs()
    if has_user_namespace:
        namespaces.enter_new_user_namespace(namespaces.own_id_maps((0, 0)), proc)
        with suppress(OSError):  # Docker mounts /proc/sys read-only
            namespaces.write_proc_file("sys/user/max_user_namespaces", "0", proc)
            return
    seccomp.forbid_user_namespaces()


def _change_user(user: int, group: int) -> None:
    os.setgroups([])
    os.setresgid(group, group, group)
    os.setresuid(user, user, user)
    syscalls.set_dumpable()


def _make_read_only(target: str) -> None:
    mounted = os.open(target, syscalls.O_PATH | os.O_CLOEXEC)
    try:
        syscalls.make_read_only(mounted)
    finally:
        os.close(mounted)
