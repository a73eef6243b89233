"""Resolves image references on this host, and adds and removes tags. A reference means, in this order:

    1. what was pulled, loaded, built, committed or tagged under this name
    2. the built-in image of this name; for a version such as nginx:1.27, only if Docker Hub is disabled
    3. an image whose id has this prefix

Source: moby daemon/images (image.go, image_delete.go).
"""

import asyncio
import re
from collections.abc import Callable, Collection, Iterable, Sequence

from msgspec.structs import replace

from shoal.kvstore.store import Delete, Put, Transaction

from ..errors import Conflict, InvalidParameter, NotFound
from ..model.container import ContainerRecord
from ..model.ids import short
from ..model.image import ImageRecord, short_digest
from ..model.reference import ImageReference, parse_image_reference
from ..runtime import catalogue
from ..state import keys
from ..state.codec import encode
from ..state.engine_events import EngineEventBus
from ..state.store_cache import StoreCache
from .content import ImageContentStore, UnusedImageCacheEntry

IMAGES_MAX = 1_000
NAMES_MAX = 1_000
"""The maximum number of tags and digests per image."""
_ID = re.compile(r"(?:sha256:)?([0-9a-f]{1,64})")
_PRINTED_ID = re.compile("[0-9a-f]{12}|[0-9a-f]{64}")


NameCheck = Callable[[Sequence[str]], None]
"""Raises Forbidden if the caller may not give an image one of these names."""


def built_in_substitute_for(name: ImageReference) -> catalogue.Image | None:
    """Return the built-in image that can substitute for the named image.

    Return None if there is no such built-in image, or if the name's tag looks like an image id.
    """
    return None if _PRINTED_ID.fullmatch(name.tag) else catalogue.find_built_in_image(name.repository_name)


class Images:
    """Lists, finds, adds and removes the images of a host."""

    def __init__(self, cache: StoreCache, content: ImageContentStore, events: EngineEventBus) -> None:
        self._cache = cache
        self._content = content
        self._events = events
        self._changing = asyncio.Lock()

    def list(self) -> Sequence[ImageRecord]:
        """Return all images on this host: the user's images, newest first, then the built-in images."""
        stored = self._cache.view.images
        own = [image for image in stored.values() if image.id not in catalogue.built_in_image_records()]
        built_in = [
            _with_tags_and_digests(image, stored[image.id].tags_and_digests if image.id in stored else ())
            for image in catalogue.built_in_image_records().values()
        ]
        return [*sorted(own, key=lambda image: -image.created_s), *built_in]

    def get(self, identity: str) -> ImageRecord | None:
        """Return the image with this full id, or None.

        For a built-in image, the result may not list all of the image's tags.
        """
        return self._cache.view.images.get(identity) or catalogue.built_in_image_records().get(identity)

    def find(self, term: str) -> ImageRecord:
        """Find an image by name, id or id prefix. Raises NotFound, InvalidParameter."""
        name, images = parse_image_reference(term), self.list()
        if named := [image for image in images if str(name) in image.tags_and_digests]:
            return named[0]
        built_in = built_in_substitute_for(name)
        if built_in and (name.digest_or_tag == "latest" or not self._content.asks_docker_hub):
            return _with_tags_and_digests(
                next(image for image in images if image.id == built_in.id), [str(name)]
            )
        if digits := _ID.fullmatch(term):
            begun = [image for image in images if image.id.startswith(f"sha256:{digits[1]}")]
            if len(begun) == 1:
                return begun[0]
        raise NotFound(f"No such image: {name}")

    def architecture_of(self, image: ImageRecord) -> str:
        """Return an image's architecture. A built-in base has this host's, as it is made of its programs."""
        description = image.parsed_oci_config
        return self._content.architecture if description.base else description.architecture

    def containers_using(self, image: ImageRecord) -> Sequence[ContainerRecord]:
        """Return the containers created from an image."""
        return [
            container for container in self._cache.view.containers.values() if container.image_id == image.id
        ]

    async def add(
        self, image: ImageRecord, names: Sequence[str], action: str, check: NameCheck | None = None
    ) -> None:
        """Store an image under the given tags and digests, and remove those names from any other image.

        ``action`` is the Docker event to emit, such as "pull" or "tag".
        """
        if check:
            check(names)
        if any(name.endswith(f":{catalogue.TAG}") for name in names):
            raise InvalidParameter(f"the tag {catalogue.TAG} belongs to the images of Shoal: choose another")
        async with self._changing:
            stored = dict(self._cache.view.images)
            named = _with_tags_and_digests(stored.pop(image.id, replace(image, tags=(), digests=())), names)
            if len(stored) >= IMAGES_MAX or len(named.tags_and_digests) > NAMES_MAX:
                raise Conflict(
                    f"a host holds at most {IMAGES_MAX} images with {NAMES_MAX} names each; "
                    "remove some first (docker image prune)"
                )
            self._retain_used_layers(image)
            for other in stored.values():
                if set(names) & set(other.tags_and_digests):
                    await self._write_record(_without_tags_and_digests(other, names))
            await self._write_record(named)
        self._events.emit("image", action, image.id, {"name": names[0] if names else image.id})

    async def add_tag(self, term: str, name: ImageReference, check: NameCheck | None = None) -> None:
        """Add a tag to an image."""
        if name.digest:
            raise InvalidParameter("refusing to create a tag with a digest reference")
        await self.add(self.find(term), [str(name)], "tag", check)

    async def remove(self, term: str, *, force: bool) -> tuple[Sequence[dict[str, str]], int]:
        """Remove a name from an image, and delete the image if that was its last name (`docker rmi`).

        Returns the "Untagged" and "Deleted" entries that `docker rmi` prints, and the number of bytes freed.
        Raises NotFound or Conflict.
        """
        async with self._changing:
            found, name = self.find(term), str(parse_image_reference(term))
            image = self._cache.view.images.get(found.id)
            if image is None or (name in found.tags_and_digests and name not in image.tags_and_digests):
                raise Conflict(f"{term} is built into Shoal, and cannot be removed")
            is_built_in = image.id in catalogue.built_in_image_records()
            users = () if is_built_in else self.containers_using(image)
            lost = _tags_and_digests_to_remove(image, term, users, force=force)
            left = _without_tags_and_digests(image, lost)
            is_deleted = not left.tags_and_digests and (not users or name not in image.tags_and_digests)
            if is_deleted:
                await self._cache.commit_change(lambda _: Transaction((), (Delete(keys.IMAGES + image.id),)))
            else:
                await self._write_record(left)
        report = [{"Untagged": lost_name} for lost_name in lost]
        for lost_name in lost:
            self._events.emit("image", "untag", image.id, {"name": lost_name})
        if is_built_in or not is_deleted:
            return report, 0
        self._events.emit("image", "delete", image.id, {"name": image.id})
        freed = await self.delete_unused_layers(image.root_filesystem_sources.layers)
        report += [{"Deleted": identity} for identity in (image.id, *(layer.id for layer in freed))]
        return report, sum(layer.size for layer in freed)

    async def list_unused_layers(self) -> Sequence[UnusedImageCacheEntry]:
        """List the build cache: the layers and cached data that none of this user's hosts references."""
        async with self._changing:
            self._retain_used_layers()
        return await self._content.list_unused_content()

    async def delete_unused_layers(self, ids: Collection[str]) -> Sequence[UnusedImageCacheEntry]:
        """Delete the layers and cache items with these ids, unless a host uses them.

        Return what was deleted.
        """
        async with self._changing:
            self._retain_used_layers()
        return await self._content.delete_unused_content(ids)

    def _retain_used_layers(self, *new: ImageRecord) -> None:
        view = self._cache.view
        needed = [image.root_filesystem_sources for image in (*view.images.values(), *new)]
        needed += [container.files for container in view.containers.values() if container.files]
        self._content.retain_layers({layer for files in needed for layer in files.layers})

    async def _write_record(self, image: ImageRecord) -> None:
        await self._cache.commit_change(
            lambda _: Transaction((), (Put(keys.IMAGES + image.id, encode(image)),))
        )


