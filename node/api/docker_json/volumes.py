"""Builds the JSON of volumes and mounts (moby: api/types/volume, api/types/container/container.go)."""

from __future__ import annotations

from typing import Any

from ...model.container import ContainerRecord
from ...model.mount import VOLUME_DRIVER, MountPoint, VolumeRecord


def inspected(volume: VolumeRecord) -> dict[str, Any]:
    """Build the response to GET /volumes/{name}."""
    return {
        "CreatedAt": volume.created,
        "Driver": VOLUME_DRIVER,
        "Labels": volume.labels or None,
        "Mountpoint": volume.mountpoint,
        "Name": volume.name,
        "Options": volume.options or None,
        "Scope": "local",
    }


def used(volume: VolumeRecord, users: int, size: int) -> dict[str, Any]:
    """Build a volume for GET /system/df, with its size in bytes."""
    return {**inspected(volume), "UsageData": {"RefCount": users, "Size": size}}


def mounts(container: ContainerRecord) -> list[dict[str, Any]]:
    """List a container's mounts. Those of `--tmpfs` are only in HostConfig, as with the engine."""
    hidden = container.spec.host_config.get("Tmpfs") or {}
    return [_mount(mount) for mount in container.mounts if mount.destination not in hidden]


def _mount(mount: MountPoint) -> dict[str, Any]:
    return {
        "Type": mount.type,
        **({"Name": mount.name} if mount.name else {}),
        "Source": mount.source,
        "Destination": mount.destination,
        **({"Driver": VOLUME_DRIVER} if mount.type == "volume" else {}),
        "Mode": mount.flags,
        "RW": not mount.read_only,
        "Propagation": mount.propagation,
    }
