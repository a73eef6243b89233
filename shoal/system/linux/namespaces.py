"""Creates namespaces, and diagnoses why a machine forbids them. Sources: namespaces(7), user_namespaces(7).

A process first enters a new user namespace, which lets it create mount, network and other namespaces. It can
map a single UID by itself. Larger ID maps are written by a child that stays outside the namespace.

An OSError from this module carries the name of the failed step in ``filename``. For machines where only crun
may create a user namespace, see crun.py.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress

from . import syscalls
from .root_advice import as_root, change_kernel

IdMaps = Mapping[str, Sequence[Sequence[int]]]
"""The lines of uid_map and gid_map, by "uid" and "gid": first id inside, first id outside, count."""

USER_STEP, IDS_STEP, OTHERS_STEP = "user namespace", "ids", "namespaces"
FORBIDDEN = (errno.EPERM, errno.EACCES, errno.ENOSPC, errno.EINVAL)
"""The errors of a machine that forbids namespaces."""

_MAPPED = "mapped"
_SWITCHES = (
    ("user/max_user_namespaces", "0", "user.max_user_namespaces=15000"),
    ("kernel/unprivileged_userns_clone", "0", "kernel.unprivileged_userns_clone=1"),
)
"""The sysctls that forbid user namespaces for all programs: (name, forbidding value, fix)."""
_APPARMOR = "kernel/apparmor_restrict_unprivileged_userns"
_CONTAINER = (
    "If it is a container, start it with --security-opt seccomp=unconfined --security-opt "
    "apparmor=unconfined --security-opt systempaths=unconfined"
)


@contextmanager
def label_os_errors_with_step(name: str) -> Iterator[None]:
    """Label any OSError raised in the ``with`` block with ``name``, the name of the step that failed.

    The label is stored in the error's ``filename`` attribute.
    """
    try:
        yield
    except OSError as error:
        raise OSError(error.errno, error.strerror, name) from None


def unshare(kinds: int) -> None:
    """Move this process into new namespaces other than a user namespace. Raises OSError."""
    with label_os_errors_with_step(OTHERS_STEP):
        syscalls.unshare(kinds)


def own_id_maps(inside: tuple[int, int] | None = None) -> IdMaps:
    """Return user namespace ID maps that contain only this process's UID and GID.

    ``inside`` is the (UID, GID) to have in the namespace. By default, both stay the same.
    """
    user, group = os.geteuid(), os.getegid()
    user_inside, group_inside = inside or (user, group)
    return {"uid": [(user_inside, user, 1)], "gid": [(group_inside, group, 1)]}


def identity_id_maps() -> IdMaps:
    """Return UID and GID maps that map every ID of the current user namespace to itself.

    Only root may give such maps to a new user namespace.
    """
    maps = {}
    for kind in ("uid", "gid"):
        with open(f"/proc/self/{kind}_map") as file:
            maps[kind] = [(int(first), int(first), int(count)) for first, _, count in map(str.split, file)]
    return maps


def enter_new_user_namespace(maps: IdMaps, proc: int | None = None) -> None:
    """Move this process, which must have one thread, into a new user namespace. Raises OSError.

    ``proc`` is a file descriptor of /proc, for a process that has changed its root directory.
    """
    if all(len(lines) == 1 and lines[0][2] == 1 for lines in maps.values()):
        with label_os_errors_with_step(USER_STEP):
            syscalls.unshare(syscalls.CLONE_NEWUSER)
            _write_id_maps("/proc/self" if proc is None else "self", maps, proc)
        return
    # Only a process outside the namespace may map more than one ID.
    ready, go = os.pipe()
    answer, done = os.pipe()
    target = os.getpid()
    child = os.fork()
    if child == 0:
        try:
            os.close(go)
            if os.read(ready, 1):
                try:
                    _write_id_maps_of_other_process(target, maps)
                except _IdMappingFailed as error:
                    os.write(done, str(error).encode())
                else:
                    os.write(done, _MAPPED.encode())
        finally:
            os._exit(0)
    os.close(ready)
    os.close(done)
    try:
        with label_os_errors_with_step(USER_STEP):
            syscalls.unshare(syscalls.CLONE_NEWUSER)
        os.write(go, b"1")
        reply = os.read(answer, 4096).decode()
    finally:
        os.close(go)
        os.close(answer)
        os.waitpid(child, 0)
    if reply != _MAPPED:
        raise OSError(errno.EPERM, reply, IDS_STEP)


def join_user_namespace(namespace: int) -> None:
    """Move this process into the user namespace that the file descriptor ``namespace`` refers to.

    The namespace must belong to the current user. Raises OSError.
    """
    with label_os_errors_with_step(USER_STEP):
        syscalls.setns(namespace, syscalls.CLONE_NEWUSER)


def become_root() -> None:
    """Become root of the current user namespace, dropping supplementary groups if allowed. Raises OSError."""
    with label_os_errors_with_step(OTHERS_STEP):
        os.setresgid(0, 0, 0)
        if read_proc_file("/proc/self/setgroups") == "allow":
            os.setgroups([])
        os.setresuid(0, 0, 0)


def _write_id_maps(process: str, maps: IdMaps, proc: int | None = None) -> None:
    """Write the UID and GID maps of a process that has just entered a new user namespace.

    ``process`` is the path of that process's directory in /proc.
    """
    if sum(count for _, _, count in maps["gid"]) == 1:
        write_proc_file(f"{process}/setgroups", "deny", proc)
    for kind, lines in maps.items():
        write_proc_file(f"{process}/{kind}_map", "".join(f"{a} {b} {count}\n" for a, b, count in lines), proc)


class _IdMappingFailed(Exception):
    """The ID maps of a new user namespace could not be written."""


def _write_id_maps_of_other_process(process: int, maps: IdMaps) -> None:
    """Write the ID maps of another process's new user namespace. Raises _IdMappingFailed."""
    try:
        if os.geteuid() == 0:
            _write_id_maps(f"/proc/{process}", maps)
            return
        import subprocess  # imported late: the shim must first patch the modules that it imports

        for kind, lines in maps.items():
            command = [f"new{kind}map", str(process), *(str(number) for line in lines for number in line)]
            done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
            if done.returncode:
                raise _IdMappingFailed(done.stderr.strip() or f"{command[0]} failed")
    except OSError as error:
        raise _IdMappingFailed(f"{error.strerror}: {error.filename or 'id maps'}") from None


