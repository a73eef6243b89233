"""Builds and validates volume records, and the store operations that add and remove them.

Source: moby volume/local (local.go, local_unix.go).
"""

import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from shoal.kvstore.store import Compare, Delete, Put

from ..errors import Conflict, InvalidParameter, NotFound
from ..model.container import ContainerRecord
from ..model.ids import NAME_PATTERN
from ..model.mount import ANONYMOUS_LABEL, VOLUME_DRIVER, VolumeRecord, VolumeSpec
from ..state import keys
from ..state.codec import encode
from ..state.view import View
from .mounts import tmpfs_options

VOLUMES_MAX = 10_000
"""The maximum number of volumes on one node."""

OPTIONS_NEED = {"device": ("type",), "type": ("device",), "o": ("device", "type"), "size": ()}
"""The options of the driver, and which others each of them needs."""

Changes = tuple[tuple[Compare, ...], tuple[Put | Delete, ...]]


def new_volume(spec: VolumeSpec, name: str, created: str, directory: Path) -> VolumeRecord:
    """Build a new volume's record. ``directory`` holds all volumes. Raises InvalidParameter, NotFound."""
    if spec.driver not in ("", VOLUME_DRIVER):
        raise NotFound(
            f'create {name}: error looking up volume plugin {spec.driver}: plugin "{spec.driver}" not found'
        )
    try:
        _check_name(name)
        _check_options(spec.options)
    except InvalidParameter as error:
        raise InvalidParameter(f"create {name}: {error}") from None
    return VolumeRecord(
        name=name,
        created=created,
        mountpoint=str(directory / name / "_data"),
        options=spec.options,
        labels=spec.labels if spec.name else {**spec.labels, ANONYMOUS_LABEL: ""},
    )


def _check_name(name: str) -> None:
    if len(name) == 1:
        raise InvalidParameter(
            "volume name is too short, names should be at least two alphanumeric characters"
        )
    if not re.fullmatch(f"{NAME_PATTERN}+", name):
        raise InvalidParameter(
            f'"{name}" includes invalid characters for a local volume name, only "{NAME_PATTERN}" are '
            "allowed. If you intended to pass a host directory, use absolute path"
        )


def _check_options(options: Mapping[str, str]) -> None:
    """Raise InvalidParameter unless a volume's driver options are empty, or describe a tmpfs or a bind.

    A bind is `type=none o=bind device=/path`. Other file systems are rejected, as only root can mount them.
    """
    for option in options:
        if option not in OPTIONS_NEED:
            raise InvalidParameter(f'invalid option: "{option}"')
    if "size" in options:
        raise InvalidParameter("quota size requested but no quota support")
    for option, needed in OPTIONS_NEED.items():
        for other in needed:
            if option in options and other not in options:
                raise InvalidParameter(f'missing required option: "{other}"')
    if not options:
        return
    is_bind = "bind" in options.get("o", "").split(",")
    if not is_bind and options["type"] == "tmpfs":
        tmpfs_options(options.get("o", ""))
    elif not is_bind:
        raise InvalidParameter(
            f'a volume of type "{options["type"]}" is not supported here: '
            "mount the file system yourself and name its folder with type=none, o=bind and device=/path"
        )
    elif not options["device"].startswith("/"):
        raise InvalidParameter(f"the device must be an absolute path, not {options['device']}")


def containers_using_volume(name: str, containers: Iterable[ContainerRecord]) -> list[str]:
    """Return the ids of the containers that mount this volume."""
    return [container.id for container in containers if any(mount.name == name for mount in container.mounts)]


def store_changes_to_add_volumes(view: View, volumes: Iterable[VolumeRecord]) -> Changes:
    """Return the conditions and writes of a store transaction that saves these volumes.

    Existing volumes are rewritten too, so that a concurrent transaction that removes them fails. Raises
    Conflict if the node would have too many volumes.
    """
    written = [view.volumes.get(volume.name, volume) for volume in volumes]
    new = sum(volume.name not in view.volumes for volume in written)
    if new and len(view.volumes) + new > VOLUMES_MAX:
        raise Conflict(
            f"this host holds at most {VOLUMES_MAX} volumes; remove some first (docker volume prune)"
        )
    return _unchanged_revision_conditions(view, written), tuple(
        Put(keys.VOLUMES + volume.name, encode(volume)) for volume in written
    )


def store_changes_to_remove_volumes(view: View, volumes: Iterable[VolumeRecord]) -> Changes:
    """Return the conditions and deletions of a store transaction that removes these volumes."""
    removed = list(volumes)
    return _unchanged_revision_conditions(view, removed), tuple(
        Delete(keys.VOLUMES + volume.name) for volume in removed
    )


def unshared_anonymous_volumes(view: View, container: ContainerRecord) -> list[VolumeRecord]:
    """Return the anonymous volumes that only this container mounts."""
    names = dict.fromkeys(mount.name for mount in container.mounts if mount.is_anonymous)
    containers = view.containers.values()
    return [
        view.volumes[name]
        for name in names
        if name in view.volumes and len(containers_using_volume(name, containers)) == 1
    ]


def _unchanged_revision_conditions(view: View, volumes: Iterable[VolumeRecord]) -> tuple[Compare, ...]:
    entries = [keys.VOLUMES + volume.name for volume in volumes]
    return tuple(Compare(key, view.revision_of_key(key)) for key in entries)
