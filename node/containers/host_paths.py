"""Decides whether a bind mount's source refers to the emulated host or to the real machine."""

import posixpath

from ..config import NodeConfig
from ..model.access import is_path_in_folders
from ..model.mount import (
    DEVICES,
    DOCKER_ROOT,
    NAMESPACES,
    RUN,
    SHARED_MEMORY,
    SOCKET,
    VOLUMES_ROOT,
    MountPoint,
)

_OWN = ("/", "/etc/hostname", "/etc/machine-id", RUN, SOCKET, SHARED_MEMORY, NAMESPACES)
_ALSO_CALLED = {"/var/run": RUN, "/var/run/docker.sock": SOCKET, f"/var{NAMESPACES}": NAMESPACES}


def emulated_host_path(source: str) -> str:
    """Return the canonical path of a bind mount's source on the emulated host, such as /run for /var/run.

    ``source`` must be normalized. Return "" if it refers to the real machine instead.
    """
    return _ALSO_CALLED.get(source, source) if is_emulated_host_path(source) else ""


def is_emulated_host_path(source: str) -> bool:
    """Return whether a normalized path refers to the emulated host rather than to the real machine."""
    return _ALSO_CALLED.get(source, source) in _OWN or is_path_in_folders(source, DOCKER_ROOT)


def mount_source_on_emulated_host(mount: MountPoint, config: NodeConfig) -> str:
    """Translate a bind mount's source to a path on the emulated host; "" if it refers to the real machine."""
    path = "/" + posixpath.normpath(mount.source).lstrip("/")
    path = _ALSO_CALLED.get(path, path)
    volumes = str(config.directory.absolute() / "volumes")
    if is_path_in_folders(path, volumes):  # as `inspect` shows it
        return VOLUMES_ROOT + path.removeprefix(volumes)
    if is_emulated_host_path(path) or path == mount.destination == DEVICES:
        return path
    # A stack file has one path for all hosts, so that of any host of the cluster means the task's own.
    cluster = config.directory.absolute().parent
    sibling = cluster / posixpath.basename(posixpath.dirname(path)) / "docker.sock"
    return SOCKET if path in (str(config.socket_path.absolute()), str(sibling)) else ""


def describe_missing_mount(node: str, path: str) -> str:
    """Say that the machine of a node lacks the source of a mount, and what to do."""
    if posixpath.basename(path) == "docker.sock":
        return f"{path} cannot be mounted: {node} runs on another machine. Mount /var/run/docker.sock"
    return (
        f"{path} cannot be mounted: {node} runs on another machine or in another container, which lacks it. "
        "Put it there at the same path, or into an image"
    )
