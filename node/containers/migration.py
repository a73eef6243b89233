"""Completes the container records that Shoal 0.1.0 and 0.2.0 have stored.

They hold only what the user said: the image's settings and the targets of links were looked up at each use.
Today's records have both, and the files of their image, by which the two are told apart.
"""

from __future__ import annotations

import hashlib
from functools import partial

from msgspec.structs import replace

from ..errors import InvalidParameter, NotFound
from ..model.container import ContainerRecord, LinkRecord
from ..model.link import parse_link
from ..runtime import catalogue
from .container_records import ContainerRecords
from .defaults import LINKING_MODES, with_image


async def migrate_containers(records: ContainerRecords) -> None:
    """Write each old record again, as `docker create` would write it today. Raises Unavailable."""
    for container in records.all():
        if container.files is None and (image := _image_of(container)) is not None:
            await records.change(container.id, partial(_completed, image, records))


def _image_of(container: ContainerRecord) -> catalogue.Image | None:
    """Find the image by the id that it had then: a user may have named it by that id, too."""
    for image in catalogue.IMAGES:
        if container.image_id == "sha256:" + hashlib.sha256(f"shoal image {image.name}".encode()).hexdigest():
            return image
    return None


def _completed(image: catalogue.Image, records: ContainerRecords, old: ContainerRecord) -> ContainerRecord:
    record = catalogue.records()[image.id]
    return replace(
        old,
        spec=with_image(old.spec, record.config),
        image_id=record.id,
        files=record.files,
        links=old.links or _links(old, records),
    )


def _links(old: ContainerRecord, records: ContainerRecords) -> tuple[LinkRecord, ...]:
    """Find the targets of --link. One that is gone still keeps the container from starting, as it did."""
    links: dict[str, LinkRecord] = {}
    for text in old.spec.links if old.spec.network_mode in ("default", *LINKING_MODES) else ():
        try:
            name, alias = parse_link(text)
        except ValueError:  # these releases did not check the form
            name, _, alias = text.partition(":")
        try:
            target = records.find(name)
            links.setdefault(alias, LinkRecord(target=target.id, name=target.name, alias=alias))
        except (NotFound, InvalidParameter):
            links.setdefault(alias, LinkRecord(target="", name=name, alias=alias))
    return tuple(links.values())
