"""Starts the keeper of a node in namespaces of its own.

Normally the keeper creates its namespaces itself. Where that is forbidden, as on Ubuntu 24.04, crun creates
them and starts the keeper inside.

Missing system features are detected by trying. The first step that fails determines the error message.
"""

import asyncio
import contextlib
import json
import os
import shutil
import socket
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from shoal.system.advice.packages import install_command
from shoal.system.linux import crun, namespaces
from shoal.system.linux.root_advice import change_kernel
from shoal.system.machine import timeouts, xdg

from ...errors import TimedOut, Unavailable
from ...keeper import user_ids
from ...keeper.control_groups import PLACE, UNIT
from ...keeper.user_ids import ContainerIdMaps
lazy from ..fast_path.client import FastPathConnection

GREETING_BYTES_MAX = 65_536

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
    return _PROGRAM in arguments and str(directory) in arguments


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
    return await _launch_in_systemd_scope(
        _keeper_command_line(directory, json.dumps(place)), directory, files
    )


def expected_cgroup_controllers() -> Sequence[str]:
    """Predict which cgroup controllers will be available to containers, without starting a keeper."""
    user = os.geteuid()
    group = f"/user.slice/user-{user}.slice/user@{user}.service" if user else ""
    return (
        user_ids.read_system_file(Path(f"{PLACE}{group}/cgroup.controllers")).split()
        if _systemd_scope_prefix()
        else ()
    )


def _systemd_scope_prefix() -> Sequence[str]:
    """Return the systemd-run prefix that gives a command a delegated cgroup; empty without systemd."""
    user = os.geteuid()
    manager = f"/run/user/{user}/systemd/private" if user else "/run/systemd/private"
    if not (os.path.exists(f"{PLACE}/cgroup.controllers") and os.path.exists(manager)):
        return ()
    unit = f"--unit={UNIT}{time.monotonic_ns():x}"
    about = "--description=Containers of an emulated Docker host"
    options = ("--scope", "--quiet", "--collect", unit, about, "--property=Delegate=yes")
    return ("systemd-run", *(("--user",) if user else ()), *options, "--")


async def _start_by_crun(directory: Path, ids: ContainerIdMaps) -> socket.socket | KeeperStartFailure:
    bundle = directory / "keeper-bundle"
    try:
        command = await asyncio.to_thread(
            crun.command_as_root,
            bundle,
            _keeper_command_line(directory, ""),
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


def _keeper_command_line(directory: Path, place: str) -> list[str]:
    root = str(Path(__file__).parents[4])  # the folder that holds the package shoal
    return [sys.executable, "-S", "-E", "-P", "-c", _PROGRAM, root, str(directory), place]


async def _launch_in_systemd_scope(
    command: Sequence[str], directory: Path, files: Sequence[int] = ()
) -> socket.socket | KeeperStartFailure:
    """Run the command that starts a keeper, in a systemd scope with a delegated cgroup if possible.

    Without systemd, or if it refuses, the command runs directly. Returns the keeper's socket or error report.
    """
    if scope := _systemd_scope_prefix():
        result = await _launch_keeper([*scope, *command], directory, files)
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
            env={**os.environ, "XDG_RUNTIME_DIR": str(xdg.runtime_directory())},
        )
    reply: dict[str, Any]
    try:
        async with timeouts.timeout(what="the keeper"):
            greeting = await asyncio.get_running_loop().sock_recv(ours, GREETING_BYTES_MAX)
            reply = json.loads(greeting) if greeting else {"error": _last_logged_error(directory)}
            await process.wait()
    except TimeoutError:
        ours.close()
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()
        raise TimedOut(f"the keeper has not started in time: {timeouts.REMEDY}") from None
    if "error" not in reply:
        return ours
    ours.close()
    return KeeperStartFailure(reply.get("step", ""), reply.get("errno", 0), reply["error"])
