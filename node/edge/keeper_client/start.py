"""Starts the keeper of a node in namespaces of its own.

Normally the keeper creates its namespaces itself. Where that is forbidden, as on Ubuntu 24.04, crun creates
them and starts the keeper inside.

A keeper is forked by the cluster's fork server if there is one, and is otherwise a new interpreter.

Missing system features are detected by trying. The first step that fails determines the error message.
"""

import asyncio
import contextlib
import json
import os
import shutil
import socket
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from shoal.system.advice.packages import install_command
from shoal.system.linux import crun, namespaces
from shoal.system.linux.root_advice import change_kernel
from shoal.system.machine import timeouts, xdg

from ...errors import TimedOut, Unavailable
from ...keeper import fork_server, messages, user_ids
from ...keeper.user_ids import ContainerIdMaps
from . import scopes
lazy from ..fast_path.client import FastPathConnection

GREETING_BYTES_MAX = 65_536
NOT_IN_TIME = f"the keeper has not started in time: {timeouts.REMEDY}"

_PROGRAM = """\
import sys
sys.path.append(sys.argv[1])
from shoal.node.keeper.main import main
main(*sys.argv[2:])
"""
PACKAGES = ("crun", "uidmap", "iproute2")
_STEPS_INSIDE = ("ip", "veth", "overlay")
"""Steps that run inside the namespaces. If one of them fails, creating the namespaces has worked."""


@dataclass(frozen=True, slots=True)
class KeeperStartFailure:
    """The error report of a keeper that could not start."""

    step: str
    errno: int
    words: str


def is_keeper_command_for_node(directory: Path, arguments: Sequence[str]) -> bool:
    """Whether a process with these arguments is the keeper of the node with this directory."""
    is_forked = [*arguments[:2]] == [fork_server.TITLE, str(directory)]
    return is_forked or (_PROGRAM in arguments and str(directory) in arguments)


def explain_keeper_start_failure(failure: KeeperStartFailure, kernel: Path, crun_error: str = "") -> str:
    """Explain to the user why the keeper could not start, and how to fix that.

    ``kernel`` is the path of /proc/sys, whose settings may forbid namespaces.
    """
    if failure.step == "ip":
        return f"the command ip is missing: {install_command(*PACKAGES)}"
    if failure.step == "veth":
        return f"the kernel makes no veth interfaces ({failure.words}): {change_kernel('modprobe veth')}"
    if failure.step == "overlay":
        return (
            f"the kernel cannot mount layers of files here ({failure.words}): that needs Linux 5.11, and a "
            "directory for clusters (SHOAL_HOME) that is not in an overlay file system itself"
        )
    if failure.errno not in namespaces.FORBIDDEN:
        return f"the keeper did not start: {failure.words}"
    return namespaces.why_user_namespaces_are_forbidden(failure.words, crun_error, str(kernel))


async def start_in_fast_path_namespaces(
    directory: Path, fast_path: FastPathConnection
) -> socket.socket | None:
    """Start a keeper in the fast path's namespaces; return None if that fails."""
    place = {"user": fast_path.user, "network": fast_path.network, "node": fast_path.number}
    result = await _start_without_crun(directory, place, (fast_path.user, fast_path.network))
    return result if isinstance(result, socket.socket) else None


async def start(directory: Path) -> tuple[socket.socket, str]:
    """Start a keeper process for the node in ``directory``, logging to keeper.log in that directory.

    Returns a socket connected to the keeper, and a hint for the user. The hint is empty unless containers can
    run only as root, in which case it is a shell command that enables other users. Raises Unavailable, with
    instructions, if the machine lacks something that the keeper needs.
    """
    if shutil.which("crun") is None:
        raise Unavailable(f"the command crun is missing: {install_command(*PACKAGES)}")
    ids = user_ids.find()
    result = await _start_without_crun(directory, ids.uid_and_gid_maps)
    if isinstance(result, KeeperStartFailure) and result.step == namespaces.IDS_STEP:
        ids = replace(
            ids,
            users=ids.users[:1],
            groups=ids.groups[:1],
            remedy=f"{install_command('uidmap', again=True)} ({result.words})",
        )
        result = await _start_without_crun(directory, ids.uid_and_gid_maps)
    if isinstance(result, socket.socket):
        return result, ids.remedy
    crun_error = ""
    if result.step not in _STEPS_INSIDE:
        second = await _start_by_crun(directory, ids)
        if isinstance(second, socket.socket):
            return second, ids.remedy
        result, crun_error = second if second.step in _STEPS_INSIDE else result, second.words
    raise Unavailable(explain_keeper_start_failure(result, Path("/proc/sys"), crun_error))


async def _start_without_crun(
    directory: Path, place: Mapping[str, Any], files: Sequence[int] = ()
) -> socket.socket | KeeperStartFailure:
    """Start a keeper that enters its namespaces without crun; return its socket, or its error report.

    ``place`` has the id maps for new namespaces, or identifies the fast path's namespaces to join. The keeper
    inherits the file descriptors ``files``.
    """
    if (forked := await _fork_keeper(directory, place, files)) is not None:
        return forked
    command = python_command(_PROGRAM, str(directory), json.dumps(place))
    return await _launch_in_systemd_scope(command, directory, files)


