"""A program that runs a command whose connections to the user's own servers on this machine are refused.

The command keeps the machine's network, and reaches its own servers and Shoal's. A seccomp filter hands each
connect(2) to the guard (seccomp_unotify(2)). This separates programs that mean well. It is no jail.

Three processes take part. The first stands for the command: it leads its process group, and ends with its
exit code. The second is the guard. It has a group of its own, because it must serve the daemons that outlast
the command. It adopts them, because Yama lets only an ancestor read their memory. The third is the command.
"""

import errno
import json
import os
import select
import signal
import socket
import struct
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple, NoReturn

from . import held_syncs, local_servers, seccomp, syscalls

ENGINE, PORT, SOCKET = "engine", "port", "socket"
"""The first words of the lines in the log of refusals. The second word is the address."""
CANNOT_GUARD, NOT_FOUND = 126, 127
REFUSALS_MAX = 20
"""Further addresses are refused without a line in the log."""
ENGINE_SOCKETS = ("docker.sock", "docker.raw.sock", "podman.sock", "containerd.sock", "buildkitd.sock")
SYSTEM_SOCKETS = (
    *(
        f"/run/{name}/"
        for name in ("systemd", "dbus", "nscd", "avahi-daemon", "udev", "uuidd", "user", "WSL")
    ),
    *("/dev/log", "/var/lib/sss/", "/tmp/.X11-unix/", "/nix/var/", "/mnt/wslg/"),  # noqa: S108 - where X11 has them
)
"""How the paths of the sockets begin through which programs resolve names, log, and open windows."""
_CONNECT = {0xC000_003E: (42,), 0x4000_0003: (362,), 0xC000_00B7: (203,), 0x4000_0028: (283,)}
"""The number of connect on x86-64, x86, AArch64 and ARM, by AUDIT_ARCH."""
_NOTIFICATION = struct.Struct("=QI20xQQQ24x")
"""linux/seccomp.h, seccomp_notif: id, thread, and the first three arguments."""
_ADDRESS_BYTES_MAX = 128
_IP_ADDRESS = {socket.AF_INET: slice(4, 8), socket.AF_INET6: slice(8, 24)}
"""Where sockaddr_in and sockaddr_in6 have it."""
_REAP_MS = 1000
_GROUP_SIGNALS = (
    signal.SIGHUP,
    signal.SIGINT,
    signal.SIGQUIT,
    signal.SIGTERM,
    signal.SIGUSR1,
    signal.SIGUSR2,
)
"""A script may send these to its whole group, as `kill 0` does, and survive them itself."""


class Rules(NamedTuple):
    """What the command may reach, beside other machines and its own servers."""

    log: str
    """The file that gets a line for each refused address. Once it is deleted, nothing is refused."""
    processes: list[int]
    """The servers of these processes and of their descendants."""
    ports: list[int]
    network: str
    """The link in /proc to the machine's network namespace. In any other, all ports are the command's own."""
    paths: list[str]
    """How the paths of further Unix sockets begin."""
    since: float
    """A Unix socket that is newer than this time belongs to the command or to its containers."""
    gate: str = ""
    """While a Unix socket listens here, a connection to one of ``gated_ports`` waits until it hangs up."""
    gated_ports: Sequence[int] = ()


def command_prefix(rules: Rules) -> tuple[str, ...]:
    """Return the words before a command that run it under a guard."""
    top = os.path.dirname(os.path.dirname(os.path.dirname(__file__)))
    # Without site packages, Python starts in half the time.
    code = f"import sys; sys.path.append({top!r}); from {__name__} import main; main()"
    return sys.executable, "-I", "-S", "-c", code, json.dumps(rules)


def main() -> NoReturn:
    """Run the command that follows the rules in the arguments, and exit with its code."""
    rules, command = Rules(*json.loads(sys.argv[1])), sys.argv[2:]
    group, (code_reader, code_writer) = os.getpgrp(), os.pipe()
    if os.fork():
        for number in _GROUP_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        os.close(code_writer)
        os._exit((os.read(code_reader, 1) or bytes([CANNOT_GUARD]))[0])
    os.close(code_reader)
    os.setpgid(0, 0)
    syscalls.adopt_orphans()
    ours, theirs = socket.socketpair()
    if (child := os.fork()) == 0:
        _become_command(command, group, theirs)
    theirs.close()
    os.chdir("/")
    for stream in range(3):  # whoever reads the command's output waits for its end
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)
    for listener in socket.recv_fds(ours, 1, 1)[1]:
        _Guard(rules, listener).serve(child, code_writer)
    os._exit(0)


def _become_command(command: Sequence[str], group: int, channel: socket.socket) -> NoReturn:
    code, problem = CANNOT_GUARD, "its connections cannot be guarded: "
    try:
        os.setpgid(0, group)
        socket.send_fds(channel, [b"1"], [_intercept_connections()])
        code, problem = NOT_FOUND, ""
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them
            signal.signal(number, signal.SIG_DFL)
        with open("/proc/self/environ", "rb") as file:  # Python may have added a locale to os.environ
            variables = dict(entry.split(b"=", 1) for entry in file.read().split(b"\0") if b"=" in entry[1:])
        os.execvpe(command[0], list(command), variables)  # noqa: S606 - the user's own command
    except OSError as error:
        os.write(2, os.fsencode(f"{command[0]} cannot be started: {problem}{error}\n"))
    finally:
        os._exit(code)


