"""Removes the container options that this machine does not support, with the engine's warnings.

Source: moby daemon/daemon_unix.go (verifyPlatformContainerResources).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from ...errors import InvalidParameter
from ...model.container import ContainerSpec
from ...model.gaps import Gap
from ...runtime.capabilities import effective_capabilities
from ...runtime.limits import limits_in
from .confinement import allowed_capabilities
from .machine import ULIMITS, MachineProperties

_SUPPORT = "Your kernel does not support"
_MOUNTED = "or the cgroup is not mounted."

LIMITS: Sequence[tuple[str, Sequence[str], str]] = (
    (
        "memory",
        ("Memory", "MemorySwap"),
        f"{_SUPPORT} memory limit capabilities {_MOUNTED} Limitation discarded.",
    ),
    (
        "memory",
        ("MemoryReservation",),
        f"{_SUPPORT} memory soft limit capabilities {_MOUNTED} Limitation discarded.",
    ),
    (
        "",
        ("MemorySwappiness",),
        f"{_SUPPORT} memory swappiness capabilities {_MOUNTED} Memory swappiness discarded.",
    ),
    ("", ("OomKillDisable",), f"{_SUPPORT} OomKillDisable. OomKillDisable discarded."),
    ("cpu", ("CpuShares",), f"{_SUPPORT} CPU shares {_MOUNTED} Shares discarded."),
    (
        "cpu",
        ("NanoCpus", "CpuPeriod", "CpuQuota"),
        f"{_SUPPORT} CPU CFS scheduler. CPU period/quota discarded.",
    ),
    ("cpuset", ("CpusetCpus", "CpusetMems"), f"{_SUPPORT} cpuset {_MOUNTED} Cpuset discarded."),
    ("", ("BlkioWeight", "BlkioWeightDevice"), f"{_SUPPORT} Block I/O weight {_MOUNTED} Weight discarded."),
    (
        "",
        ("BlkioDeviceReadBps", "BlkioDeviceWriteBps", "BlkioDeviceReadIOps", "BlkioDeviceWriteIOps"),
        f"{_SUPPORT} Block I/O limits {_MOUNTED} Block I/O limits discarded.",
    ),
    ("pids", ("PidsLimit",), f"{_SUPPORT} PIDs limit capabilities {_MOUNTED} PIDs limit discarded."),
)
"""For each limit: the Limit that it needs ("": never supported), its HostConfig fields, and the warning."""


def drop_unsupported_options(
    spec: ContainerSpec, machine: MachineProperties
) -> tuple[ContainerSpec, Sequence[str]]:
    """Remove the container options that this machine does not support.

    Returns the updated spec and warnings for the user. Raises InvalidParameter for an option that cannot
    simply be ignored, such as `--ipc host`.
    """
    host, warnings = dict(spec.host_config), []
    if host.get("IpcMode", "").partition(":")[0] in ("host", "container"):
        raise InvalidParameter("real containers share no memory with others yet: leave out --ipc")
    if "pids" not in machine.supported_resource_limits and (host.get("PidsLimit") or 0) < 0:
        del host["PidsLimit"]  # it asks for no limit, so it gets no warning
    for needed, fields, warning in LIMITS:
        discarded = (
            [] if needed in machine.supported_resource_limits else [host.pop(field, None) for field in fields]
        )
        if any(discarded):  # `docker update` also sends the fields that stay as they are, with 0
            warnings.append(warning)
    if host.get("OomScoreAdj", 0) < 0:
        del host["OomScoreAdj"]
        warnings.append("Only root could protect a program from a full memory. OomScoreAdj discarded.")
    if "Ulimits" in host:
        host["Ulimits"], raised = _cap_ulimits(host["Ulimits"], machine)
        warnings += raised
    if withheld := describe_withheld_capabilities(host, machine):
        warnings.append(withheld)
    return msgspec.structs.replace(spec, host_config=host), warnings


def describe_withheld_capabilities(options: Mapping[str, Any], machine: MachineProperties) -> str:
    """Name the capabilities that a container asks for and does not get; "" if it gets all."""
    allowed = allowed_capabilities(options, machine)
    withheld = [name for name in effective_capabilities(options) if name not in allowed]
    if not withheld:
        return ""
    return (
        f"The container does not get the capability {', '.join(withheld)}: it could change this machine, "
        "because root has started Shoal"
    )


def gaps_of_options(name: str, options: Mapping[str, Any], machine: MachineProperties) -> Iterator[Gap]:
    """Yield a gap for each limit of the container ``name`` that this machine cannot enforce."""
    for field, option in limits_in(options).items():
        if field != "PidsLimit" or "pids" not in machine.supported_resource_limits:
            yield Gap("dropped", f"this machine cannot enforce {option} of {name}", "remove that limit")


def _cap_ulimits(
    limits: Sequence[Mapping[str, Any]], machine: MachineProperties
) -> tuple[list[dict[str, Any]], list[str]]:
    """Lower a container's ulimits to this process's hard limits, which only root could raise.

    Returns the resulting ulimits, and a warning for each that was lowered.
    """
    capped, warnings = [], []
    for limit in limits:
        name = limit.get("Name", "")
        if name not in ULIMITS:
            raise InvalidParameter(f"invalid ulimit type: {name}")
        numbers = {"Soft": limit.get("Soft", 0), "Hard": limit.get("Hard", 0)}
        highest = machine.ulimits.get(name)
        if highest is not None and not all(0 <= number <= highest for number in numbers.values()):
            warnings.append(f"The limit {name} is {highest}: this machine allows no more")
            numbers = {
                key: min(number, highest) if number >= 0 else highest for key, number in numbers.items()
            }
        capped.append({"Name": name, **numbers})
    return capped, warnings
