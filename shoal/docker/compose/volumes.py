"""Defines the named volumes of a Compose project for a run.

If services on different emulated hosts share a volume, one of these hosts stores it. The other hosts
bind-mount the volume's folder.
"""

from collections.abc import Mapping
from pathlib import PurePath
from typing import Any

from shoal.docker.compose.deploy import Service
from shoal.docker.compose.names import run_name

type Volume = Mapping[str, Any]
"""An entry of the section `volumes`."""

SHARED_LABEL = "shoal.shared"
"""The label of a volume that containers of other hosts mount, too."""


def named_volumes(service: Service) -> list[str]:
    """Return the named volumes that a service mounts."""
    mounts = service.get("volumes", ())
    return [mount["source"] for mount in mounts if mount["type"] == "volume" and "source" in mount]


def volume_with_prefixed_name(key: str, volume: Volume) -> Volume:
    """Return a Compose volume definition renamed to `play_KEY`, unless the volume is external.

    The separate name ensures that cleaning up after a run never deletes a volume with the user's real data.
    """
    return volume if volume.get("external") else {**volume, "name": run_name(key)}


def options_of_folder_volume(folder: PurePath) -> dict[str, str]:
    """Return the `driver_opts` of a volume whose files lie in a folder of the machine."""
    # If `o` is exactly "bind", Compose 2.26 drops the `subpath` and `nocopy` of the volume's mounts.
    return {"type": "none", "o": "bind,rw", "device": str(folder).replace("$", "$$")}


def shared_volume_definitions(key: str, volume: Volume, folder: PurePath) -> tuple[Volume, Volume]:
    """Return two definitions of a shared volume: for the host that stores it, and for the other hosts.

    ``folder`` is where the storing host keeps its volumes.
    """
    if "bind" in volume.get("driver_opts", {}).get("o", "").split(","):
        return volume, volume  # a folder of the real machine, which all hosts see
    plain = {"name": run_name(key), "labels": {**volume.get("labels", {}), SHARED_LABEL: ""}}
    link = {**plain, "driver_opts": options_of_folder_volume(folder / volume["name"] / "_data")}
    return volume if volume.get("external") else plain, link
