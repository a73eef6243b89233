"""Decides what the programs of a container may do: capabilities, system calls, paths in /proc and /sys.

The engine's rules apply, inside the keeper's user namespace. So no container gets a privilege that the user
who starts Shoal lacks. If that user is root, some capabilities are withheld to protect the machine: see
WITHHELD.

Sources: moby oci/defaults.go, daemon/oci_linux.go.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...model.container import ContainerSpec
from ...runtime.capabilities import effective_capabilities
from ...runtime.security_options import BUILT_IN, UNCONFINED, parse_security_options
from .machine import SETTINGS, MachineProperties
from .seccomp import default_filter, filter_from_profile

MASKED_PATHS = (
    "/proc/acpi", "/proc/asound", "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats",
    "/proc/sched_debug", "/proc/scsi", "/proc/timer_list", "/proc/timer_stats",
    "/sys/devices/virtual/powercap", "/sys/firmware",
)  # fmt: skip
READONLY_PATHS = ("/proc/bus", "/proc/fs", "/proc/irq", SETTINGS, "/proc/sysrq-trigger")

WITHHELD = ("SYS_ADMIN", "SYS_PTRACE")
"""Capabilities that no container gets if root starts Shoal. SYS_ADMIN could remount the machine's sysctls
and programs, which root owns, writable. SYS_PTRACE could take over crun, which has SYS_ADMIN, while it
prepares a process for `docker exec`.
"""


@dataclass(frozen=True, slots=True)
class ContainerSecuritySettings:
    """A container's security settings: capabilities, seccomp filter, and masked or read-only paths."""

    capabilities: tuple[str, ...]
    seccomp: Mapping[str, Any] | None
    """The seccomp section of config.json; None allows all system calls."""
    masked_paths: Sequence[str]
    readonly_paths: Sequence[str]
    no_new_privileges: bool


def compute_security_settings(spec: ContainerSpec, machine: MachineProperties) -> ContainerSecuritySettings:
    """Compute a container's capabilities, seccomp filter and protected paths. Raises InvalidParameter."""
    host, options = spec.host_config, parse_security_options(spec.host_config.get("SecurityOpt") or ())
    own = allowed_capabilities(host, machine)
    is_open = bool(host.get("Privileged")) and not machine.has_root
    masked = () if is_open else _protected_paths(host, "MaskedPaths", MASKED_PATHS, machine)
    readonly = () if is_open else _protected_paths(host, "ReadonlyPaths", READONLY_PATHS, machine)
    if "NET_ADMIN" in own and SETTINGS in readonly:
        others = [f"{SETTINGS}/{name}" for name in machine.settings if name != "net"]
        readonly = [*(path for path in readonly if path != SETTINGS), *others]
    if options.seccomp == UNCONFINED or (host.get("Privileged") and not options.seccomp):
        seccomp = None
    elif options.seccomp in BUILT_IN:
        seccomp = default_filter(own, machine.architecture)
    else:
        seccomp = filter_from_profile(options.seccomp, own, machine.architecture, machine.kernel)
    return ContainerSecuritySettings(own, seccomp, masked, readonly, options.no_new_privileges)


def allowed_capabilities(host_config: Mapping[str, Any], machine: MachineProperties) -> tuple[str, ...]:
    """Return the capabilities that a container gets. Raises InvalidParameter."""
    return tuple(
        name for name in effective_capabilities(host_config) if not (machine.has_root and name in WITHHELD)
    )


def _protected_paths(
    host_config: Mapping[str, Any], key: str, default: Sequence[str], machine: MachineProperties
) -> Sequence[str]:
    """Return the paths that Docker's HostConfig lists under ``key``, "MaskedPaths" or "ReadonlyPaths".

    The list is empty with `--security-opt systempaths=unconfined`. Returns ``default`` instead if the key is
    unset or Shoal runs as root.
    """
    requested = host_config.get(key)
    return default if requested is None or machine.has_root else requested
