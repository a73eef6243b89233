"""Runs a command on an imitation of another machine. It changes nothing outside its own namespaces.

    python tests/tools/machines.py [--user NAME] MACHINE COMMAND ...

ubuntu-24.04    an ordinary user. A program that /usr/bin/crun has not started can do nothing in a new user
                namespace, as under AppArmor. Root can name a real user, who keeps her subordinate ids.
container       root with Docker's default capabilities and its masked /proc, as on Gradescope. Needs root.
no-namespaces   an ordinary user who may make no user namespace.

It imports only the standard library, and nothing of what it tests.
"""

import argparse
import contextlib
import ctypes
import errno
import fcntl
import os
import pwd
import resource
import select
import socket
import struct
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

CLONE_NEWNS, CLONE_NEWUSER = 0x2_0000, 0x1000_0000
NOBODY = 54_321
"""An ordinary user without an account."""
DOCKER_CAPABILITIES = (
    "chown dac_override fowner fsetid kill setgid setuid setpcap net_bind_service net_raw sys_chroot mknod "
    "audit_write setfcap"
)
NUMBERS = {"x86_64": (317, 272, 56), "aarch64": (277, 97, 220)}
"""Of the system calls seccomp, unshare and clone."""
RLIMIT_LOCKS = 10
"""Linux ignores this limit, and children inherit it. So it can stand for the label of AppArmor."""
PERMITTED, RESTRICTED = 1001, 1002
NOTIF_RECV, NOTIF_SEND = 0xC050_2100, 0xC018_2101
"""Requests of seccomp_unotify(2)."""

libc = ctypes.CDLL(None, use_errno=True)


def on(machine: str, *command: str | Path) -> list[str]:
    """Return the command line that runs a command on an imitated machine."""
    return [sys.executable, "-I", __file__, machine, *map(str, command)]


def _unshare(flags: int) -> None:
    if libc.unshare(flags) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), "unshare")


def _enter_new_user(inside: int) -> None:
    user, group = os.geteuid(), os.getegid()
    _unshare(CLONE_NEWUSER)
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"{inside} {user} 1")
    Path("/proc/self/gid_map").write_text(f"{inside} {group} 1")


def _mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)


def _own_mounts() -> None:
    _unshare(CLONE_NEWNS)
    _mount("--make-rprivate", "/")
    if not os.path.exists("/sys/fs/cgroup/cgroup.controllers"):  # crun stops at those of older systems
        _mount("-t", "tmpfs", "none", "/sys/fs/cgroup")


def no_namespaces(command: Sequence[str]) -> None:
    """Become the command."""
    _enter_new_user(NOBODY)
    Path("/proc/sys/user/max_user_namespaces").write_text("0")
    os.execvp(command[0], command)


def container(command: Sequence[str]) -> None:
    """Become the command."""
    _own_mounts()
    _mount("--bind", "-o", "ro", "/proc/sys", "/proc/sys")
    _mount("--bind", "/dev/null", "/proc/timer_list")
    kept = ",".join(["-all", *(f"+{name}" for name in DOCKER_CAPABILITIES.split())])
    os.execvp("setpriv", ["setpriv", "--bounding-set", kept, "--inh-caps", "-all", *command])


def ubuntu(command: Sequence[str], user: str) -> int:
    """Run the command, and decide about its calls to unshare and clone. Return its exit code."""
    ours, theirs = socket.socketpair()
    child = os.fork()
    if child == 0:
        if not user:
            _enter_new_user(0)
        _own_mounts()
        if user:
            account = pwd.getpwnam(user)
            ids = ("--reuid", user, "--regid", str(account.pw_gid), "--init-groups", "--reset-env")
            command = ["setpriv", *ids, *command]
        else:
            _enter_new_user(NOBODY)
        socket.send_fds(theirs, [b"."], [_listen()])
        os.execvp(command[0], command)
    theirs.close()
    if user:  # prlimit(2) on another user's process needs CAP_SYS_RESOURCE, which containers lack
        account = pwd.getpwnam(user)
        os.setgid(account.pw_gid)
        os.setuid(account.pw_uid)
    (listener,) = socket.recv_fds(ours, 1, 1)[1]
    ended = libc.syscall(434, child, 0)  # pidfd_open
    while ended not in select.select([listener, ended], [], [])[0]:
        if select.select([listener], [], [], 0)[0]:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError, InterruptedError):  # it has gone
                _answer(listener)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def _listen() -> int:
    """Let each unshare, and each clone into a new user namespace, wait for an answer. Return the listener."""
    seccomp, unshare, clone = NUMBERS[os.uname().machine]
    rules = [
        (0x20, 0, 0, 0),  # the number of the call
        (0x15, 3, 0, unshare),
        (0x15, 0, 3, clone),
        (0x20, 0, 0, 16),  # its flags
        (0x45, 0, 1, CLONE_NEWUSER),
        (6, 0, 0, 0x7FC0_0000),  # ask
        (6, 0, 0, 0x7FFF_0000),  # allow
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    listener = libc.syscall(seccomp, 1, 8, struct.pack("HP", len(rules), ctypes.addressof(code)))
    if listener < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), "seccomp")
    return listener


def _answer(listener: int) -> None:
    request = bytearray(80)
    fcntl.ioctl(listener, NOTIF_RECV, request)
    number, process, _, _, _, _, flags = struct.unpack_from("QIIiIQQ", request)
    limits = Path(f"/proc/{process}/limits").read_text()
    label = limits.partition("Max file locks")[2].split()[0]
    is_allowed = label != str(RESTRICTED)
    if is_allowed and label != str(PERMITTED) and flags & CLONE_NEWUSER:
        is_crun = Path(f"/proc/{process}/cmdline").read_bytes().startswith(b"/usr/bin/crun\0")
        resource.prlimit(process, RLIMIT_LOCKS, (PERMITTED if is_crun else RESTRICTED,) * 2)
        is_allowed = is_crun or flags == CLONE_NEWUSER  # any other namespace needs a capability
    error, go_on = (0, 1) if is_allowed else (-errno.EPERM, 0)
    fcntl.ioctl(listener, NOTIF_SEND, bytearray(struct.pack("QqiI", number, 0, error, go_on)))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--user", default="")
    parser.add_argument("machine", choices=("ubuntu-24.04", "container", "no-namespaces"))
    parser.add_argument("command", nargs=argparse.REMAINDER)
    given = parser.parse_args()
    if given.machine == "ubuntu-24.04":
        sys.exit(ubuntu(given.command, given.user))
    (container if given.machine == "container" else no_namespaces)(given.command)
