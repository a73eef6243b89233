"""Starts the fork server, the process that forks users' programs, with jails if this machine permits them.

Three ways are tried in turn. First, the server creates its namespaces directly, which works on most systems.
Second, crun starts the server, as Ubuntu 24.04 requires (shoal/system/linux/crun.py). Third, the server runs
without jails, and callers decide whether that is acceptable.

Each attempt uses a new process, because an AppArmor restriction cannot be undone.
"""

import os
import socket
import struct
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Literal

import msgspec

from shoal.node.errors import Failed, TimedOut
from shoal.system.decoding import prepared
from shoal.system.linux import crun, namespaces
from shoal.system.machine import timeouts

START = Path(__file__).parents[1] / "shim" / "start.py"
HANDSHAKE_BYTES_MAX = 65_536
_CREDENTIALS = struct.Struct("iII")
"""struct ucred of unix(7): pid, uid, gid."""


@dataclass(frozen=True, slots=True)
class RunningForkServer:
    """A handle for the fork server, the Python process that starts users' programs by forking itself.

    The server exits when the socket ``link`` is closed.
    """

    link: socket.socket
    process: subprocess.Popen[bytes]
    """The direct child, which exits when the fork server does."""
    pid: int
    """The PID of the fork server itself."""
    missing: Mapping[str, str]
    hidden: Sequence[str]


class _JailSupportMessage(msgspec.Struct, frozen=True):
    """The message in which a newly started fork server reports whether it can create jails."""

    refusal: str = ""
    """Why it cannot create jails. If set, the fork server has exited."""
    missing: dict[str, str] = {}
    hidden: list[str] = []


class _JailsUnavailable(Exception):
    """A newly started fork server could not create jails. The message gives the reason."""


def start(python: str, folder: Path, preloaded: Sequence[str], *, debugs: bool) -> RunningForkServer:
    """Start a fork server in an empty directory. Raises Failed or TimedOut if Python does not start."""
    python = os.path.abspath(python) if "/" in python else python  # crun starts it in another directory
    for name in ("template", "disk"):
        (folder / name).mkdir()
    errors = []
    ways: tuple[Literal["itself", "crun"], ...] = ("itself", "crun")
    for way in ways:
        try:
            return _try_start_fork_server(way, python, folder, preloaded, debugs=debugs)
        except _JailsUnavailable as refusal:
            errors.append(str(refusal))
    plain = _try_start_fork_server("plain", python, folder, preloaded, debugs=debugs)
    return replace(
        plain, missing=dict.fromkeys(plain.missing, namespaces.why_user_namespaces_are_forbidden(*errors))
    )


def _try_start_fork_server(
    way: Literal["itself", "crun", "plain"],
    python: str,
    folder: Path,
    preloaded: Sequence[str],
    *,
    debugs: bool,
) -> RunningForkServer:
    """Start a fork server directly ("itself"), through crun ("crun"), or without jails ("plain").

    Raises _JailsUnavailable if that ``way`` gives no jails, and Failed if the interpreter does not start.
    """
    link, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    link.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)  # the kernel then adds the sender's PID
    # Keep the arguments' length constant: it affects the memory addresses of objects.
    arguments = [f"{theirs.fileno():07}", str(folder), "plain" if way == "plain" else "jails", *preloaded]
    command = [python, "-S", "-s", str(START), *arguments]
    environment = {"PATH": os.environ.get("PATH", ""), "PYTHONHASHSEED": "0", "PYTHONDONTWRITEBYTECODE": "1"}
    process, reason = None, "is it Python 3.9 or newer?"
    log = folder / "crun.log"
    try:
        with theirs, log.open("wb") as errors:
            if way == "crun":
                command = crun.command_as_user(folder / "bundle", command, environment, theirs.fileno())
            process = _spawn(command, environment, theirs.fileno(), errors if way == "crun" else None, debugs)
        timeouts.Deadline(what=python).wait_readable(link.fileno())
        link.settimeout(timeouts.HANG_S * timeouts.timeout_scale_factor())
        message, control, _, _ = link.recvmsg(HANDSHAKE_BYTES_MAX, socket.CMSG_SPACE(_CREDENTIALS.size))
        if message:
            handshake = msgspec.json.decode(message, type=prepared(_JailSupportMessage))
            if handshake.refusal:
                raise _JailsUnavailable(handshake.refusal)
            link.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 0)
            pid = _CREDENTIALS.unpack(control[0][2])[0]
            return RunningForkServer(link, process, pid, handshake.missing, handshake.hidden)
        if way == "crun":
            process.wait(timeouts.HANG_S * timeouts.timeout_scale_factor())
            reason = crun.error_message(log.read_bytes())
    except TimeoutError, subprocess.TimeoutExpired:
        # Trying the next way would cost a slow machine its jails.
        _kill_server(link, process)
        raise TimedOut(f"{python} has not started in time: {timeouts.REMEDY}") from None
    except OSError as error:
        reason = error.strerror or str(error)
    except BaseException:
        _kill_server(link, process)
        raise
    _kill_server(link, process)
    raise _JailsUnavailable(reason) if way == "crun" else Failed(f"{python} does not start: {reason}")


def _spawn(
    command: Sequence[str], environment: Mapping[str, str], link: int, errors: IO[bytes] | None, debugs: bool
) -> subprocess.Popen[bytes]:
    return subprocess.Popen(  # noqa: S603 - the interpreter is the user's choice, and the rest ours
        command,
        pass_fds=[link],
        env=environment,
        stdin=None if debugs else subprocess.DEVNULL,
        stderr=errors,
        # Keep Ctrl-C from it, since it exits when the link closes. But a debugger needs the terminal.
        process_group=None if debugs else 0,
    )


def _kill_server(link: socket.socket, process: subprocess.Popen[bytes] | None) -> None:
    link.close()
    if process is not None:
        process.kill()
        process.wait()