def write_proc_file(path: str, text: str, folder: int | None = None) -> None:
    """Write a /proc file with a single write(2). ``folder`` is the dir_fd for a relative path."""
    file = os.open(path, os.O_WRONLY | os.O_CLOEXEC, dir_fd=folder)
    try:
        os.write(file, text.encode())
    finally:
        os.close(file)


def read_proc_file(path: str) -> str:
    """Return the stripped text of a /proc file, or "" if it is missing or unreadable."""
    with suppress(OSError), open(path) as file:
        return file.read().strip()
    return ""


def try_in_forked_child(action: Callable[[], None], fork: Callable[[], int] = os.fork) -> int:
    """Run ``action`` in a forked child. Return 0 on success, or the errno of the OSError that it raised.

    Use this to test steps that a process cannot undo, such as entering a user namespace.
    """
    child = fork()
    if child:
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    number = errno.EPERM
    try:
        action()
        number = 0
    except OSError as error:
        number = error.errno or number
    finally:
        os._exit(number)


def why_user_namespaces_are_forbidden(error: str, crun_error: str, settings: str = "/proc/sys") -> str:
    """Return a message that explains why this machine forbids user namespaces, and how to allow them.

    Shoal has tried to create a namespace twice: directly, which failed with ``error``, and through crun,
    which failed with ``crun_error``.
    """
    for name, forbidding, fix in _SWITCHES:
        if read_proc_file(f"{settings}/{name}") == forbidding:
            return f"this system forbids user namespaces: {change_kernel(f'sysctl {fix}')}"
    if read_proc_file(f"{settings}/{_APPARMOR}") == "1":
        lift = change_kernel(f"sysctl {_APPARMOR.replace('/', '.')}=0")
        remedy = as_root(
            f"apt install --reinstall crun uidmap. Or lift the rule for all programs: {lift}",
            in_image=f"to lift the rule for all programs {lift}",
        )
        return (
            f"AppArmor lets /usr/bin/crun make user namespaces for Shoal, and that failed ({crun_error}): "
            f"{remedy}"
        )
    return f"this system forbids user namespaces ({error}; through crun: {crun_error}). {_CONTAINER}"
