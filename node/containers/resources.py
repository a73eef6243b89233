"""Validates and updates the memory and CPU limits of `docker run` and `docker update`.

For stub programs, the limits are validated, stored and shown, but have no effect.
Sources: moby daemon/daemon_unix.go (verifyPlatformContainerResources, adaptContainerSettings),
container/container_unix.go (UpdateContainer).
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from ..errors import Conflict, InvalidParameter
from ..model.container import ContainerRecord, RestartPolicy
from .unsupported_options import reject_unsupported_options

MEMORY_BYTES_MIN = 6 * 1024 * 1024
PERIOD_US = range(1_000, 1_000_001)
QUOTA_US_MIN = 1_000
BLKIO_WEIGHTS = range(10, 1_001)

UPDATED = (
    "BlkioWeight",
    "CpuShares",
    "NanoCpus",
    "CpuPeriod",
    "CpuQuota",
    "CpusetCpus",
    "CpusetMems",
    "Memory",
    "MemorySwap",
    "MemoryReservation",
)
"""The fields that `update` changes, unless their value is 0 or empty."""


def check_resources(given: Mapping[str, Any], *, updates: bool = False) -> None:
    """Raise InvalidParameter or Failed, with Docker's message, for limits that Docker rejects."""
    reject_unsupported_options(given)
    wrong = [words for is_wrong, words in _validation_rules(given, updates=updates) if is_wrong]
    if wrong:
        raise InvalidParameter(wrong[0])


def _validation_rules(given: Mapping[str, Any], *, updates: bool) -> list[tuple[bool, str]]:
    def number(key: str) -> int:
        return int(given.get(key) or 0)

    memory, swap, reserved = number("Memory"), number("MemorySwap"), number("MemoryReservation")
    period, quota, cpus = number("CpuPeriod"), number("CpuQuota"), number("NanoCpus")
    swappiness, weight = given.get("MemorySwappiness"), number("BlkioWeight")
    shares, score = number("CpuShares"), number("OomScoreAdj")
    return [
        (memory != 0 and memory < MEMORY_BYTES_MIN, "Minimum memory limit allowed is 6MB"),
        (
            memory > 0 and 0 < swap < memory,
            "Minimum memoryswap limit should be larger than memory limit, see usage",
        ),
        (
            memory == 0 and swap > 0 and not updates,
            "You should always set the Memory limit when using Memoryswap limit, see usage",
        ),
        (
            swappiness not in (None, -1) and not 0 <= number("MemorySwappiness") <= 100,
            f"Invalid value: {swappiness}, valid memory swappiness range is 0-100",
        ),
        (0 < reserved < MEMORY_BYTES_MIN, "Minimum memory reservation allowed is 6MB"),
        (
            0 < memory < reserved,
            "Minimum memory limit can not be less than memory reservation limit, see usage",
        ),
        (cpus > 0 and period > 0, "Conflicting options: Nano CPUs and CPU Period cannot both be set"),
        (cpus > 0 and quota > 0, "Conflicting options: Nano CPUs and CPU Quota cannot both be set"),
        (
            period != 0 and period not in PERIOD_US,
            "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)",
        ),
        (0 < quota < QUOTA_US_MIN, "CPU cfs quota can not be less than 1ms (i.e. 1000)"),
        (weight > 0 and weight not in BLKIO_WEIGHTS, "Range of blkio weight is from 10 to 1000"),
        (shares < 0, f"invalid CPU shares ({shares}): value must be a positive integer"),
        (number("ShmSize") < 0, "SHM size can not be less than 0"),
        (abs(score) > 1000, f"Invalid value {score}, range for oom score adj is [-1000, 1000]"),
    ]


def with_default_swap_limit(host_config: dict[str, Any]) -> dict[str, Any]:
    """Fill in the engine's default of MemorySwap: twice the memory."""
    memory = host_config.get("Memory", 0)
    return {"MemorySwap": 2 * memory, **host_config} if memory > 0 else host_config


def apply_update(
    container: ContainerRecord, limits: Mapping[str, Any], restart: RestartPolicy | None
) -> ContainerRecord:
    """Return the container's record after `docker update`. Raises Conflict if the settings conflict."""
    spec = container.spec
    if restart is not None and restart.name != "no" and spec.auto_remove:
        raise Conflict("Restart policy cannot be updated because AutoRemove is enabled for the container")
    host_config = _with_updated_limits(spec.host_config, limits)
    spec = msgspec.structs.replace(spec, host_config=host_config, restart=restart or spec.restart)
    return msgspec.structs.replace(container, spec=spec)


def _with_updated_limits(running: Mapping[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    for setting, other, words in (
        ("NanoCpus", "CpuPeriod", "Nano CPUs cannot be updated as CPU Period has already been set"),
        ("NanoCpus", "CpuQuota", "Nano CPUs cannot be updated as CPU Quota has already been set"),
        ("CpuPeriod", "NanoCpus", "CPU Period cannot be updated as NanoCPUs has already been set"),
        ("CpuQuota", "NanoCpus", "CPU Quota cannot be updated as NanoCPUs has already been set"),
    ):
        if given.get(setting, 0) > 0 and running.get(other, 0) > 0:
            raise Conflict(f"Conflicting options: {words}")
    if given.get("Memory", 0) > running.get("MemorySwap", 0) and not given.get("MemorySwap"):
        raise Conflict(
            "Memory limit should be smaller than already set memoryswap limit, "
            "update the memoryswap at the same time"
        )
    changed = {key: given[key] for key in UPDATED if given.get(key)}
    if given.get("PidsLimit") is not None:
        changed["PidsLimit"] = max(given["PidsLimit"], 0)
    return {**running, **changed}
