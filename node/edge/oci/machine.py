"""Describes this machine, as far as the options of containers depend on it."""

import os
import resource
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ...runtime.runtime import Limit

SETTINGS = "/proc/sys"
ULIMITS = (
    "core", "cpu", "data", "fsize", "memlock", "msgqueue", "nice", "nofile", "nproc", "rss", "rtprio",
    "rttime", "sigpending", "stack",
)  # fmt: skip
LIMITS: Sequence[Limit] = ("memory", "cpu", "cpuset", "pids")
PROCESS_LIMIT_KERNEL = (6, 14)
"""From this Linux version on, each PID namespace has its own pid_max (pid_namespaces(7))."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineProperties:
    """The properties of a machine that container options depend on."""

    has_root: bool = False
    """Whether Shoal runs as root."""
    architecture: str = "x86_64"
    """The processor architecture, as uname(2) names it."""
    kernel: tuple[int, ...] = PROCESS_LIMIT_KERNEL
    """The kernel's major and minor version."""
    settings: tuple[str, ...] = ("kernel", "net", "vm")
    """The folders of /proc/sys."""
    controllers: tuple[str, ...] = ()
    """The cgroup controllers that the keeper has found: "cpu", "memory" ..."""
    ulimits: Mapping[str, int] = field(default_factory=dict)
    """The hard rlimits by name, which no container can exceed; unlimited ones are omitted."""

    @classmethod
    def current(cls) -> MachineProperties:
        """Describe the machine that this process runs on."""
        system = os.uname()
        highest = {name: _hard_limit(name) for name in ULIMITS}
        return cls(
            has_root=os.geteuid() == 0,
            architecture=system.machine,
            kernel=tuple(int(part) for part in system.release.partition("-")[0].split(".")[:2]),
            settings=tuple(sorted(os.listdir(SETTINGS))),
            ulimits={name: limit for name, limit in highest.items() if limit != resource.RLIM_INFINITY},
        )

    @property
    def supported_resource_limits(self) -> Sequence[Limit]:
        """The resources that can be limited for containers."""
        found = set(self.controllers) | ({"pids"} if self.kernel >= PROCESS_LIMIT_KERNEL else set())
        return [limit for limit in LIMITS if limit in found]


def _hard_limit(name: str) -> int:
    """Return this process's hard rlimit, such as "nofile"; RLIM_INFINITY if Python does not know the name."""
    # The module lacks some, such as RLIMIT_LOCKS.
    number = getattr(resource, f"RLIMIT_{name.upper()}", None)
    return resource.RLIM_INFINITY if number is None else resource.getrlimit(number)[1]
