"""A program that runs a command whose connections to the user's own servers on this machine are refused.

The command keeps the machine's network, and reaches its own servers and Shoal's. The guard traces it, and a
seccomp filter hands over each call that names an address. This separates programs that mean well. It is no
jail.

Three processes take part. The first stands for the command: it leads its process group, and ends with its
exit code. The second is the guard. It has a group of its own, because it must serve the daemons that outlast
the command. It adopts them, so that their servers still count as the command's. The third is the command.
"""

import json
import os
import signal
import socket
import struct
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple, NoReturn

from . import local_servers, socket_calls, syscalls, tracing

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
_IP_ADDRESS = {socket.AF_INET: slice(4, 8), socket.AF_INET6: slice(8, 24)}
"""Where sockaddr_in and sockaddr_in6 have it."""
_UNGUARDED = "its connections cannot be guarded: "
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
    top = os.path.normpath(f"{__file__}/../../../..")  # the folder that holds the package shoal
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
    traced_reader, traced_writer = os.pipe()
    if (child := os.fork()) == 0:
        os.close(traced_writer)
        _become_command(command, group, traced_reader)
    try:
        tracing.attach(child)
    except OSError as error:
        _explain(command, f"{_UNGUARDED}{error}")
        os._exit(0)
    os.write(traced_writer, b"1")
    os.chdir("/")
    for stream in range(3):  # whoever reads the command's output waits for its end
        os.dup2(os.open(os.devnull, os.O_RDWR), stream)
    for process, status in tracing.follow(_Guard(rules).decide):
        if process == child:
            _report_exit(status, code_writer)
            child = 0
    os._exit(0)


def _become_command(command: Sequence[str], group: int, traced_reader: int) -> NoReturn:
    code, problem = CANNOT_GUARD, _UNGUARDED
    try:
        os.setpgid(0, group)
        if not os.read(traced_reader, 1):
            os._exit(code)
        _intercept_connections()
        code, problem = NOT_FOUND, ""
        for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them
            signal.signal(number, signal.SIG_DFL)
        with open("/proc/self/environ", "rb") as file:  # Python may have added a locale to os.environ
            variables = dict(entry.split(b"=", 1) for entry in file.read().split(b"\0") if b"=" in entry[1:])
        os.execvpe(command[0], list(command), variables)  # noqa: S606 - the user's own command
    except OSError as error:
        _explain(command, f"{problem}{error}")
    finally:
        os._exit(code)


def _explain(command: Sequence[str], problem: str) -> None:
    os.write(2, os.fsencode(f"{command[0]} cannot be started: {problem}\n"))


def _intercept_connections() -> None:
    program = socket_calls.build_filter()
    try:
        syscalls.set_seccomp_filter(program)
    except PermissionError:  # only root can have a filter and still run programs such as sudo
        syscalls.set_no_new_privs()
        syscalls.set_seccomp_filter(program)


class _Guard:
    def __init__(self, rules: Rules) -> None:
        self._rules = rules
        self._allowed_sockets: set[int] = set()
        self._refused_socket = 0
        """The latest one, so that a stream of datagrams costs only one search through all processes."""
        self._logged: set[str] = set()

    def decide(self, call: tracing.HeldCall) -> int | None:
        """Return the result of a call that must not happen, and None for any other."""
        # The call is invalid, or its process has ended, or hides its memory as gpg does.
        with suppress(OSError, OverflowError, ValueError, struct.error):
            for address in socket_calls.addresses_of(call):
                descriptor = f"/proc/{call.thread}/fd/{call.arguments[0] & 0xFFFF_FFFF}"
                protocol = os.getxattr(descriptor, "system.sockprotoname")
                if (refusal := self._refusal_of(call.thread, protocol, address)) and self._log(refusal):
                    return socket_calls.result_without_server(call, is_udp=b"UDP" in protocol)
        return None

    def _refusal_of(self, thread: int, protocol: bytes, address: bytes) -> str:
        """Return the line for the log if a sockaddr must not be reached, and otherwise ""."""
        family, is_udp = int.from_bytes(address[:2], sys.byteorder), b"UDP" in protocol
        if family == socket.AF_UNIX:
            return self._refusal_of_path(thread, os.fsdecode(address[2:].partition(b"\0")[0]))
        if family not in _IP_ADDRESS or not (is_udp or b"TCP" in protocol):
            return ""
        if (port := int.from_bytes(address[2:4], "big")) in self._rules.gated_ports:
            self._wait_at_gate()
        if os.readlink(f"/proc/{thread}/ns/net") != self._rules.network:
            return ""
        reached = local_servers.as_reached(address[_IP_ADDRESS[socket.AddressFamily(family)]])
        return self._refusal_of_port(reached, port, is_udp=is_udp)

    def _wait_at_gate(self) -> None:
        with suppress(OSError), socket.socket(socket.AF_UNIX) as gate:
            gate.connect(self._rules.gate)
            gate.recv(1)

    def _refusal_of_port(self, address: bytes, port: int, *, is_udp: bool) -> str:
        server_at = local_servers.receiver_at if is_udp else local_servers.listener_at
        refusal = f"{PORT} {local_servers.as_text(address, port)}"
        if port in self._rules.ports:
            return ""
        if not (inode := server_at(address, port)):
            return refusal if local_servers.is_in_container_network(address) else ""
        if inode not in self._allowed_sockets and not (is_udp and inode == self._refused_socket):
            self._allowed_sockets = local_servers.sockets_below(self._is_allowed_process)
        # A fault can close a port of the project during that search.
        if inode in self._allowed_sockets or not server_at(address, port):
            return ""
        self._refused_socket = inode
        return refusal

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


def _report_exit(status: int, code_writer: int) -> None:
    code = os.waitstatus_to_exitcode(status)
    with suppress(BrokenPipeError):  # the command has been killed with its group
        os.write(code_writer, bytes([code if code >= 0 else 128 - code]))
