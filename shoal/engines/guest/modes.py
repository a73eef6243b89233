"""Finds out whether and how this machine can put a guest kernel into a jail.

Only a jailed kernel may use the fast mode (seccomp). Any other uses the slower safe mode (ptrace).
"""

import functools
import json
import os
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from shoal.engines.guest.kernel.build import CACHE, CachedKernel
from shoal.node.errors import TimedOut
from shoal.system.linux import crun, namespaces
from shoal.system.machine import timeouts


@dataclass(frozen=True, slots=True)
class JailMethod:
    """How this machine can create the guest kernel's jail.

    ``way`` is "itself" (directly), "crun" (through crun), or "plain" (no jail, and ``reason`` says why).
    """

    way: Literal["itself", "crun", "plain"]
    reason: str = ""


def launcher_command(settings: Mapping[str, object]) -> tuple[list[str], dict[str, str]]:
    """Return the command and the environment that start launcher.py."""
    for name in ("template", "root"):
        (CACHE / "jail" / name).mkdir(parents=True, exist_ok=True)
    argument = json.dumps({**settings, "place": str(CACHE / "jail")})
    environment = {"PYTHONPATH": os.pathsep.join(sys.path), "PATH": os.environ.get("PATH", os.defpath)}
    return [sys.executable, "-P", "-m", "shoal.engines.guest.launcher", argument], environment


@functools.cache
def detect_jail_method() -> JailMethod:
    """Find out how this machine can make a jail, trying directly and then through crun. Raises TimedOut."""
    errors = []
    for candidate in (JailMethod("itself"), JailMethod("crun")):
        settings: dict[str, object] = {"way": candidate.way, "descriptors": [], "shared": [], "memory_mb": 0}
        command, environment = launcher_command(settings)
        try:
            done = timeouts.run(command, timeouts.Deadline(what="a jail"), env=environment)
        except TimeoutError:
            raise TimedOut(f"a jail for the guest kernel has not started: {timeouts.REMEDY}") from None
        if done.returncode == 0:
            return candidate
        errors.append(crun.error_message(done.stderr.encode()))
    return JailMethod("plain", namespaces.why_user_namespaces_are_forbidden(*errors))


def why_no_fast_mode(kernel: CachedKernel) -> str:
    """Return why the guest kernel cannot use its fast, seccomp-based mode here; "" if it can.

    Raises TimedOut if the attempt to create a jail hangs.
    """
    if not kernel.has_fast_mode:
        return f"Linux {kernel.version} has no other"
    return detect_jail_method().reason and f"it has no jail, since {detect_jail_method().reason}"