async def _fork_keeper(
    directory: Path, place: Mapping[str, Any], files: Sequence[int]
) -> socket.socket | KeeperStartFailure | None:
    """Have the cluster's fork server start a keeper; return its socket, or its error report.

    Returns None if there is no server, or if its child cannot get a cgroup. Raises TimedOut.
    """
    loop = asyncio.get_running_loop()
    with contextlib.ExitStack() as unless_used:
        kind = socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK
        ours = unless_used.enter_context(socket.socket(socket.AF_UNIX, kind))
        try:
            ours.connect(str(directory.parent / fork_server.SOCKET))
            async with timeouts.timeout(what="the keeper"):
                if not (child := await loop.sock_recv(ours, GREETING_BYTES_MAX)):
                    return None
                pid = json.loads(child)["pid"]
                if scopes.has_systemd() and not await scopes.move_to_new_scope(pid, keeper_environment()):
                    return None
                with (directory / "keeper.log").open("wb") as log:
                    messages.send(ours, {"directory": str(directory), "place": place}, [log.fileno(), *files])
                failure = await _receive_greeting(ours, directory)
        except TimeoutError:
            raise TimedOut(NOT_IN_TIME) from None
        except OSError:
            return None
        if failure is not None:
            return failure if failure.step else None  # without a step, the fork itself may be the cause
        unless_used.pop_all()
        return ours


async def _start_by_crun(directory: Path, ids: ContainerIdMaps) -> socket.socket | KeeperStartFailure:
    bundle = directory / "keeper-bundle"
    try:
        command = await asyncio.to_thread(
            crun.command_as_root,
            bundle,
            python_command(_PROGRAM, str(directory), ""),
            ids.uid_and_gid_maps,
            os.environ,
            detach=True,
        )
        result = await _launch_in_systemd_scope(command, directory)
    finally:
        await asyncio.to_thread(shutil.rmtree, bundle, ignore_errors=True)
    return result


def _last_logged_error(directory: Path) -> str:
    """Return the last error message that the keeper, or the crun that starts it, has logged."""
    return crun.error_message((directory / "keeper.log").read_bytes())


def python_command(program: str, *arguments: str) -> list[str]:
    """Return the command line of a bare interpreter. The program gets Shoal's place, then ``arguments``."""
    root = str(Path(__file__).parents[4])  # the folder that holds the package shoal
    return [sys.executable, "-S", "-E", "-P", "-c", program, root, *arguments]


def keeper_environment() -> dict[str, str]:
    """Return the environment in which a keeper runs."""
    return {**os.environ, "XDG_RUNTIME_DIR": str(xdg.runtime_directory())}


async def _launch_in_systemd_scope(
    command: Sequence[str], directory: Path, files: Sequence[int] = ()
) -> socket.socket | KeeperStartFailure:
    """Run the command that starts a keeper, in a systemd scope with a delegated cgroup if possible.

    Without systemd, or if it refuses, the command runs directly. Returns the keeper's socket or error report.
    """
    if scopes.has_systemd():
        result = await _launch_keeper(scopes.command_in_new_scope(command), directory, files)
        if isinstance(result, socket.socket) or result.step:
            return result  # otherwise systemd itself has refused
    return await _launch_keeper(command, directory, files)


async def _launch_keeper(
    command: Sequence[str], directory: Path, files: Sequence[int] = ()
) -> socket.socket | KeeperStartFailure:
    """Launch a keeper with ``command``, and return a socket connected to it, or the reason for failure.

    A timeout is raised as TimedOut rather than returned. This keeps callers from falling back to a start
    method with fewer features just because the machine is slow.
    """
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    ours.setblocking(False)
    with theirs, (directory / "keeper.log").open("wb") as log:
        process = await asyncio.create_subprocess_exec(
            *command,
            stdin=theirs.fileno(),
            stdout=log,
            stderr=log,
            pass_fds=files,
            env=keeper_environment(),
        )
    try:
        async with timeouts.timeout(what="the keeper"):
            failure = await _receive_greeting(ours, directory)
            await process.wait()
    except TimeoutError:
        ours.close()
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()
        raise TimedOut(NOT_IN_TIME) from None
    if failure is None:
        return ours
    ours.close()
    return failure


async def _receive_greeting(connection: socket.socket, directory: Path) -> KeeperStartFailure | None:
    """Wait until a keeper has started; return its error report if it could not."""
    greeting = await asyncio.get_running_loop().sock_recv(connection, GREETING_BYTES_MAX)
    reply: dict[str, Any] = json.loads(greeting) if greeting else {"error": _last_logged_error(directory)}
    if "error" not in reply:
        return None
    return KeeperStartFailure(reply.get("step", ""), reply.get("errno", 0), reply["error"])
