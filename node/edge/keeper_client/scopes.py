"""Gives a keeper a delegated cgroup, as a scope of systemd (node/keeper/control_groups.py)."""

import asyncio
import os
import time
from collections.abc import Sequence
from pathlib import Path
from subprocess import DEVNULL

from shoal.system.machine import timeouts

from ...keeper import user_ids
from ...keeper.control_groups import PLACE, UNIT

DESCRIPTION = "Containers of an emulated Docker host"
MOVE_S = 10.0
"""How long systemd may take to move a process into the scope that it has accepted."""
MOVE_POLL_S = 0.01
_MANAGER = "org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager"


def has_systemd() -> bool:
    """Return whether this user has a service manager that can delegate cgroups."""
    user = os.geteuid()
    manager = f"/run/user/{user}/systemd/private" if user else "/run/systemd/private"
    return os.path.exists(f"{PLACE}/cgroup.controllers") and os.path.exists(manager)


def expected_cgroup_controllers() -> Sequence[str]:
    """Predict which cgroup controllers will be available to containers, without starting a keeper."""
    if not has_systemd():
        return ()
    user = os.geteuid()
    group = f"/user.slice/user-{user}.slice/user@{user}.service" if user else ""
    return user_ids.read_system_file(Path(f"{PLACE}{group}/cgroup.controllers")).split()


def command_in_new_scope(command: Sequence[str]) -> list[str]:
    """Return the command line that runs ``command`` in a scope of its own."""
    about = f"--unit={_new_unit_name()}", f"--description={DESCRIPTION}"
    options = "--scope", "--quiet", "--collect", *about, "--property=Delegate=yes"
    return ["systemd-run", *_manager_option(), *options, "--", *command]


async def move_to_new_scope(pid: int, environment: dict[str, str]) -> bool:
    """Move a running process into a scope of its own, and return whether it has arrived there.

    systemd-run cannot do that, so this makes its call on D-Bus (org.freedesktop.systemd1(5)).
    """
    unit = _new_unit_name()
    properties = (
        ("PIDs", "au", "1", str(pid)),
        ("Description", "s", DESCRIPTION),
        ("Delegate", "b", "true"),
        ("CollectMode", "s", "inactive-or-failed"),
    )
    words = [word for row in properties for word in row]
    call = "StartTransientUnit", "ssa(sv)a(sa(sv))", unit, "fail", str(len(properties)), *words, "0"
    command = "busctl", *_manager_option(), "call", *_MANAGER, *call
    try:
        busctl = await asyncio.create_subprocess_exec(
            *command, stdin=DEVNULL, stdout=DEVNULL, stderr=DEVNULL, env=environment
        )
        if await busctl.wait():
            return False
        deadline = timeouts.Deadline(MOVE_S)
        while not _is_in_scope(pid, unit):
            if deadline.is_over():
                return False
            await asyncio.sleep(MOVE_POLL_S)
    except OSError:
        return False
    return True


def _is_in_scope(pid: int, unit: str) -> bool:
    lines = Path(f"/proc/{pid}/cgroup").read_text().splitlines()
    return any(line.startswith("0::") and line.endswith(f"/{unit}") for line in lines)


def _new_unit_name() -> str:
    return f"{UNIT}{time.monotonic_ns():x}.scope"


def _manager_option() -> Sequence[str]:
    return ("--user",) if os.geteuid() else ()