def _intercept_connections() -> int:
    program = seccomp.build_user_notification_filter(_CONNECT)
    with suppress(PermissionError):  # only root can have a filter and still run programs such as sudo
        return held_syncs.add_listener(program)
    syscalls.set_no_new_privs()
    return held_syncs.add_listener(program)


class _Guard:
    def __init__(self, rules: Rules, listener: int) -> None:
        self._rules, self._listener = rules, listener
        self._allowed_sockets: set[int] = set()
        self._logged: set[str] = set()

    def serve(self, command: int, code_writer: int) -> None:
        """Answer calls until no process is left, and write the exit code of the process ``command``."""
        events, ended = select.poll(), syscalls.pidfd_open(command)
        events.register(self._listener, select.POLLIN)
        events.register(ended, select.POLLIN)
        while True:
            happened = dict(events.poll(_REAP_MS)).get(self._listener, 0)
            if happened & select.POLLIN:
                self._answer_call()
            for process, status in _ended_children():
                if process == command:
                    events.unregister(ended)
                    command = 0
                    _report_exit(status, code_writer)
            if happened & select.POLLHUP and not command:
                return

    def _answer_call(self) -> None:
        if (notification := held_syncs.receive_notification(self._listener)) is None:
            return
        identity, *arguments = _NOTIFICATION.unpack(notification)
        refusal = ""
        # The call is invalid, or its process has ended, or hides its memory as gpg does.
        with suppress(OSError, OverflowError, ValueError):
            refusal = self._refusal_of(*arguments)
        is_refused = bool(refusal) and self._log(refusal)
        held_syncs.answer_notification(self._listener, identity, errno.ECONNREFUSED if is_refused else 0)

    def _refusal_of(self, thread: int, descriptor: int, pointer: int, length: int) -> str:
        """Return the line for the log if a call of connect(2) must fail, and otherwise ""."""
        with open(f"/proc/{thread}/mem", "rb", buffering=0) as memory:
            address = os.pread(memory.fileno(), min(length & 0xFFFF_FFFF, _ADDRESS_BYTES_MAX), pointer)
        family = int.from_bytes(address[:2], sys.byteorder)
        if family == socket.AF_UNIX:
            return self._refusal_of_path(thread, os.fsdecode(address[2:].partition(b"\0")[0]))
        protocol = os.getxattr(f"/proc/{thread}/fd/{descriptor & 0xFFFF_FFFF}", "system.sockprotoname")
        if family not in _IP_ADDRESS or b"TCP" not in protocol:
            return ""
        if (port := int.from_bytes(address[2:4], "big")) in self._rules.gated_ports:
            self._wait_at_gate()
        if os.readlink(f"/proc/{thread}/ns/net") != self._rules.network:
            return ""
        reached = local_servers.as_reached(address[_IP_ADDRESS[socket.AddressFamily(family)]])
        return self._refusal_of_port(reached, port)

    def _wait_at_gate(self) -> None:
        with suppress(OSError), socket.socket(socket.AF_UNIX) as gate:
            gate.connect(self._rules.gate)
            gate.recv(1)

    def _refusal_of_port(self, address: bytes, port: int) -> str:
        if port in self._rules.ports or not (inode := local_servers.listener_at(address, port)):
            return ""
        if inode not in self._allowed_sockets:
            self._allowed_sockets = local_servers.sockets_below(self._is_allowed_process)
        # A fault can close a port of the project during that search.
        if inode in self._allowed_sockets or not local_servers.listener_at(address, port):
            return ""
        return f"{PORT} {local_servers.as_text(address, port)}"

    def _is_allowed_process(self, process: int) -> bool:
        """Return whether a process is Shoal's or a guard. The guard of an earlier run may have a daemon."""
        if process in self._rules.processes:
            return True
        with open(f"/proc/{process}/cmdline", "rb") as file:
            return os.fsencode(sys.argv[1]) in file.read().split(b"\0")

    def _refusal_of_path(self, thread: int, name: str) -> str:
        if not name:  # an abstract socket
            return ""
        path = os.path.realpath(os.path.join(os.readlink(f"/proc/{thread}/cwd"), name))
        changed_at = os.stat(path).st_mtime
        if path.startswith(tuple(self._rules.paths)):
            return ""
        if any(os.path.basename(known) in ENGINE_SOCKETS for known in (name, path)):
            return f"{ENGINE} {name}"
        if path.startswith(SYSTEM_SOCKETS) or changed_at >= self._rules.since:
            return ""
        return f"{SOCKET} {path}"

    def _log(self, refusal: str) -> bool:
        """Log a refusal once. Return False if the log is gone, so that a daemon is the user's own again."""
        if not os.path.exists(self._rules.log):
            return False
        if refusal not in self._logged and len(self._logged) < REFUSALS_MAX:
            self._logged.add(refusal)
            with suppress(OSError), open(self._rules.log, "ab") as log:
                log.write(os.fsencode(f"{refusal}\n"))
        return True


def _ended_children() -> Iterator[tuple[int, int]]:
    with suppress(ChildProcessError):
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            yield ended


def _report_exit(status: int, code_writer: int) -> None:
    code = os.waitstatus_to_exitcode(status)
    with suppress(BrokenPipeError):  # the command has been killed with its group
        os.write(code_writer, bytes([code if code >= 0 else 128 - code]))
