"""Migrates the container records stored by Shoal 0.1.0 and 0.2.0.

Those releases stored only the user's options, and looked up image defaults and `--link` targets on each use.
The current format stores all of these. An old record is recognized by its missing ``files`` field.
"""

import hashlib
from functools import partial

from msgspec.structs import replace

from ..errors import InvalidParameter, NotFound
from ..model.container import ContainerRecord, LegacyLinkRecord
from ..model.link import parse_link
from ..runtime import catalogue
from .container_records import ContainerRecordStore
from .defaults import LINKING_MODES, with_image_defaults


async def migrate_containers(records: ContainerRecordStore) -> None:
    """Rewrite each old record in the current format. Raises Unavailable."""
    for container in records.all_newest_first():
        if container.files is None and (image := _find_legacy_built_in_image(container)) is not None:
            await records.update_record(container.id, partial(_migrate_record, image, records))


def _find_legacy_built_in_image(container: ContainerRecord) -> catalogue.Image | None:
    """Return the built-in image used by a container from Shoal 0.1.0 or 0.2.0, or None if none matches.

    Images are matched by the ids that they had in those releases. Matching by name would fail for a container
    that was created from an image id.
    """
    for image in catalogue.IMAGES:
        if container.image_id == "sha256:" + hashlib.sha256(f"shoal image {image.name}".encode()).hexdigest():
            return image
    return None


def _migrate_record(
    image: catalogue.Image, records: ContainerRecordStore, old: ContainerRecord
) -> ContainerRecord:
    record = catalogue.built_in_image_records()[image.id]
    return replace(
        old,
        spec=with_image_defaults(old.spec, record.container_defaults),
        image_id=record.id,
        files=record.root_filesystem_sources,
        links=old.links or _resolve_links(old, records),
    )


def _resolve_links(old: ContainerRecord, records: ContainerRecordStore) -> tuple[LegacyLinkRecord, ...]:
    """Resolve the `--link` options in an old container record to container ids.

    A link to a missing container is kept, so that starting fails just as it did before the migration.
    """
    if old.spec.network_mode not in ("default", *LINKING_MODES):
        return ()
    links: dict[str, LegacyLinkRecord] = {}
    for text in old.spec.links:
        try:
            name, alias = parse_link(text)
        except ValueError:  # those releases did not validate the syntax
            name, _, alias = text.partition(":")
        try:
            target = records.find(name)
            links.setdefault(alias, LegacyLinkRecord(target=target.id, name=target.name, alias=alias))
        except NotFound, InvalidParameter:
            links.setdefault(alias, LegacyLinkRecord(target="", name=name, alias=alias))
    return tuple(links.values())
