"""Converts the limits, sysctls and devices of `docker run` to crun's configuration.

All functions read HostConfig, and raise Failed with the engine's error messages.
Sources: runc libcontainer/configs/validate/validator.go (sysctl), moby daemon/oci_linux.go.
"""

import os
from collections.abc import Mapping, Sequence
from typing import Any

from ...errors import Failed
from .machine import SETTINGS, MachineProperties

IPC_SETTINGS = (
    "kernel.msgmax", "kernel.msgmnb", "kernel.msgmni", "kernel.sem", "kernel.shmall", "kernel.shmmax",
    "kernel.shmmni", "kernel.shm_rmid_forced",
)  # fmt: skip
DEVICES = ("/dev/net/tun", "/dev/fuse")
"""The devices that containers may have. What programs create with them stays in the container."""
PROCESSES_MAX = 2048
"""The default `--pids-limit`, for processes and threads, so that a fork bomb spares other containers."""
CPU_PERIOD_US = 100_000
RESERVED_PIDS = 300
"""The kernel does not reuse PIDs below this after it wraps around (kernel/pid.c, RESERVED_PIDS)."""

_REFUSED = (
    "failed to create task for container: failed to create shim task: OCI runtime create failed: "
    "runc create failed: "
)


def validated_sysctls(host_config: Mapping[str, Any]) -> dict[str, str]:
    """Validate and return a container's `--sysctl` settings.

    Raises Failed for a sysctl that is not confined to the container's namespaces.
    """
    wanted: Mapping[str, str] = host_config.get("Sysctls") or {}
    for key in wanted:
        name = key.replace("/", ".")
        if name in IPC_SETTINGS or name.startswith(("net.", "fs.mqueue.")):
            continue
        reason = "is not in a separate kernel namespace"
        if name == "kernel.hostname":
            reason = 'is not allowed as it conflicts with the OCI "hostname" field'
        raise Failed(f'{_REFUSED}sysctl "{name}" {reason}')
    return dict(wanted)


def build_oci_rlimits(
    host_config: Mapping[str, Any], machine: MachineProperties, *, has_hooks: bool = True
) -> list[dict[str, Any]]:
    """Return the rlimits for config.json, from a container's `--ulimit` options.

    If the machine cannot limit PIDs per container, RLIMIT_NPROC is added as a substitute. That limit counts
    the processes of all containers together. It also replaces the hook of a container that can run none.
    """
    wanted = {limit["Name"]: (limit["Soft"], limit["Hard"]) for limit in host_config.get("Ulimits") or ()}
    if "pids" not in machine.supported_resource_limits:
        wanted.setdefault("nproc", (PROCESSES_MAX, PROCESSES_MAX))
    elif not has_hooks and pid_limit_hooks(host_config, machine):
        limit = _process_count_limit(host_config)
        wanted.setdefault("nproc", (min(limit, machine.ulimits.get("nproc", limit)),) * 2)
    return [
        {"type": f"RLIMIT_{name.upper()}", "soft": soft % 2**64, "hard": hard % 2**64}
        for name, (soft, hard) in wanted.items()
    ]


def cgroup_limits(host_config: Mapping[str, Any], machine: MachineProperties) -> dict[str, Any]:
    """Return the memory, CPU and PID limits for the container's cgroup."""

    def pick_set_fields(**fields: str) -> dict[str, Any]:
        return {name: host_config[field] for name, field in fields.items() if host_config.get(field)}

    cpu = pick_set_fields(
        shares="CpuShares", quota="CpuQuota", period="CpuPeriod", cpus="CpusetCpus", mems="CpusetMems"
    )
    if cpus := host_config.get("NanoCpus"):
        cpu |= {"period": CPU_PERIOD_US, "quota": cpus * CPU_PERIOD_US // 10**9}
    limits = {
        "memory": pick_set_fields(limit="Memory", swap="MemorySwap", reservation="MemoryReservation"),
        "cpu": cpu,
    }
    if "pids" in machine.controllers:
        limits["pids"] = {"limit": _process_count_limit(host_config)}
    return {kind: numbers for kind, numbers in limits.items() if numbers}


def _process_count_limit(host_config: Mapping[str, Any]) -> int:
    """Return how many processes a container may have, or -1 for no limit.

    A PidsLimit of 0, which `docker update` can store, also means no limit.
    """
    limit: int = host_config.get("PidsLimit", PROCESSES_MAX)
    return limit if limit > 0 else -1


def pid_limit_hooks(host_config: Mapping[str, Any], machine: MachineProperties) -> dict[str, Any]:
    """Return the OCI hooks that enforce `--pids-limit` on a machine without the pids cgroup controller.

    The hook sets the sysctl kernel.pid_max in the container. The result is empty if no hook applies.
    """
    if (
        "pids" in machine.controllers
        or "pids" not in machine.supported_resource_limits
        or _process_count_limit(host_config) < 0
    ):
        return {}
    highest = RESERVED_PIDS + _process_count_limit(host_config)
    command = f"read -r state; echo {highest} >{SETTINGS}/kernel/pid_max"  # hooks get the state on stdin
    return {"createContainer": [{"path": "/bin/sh", "args": ["sh", "-c", command]}]}


def device_mappings(host_config: Mapping[str, Any]) -> Sequence[tuple[str, str]]:
    """Return a container's `--device` options as pairs of (path on this machine, path in the container).

    Raises Failed if a device is missing or not allowed, or if the container requests `--gpus`.
    """
    if requests := host_config.get("DeviceRequests"):
        kinds = " ".join(f"[{' '.join(kind)}]" for kind in requests[0].get("Capabilities") or ())
        driver = requests[0].get("Driver", "")
        raise Failed(f'could not select device driver "{driver}" with capabilities: [{kinds}]')
    found = []
    for device in host_config.get("Devices") or ():
        path = device.get("PathOnHost", "")
        if path not in DEVICES:
            allowed = " and ".join(DEVICES)
            raise Failed(f"cannot give {path} to a container: emulated hosts have no devices but {allowed}")
        if not os.path.exists(path):
            reason = "no such file or directory"
            raise Failed(f'error gathering device information while adding custom device "{path}": {reason}')
        found.append((path, device.get("PathInContainer") or path))
    return found
