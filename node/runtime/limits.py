"""Lists the limits on processes and disks, without which a container has an easier time than it should."""

from collections.abc import Mapping
from typing import Any

DISK_LIMITS = {
    "BlkioDeviceReadBps": "--device-read-bps",
    "BlkioDeviceWriteBps": "--device-write-bps",
    "BlkioDeviceReadIOps": "--device-read-iops",
    "BlkioDeviceWriteIOps": "--device-write-iops",
}


def limits_in(options: Mapping[str, Any]) -> dict[str, str]:
    """Return the limits that a HostConfig sets: each field, with its option of `docker run`."""
    limits = {field: option for field, option in DISK_LIMITS.items() if options.get(field)}
    if (options.get("PidsLimit") or 0) > 0:
        limits["PidsLimit"] = "--pids-limit"
    return limits