def _with_tags_and_digests(image: ImageRecord, names: Iterable[str]) -> ImageRecord:
    every = dict.fromkeys((*image.tags_and_digests, *names))
    tags = tuple(name for name in every if "@" not in name)
    return replace(image, tags=tags, digests=tuple(name for name in every if "@" in name))


def _without_tags_and_digests(image: ImageRecord, names: Collection[str]) -> ImageRecord:
    return _with_tags_and_digests(
        replace(image, tags=(), digests=()), (name for name in image.tags_and_digests if name not in names)
    )


def _tags_and_digests_to_remove(
    image: ImageRecord, term: str, users: Sequence[ContainerRecord], *, force: bool
) -> list[str]:
    """Return the names that `docker rmi TERM` removes from an image. Raises Conflict."""
    name, digits = parse_image_reference(term), short_digest(image.id)
    if str(name) in image.tags_and_digests:
        same = [
            other
            for other in image.tags_and_digests
            if parse_image_reference(other).repository_name == name.repository_name
        ]
        lost = same if [other for other in same if other in image.tags] == [str(name)] else [str(name)]
        if users and not force and len(lost) == len(image.tags_and_digests):
            raise Conflict(
                f'conflict: unable to remove repository reference "{term}" (must force) - '
                f"container {short(users[0].id)} is using its referenced image {digits}"
            )
        return lost
    unable = f"conflict: unable to delete {digits}"
    for user in users:
        if user.state.status in ("running", "paused", "restarting"):
            raise Conflict(
                f"{unable} (cannot be forced) - image is being used by running container {short(user.id)}"
            )
    if len(image.tags) > 1 and not force:
        raise Conflict(f"{unable} (must be forced) - image is referenced in multiple repositories")
    if users and not force:
        raise Conflict(
            f"{unable} (must be forced) - image is being used by stopped container {short(users[0].id)}"
        )
    return [*image.tags_and_digests]
