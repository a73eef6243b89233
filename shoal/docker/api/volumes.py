"""The calls for volumes, and what they return."""

from collections.abc import Mapping
from urllib.parse import quote

from shoal.docker.api.call import Call, Document, json_as, nothing


class Volume(Document, frozen=True):
    """A volume, as `docker volume inspect` shows it."""

    name: str = ""
    labels: dict[str, str] | None = None
    options: dict[str, str] | None = None


class VolumeList(Document, frozen=True):
    """The volumes of a host."""

    volumes: tuple[Volume, ...] | None = None


def ls(filters: Mapping[str, object] | None = None) -> Call[VolumeList]:
    """List the volumes."""
    return Call("GET", "/volumes", json_as(VolumeList)).with_query(filters=filters)


def inspect(name: str) -> Call[Volume]:
    """Show a volume."""
    return Call("GET", f"/volumes/{quote(name)}", json_as(Volume))


def create(
    name: str, labels: Mapping[str, str] | None, options: Mapping[str, str] | None = None
) -> Call[None]:
    """Create a volume. ``options`` are those of its driver."""
    body = {"Name": name, "Labels": labels}
    if options:
        body["DriverOpts"] = options
    return Call("POST", "/volumes/create", nothing, body)


def remove(name: str, *, force: bool = False) -> Call[None]:
    """Remove a volume. With ``force``, it may be missing."""
    return Call("DELETE", f"/volumes/{quote(name)}", nothing).with_query(force=force)
