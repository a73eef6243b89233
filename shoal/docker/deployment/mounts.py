"""Tells from `docker inspect` what lies behind the mount points of a container."""

from shoal.docker.api.containers import Container
from shoal.scenario.results.stores import Storage


def mount_sources(inspected: Container) -> set[str]:
    """Return the volume names and host paths that a container was explicitly configured to mount."""
    host = inspected.host_config
    binds = {bind.partition(":")[0] for bind in host.binds or ()}
    return binds | {mount.source or "" for mount in host.mounts or ()}


def storage_at(mount_point: str, inspected: Container) -> Storage | None:
    """Return what is mounted at a path; None if that is unknown, as when a symlink has led a mount there."""
    if mount_point == "/":
        return "container"
    if mount_point == "/dev/shm" or mount_point in (inspected.host_config.tmpfs or ()):  # noqa: S108
        return "memory"
    for mount in inspected.mounts:
        if mount.destination.rstrip("/") == mount_point:
            if mount.type == "tmpfs":
                return "memory"
            is_anonymous = mount.type == "volume" and mount.name not in mount_sources(inspected)
            return "anonymous volume" if is_anonymous else "volume"
    return None
