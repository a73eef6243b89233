"""Builds the JSON of volumes and mounts (moby: api/types/volume, api/types/container/container.go)."""

from typing import Any

from ...model.container import ContainerRecord
from ...model.mount import VOLUME_DRIVER, MountPoint, VolumeRecord


def render_volume_inspect(volume: VolumeRecord) -> dict[str, Any]:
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


def disk_usage_entry(volume: VolumeRecord, users: int, size: int) -> dict[str, Any]:
    """Build a volume's entry in GET /system/df, with its number of containers and its size in bytes."""
    return {**render_volume_inspect(volume), "UsageData": {"RefCount": users, "Size": size}}


def render_mounts(container: ContainerRecord) -> list[dict[str, Any]]:
    """List a container's mounts. As in Docker, `--tmpfs` mounts appear only in HostConfig."""
    hidden = container.spec.host_config.get("Tmpfs") or {}
    return [_mount_json(mount) for mount in container.mounts if mount.destination not in hidden]


def _mount_json(mount: MountPoint) -> dict[str, Any]:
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
