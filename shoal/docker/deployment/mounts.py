"""Tells from `docker inspect` what lies behind the mount points of a container."""

from collections.abc import Mapping
from typing import Any

from shoal.scenario.results.stores import Storage


def mount_sources(inspected: Mapping[str, Any]) -> set[str]:
    """Return the volume names and host paths that a container was explicitly configured to mount."""
    host = inspected["HostConfig"]
    binds = {bind.partition(":")[0] for bind in host.get("Binds") or ()}
    return binds | {mount.get("Source", "") for mount in host.get("Mounts") or ()}


def storage_at(mount_point: str, inspected: Mapping[str, Any]) -> Storage | None:
    """Return what is mounted at a path; None if that is unknown, as when a symlink has led a mount there."""
    if mount_point == "/":
        return "container"
    if mount_point == "/dev/shm" or mount_point in (inspected["HostConfig"].get("Tmpfs") or ()):  # noqa: S108
        return "memory"
    for mount in inspected["Mounts"]:
        if mount["Destination"].rstrip("/") == mount_point:
            if mount["Type"] == "tmpfs":
                return "memory"
            is_anonymous = mount["Type"] == "volume" and mount["Name"] not in mount_sources(inspected)
            return "anonymous volume" if is_anonymous else "volume"
    return None
