"""Handles requests about the images that a host has."""

import contextlib
from collections.abc import Sequence

from msgspec.structs import replace

from ...errors import Conflict, InvalidParameter, NotFound
from ...interfaces import Clock
from ...model.image import ImageRecord, short_digest
from ...model.pattern import matches_glob
from ...model.reference import parse_image_reference
from ...runtime import catalogue
from .. import filters as by
from .. import select
from ..backend import EngineApiBackend
from ..docker_json import images as image_json
from ..http import Answer, Request, Response, json_response
from ..router import route
from .networks import parse_until_filter

IMAGE_FILTERS = ("before", "dangling", "label", "reference", "since", "until")


class ImageRoutes:
    """Routes for local images: list, inspect, history, tag, remove, prune and search."""

    def __init__(self, backend: EngineApiBackend, clock: Clock) -> None:
        self._images = backend.images
        self._check_names = backend.limit.check_names if backend.limit else None
        self._clock = clock

    @route("GET", "/images/json")
    async def list_images(self, request: Request) -> Answer:
        """Return the images that the filters select."""
        filters, images = by.parse(request.query_value("filters"), IMAGE_FILTERS), self._images
        dangling, until = (
            by.parse_boolean_filter(filters, "dangling"),
            parse_until_filter(filters, self._clock.wall()),
        )
        chosen = [
            image
            for image in images.list()
            if dangling in (None, not image.tags)
            and select.is_prunable(image.container_defaults.labels, image.created_s, filters, until)
            and all(image.created_s < images.find(term).created_s for term in filters.get("before", ()))
            and all(image.created_s > images.find(term).created_s for term in filters.get("since", ()))
        ]
        if patterns := filters.get("reference"):
            chosen = [
                named
                for image in chosen
                if (named := self._filter_tags_and_digests(image, patterns)).tags_and_digests
            ]
        return json_response([image_json.render_image_list_entry(image) for image in chosen])

    def _filter_tags_and_digests(self, image: ImageRecord, patterns: Sequence[str]) -> ImageRecord:
        """Return a copy of an image's record with only the tags and digests that match a glob pattern.

        This implements `docker images PATTERN`.
        """

        def matches_any_pattern(name: str) -> bool:
            spellings = [name, repository := parse_image_reference(name).repository_name]
            if name.endswith(f":{catalogue.TAG}") and self._images.find(repository).id == image.id:
                spellings.append(f"{repository}:latest")
            return any(matches_glob(pattern, spelling) for pattern in patterns for spelling in spellings)

        return replace(
            image,
            tags=tuple(filter(matches_any_pattern, image.tags)),
            digests=tuple(filter(matches_any_pattern, image.digests)),
        )

    @route("GET", "/images/{name}/json")
    async def inspect_image(self, _request: Request, name: str) -> Answer:
        """Return all data of one image."""
        image = self._images.find(name)
        return json_response(image_json.render_image_inspect(image, self._images.architecture_of(image)))

    @route("GET", "/images/{name}/history")
    async def get_image_history(self, _request: Request, name: str) -> Answer:
        """Handle `docker history`: list the build steps of an image, newest first."""
        return json_response(image_json.render_image_history(self._images.find(name)))

    @route("POST", "/images/{name}/tag")
    async def tag_image(self, request: Request, name: str) -> Answer:
        """Add a tag to an image."""
        await self._images.add_tag(
            name,
            parse_image_reference(request.query_value("repo"), request.query_value("tag")),
            self._check_names,
        )
        return Response(201)

    @route("DELETE", "/images/{name}")
    async def remove_image(self, request: Request, name: str) -> Answer:
        """Handle `docker rmi`: untag an image, and delete it if that was its last name."""
        report, _ = await self._images.remove(name, force=request.query_bool("force"))
        return json_response(report)

    @route("POST", "/images/prune")
    async def prune_images(self, request: Request) -> Answer:
        """Delete the unused untagged images; with the filter dangling=false, all unused images."""
        filters = by.parse(request.query_value("filters"), (*select.PRUNE_FILTERS, "dangling"))
        also_tagged, until = (
            by.parse_boolean_filter(filters, "dangling") is False,
            parse_until_filter(filters, self._clock.wall()),
        )
        removed = []
        for image in self._images.list():
            is_chosen = select.is_prunable(image.container_defaults.labels, image.created_s, filters, until)
            if is_chosen and (also_tagged or not image.tags) and not self._images.containers_using(image):
                with contextlib.suppress(Conflict, NotFound):  # it is built in, or has changed meanwhile
                    removed.append(await self._images.remove(image.id, force=True))
        report = [line for lines, _ in removed for line in lines]
        return json_response(
            {"ImagesDeleted": report or None, "SpaceReclaimed": sum(size for _, size in removed)}
        )

    @route("POST", "/build/prune")
    async def prune_build_cache(self, request: Request) -> Answer:
        """Handle `docker builder prune`: delete the cached image layers that no emulated host uses.

        If the request sets `reserved-space`, up to that many bytes of the newest layers are kept.
        """
        filters = by.parse(request.query_value("filters"), select.PRUNE_FILTERS)
        until, chosen = parse_until_filter(filters, self._clock.wall()), []
        kept_bytes = request.query_int("reserved-space") or request.query_int("keep-storage") or -1
        for entry in sorted(await self._images.list_unused_layers(), key=lambda entry: -entry.created_s):
            kept_bytes -= entry.size
            if kept_bytes < 0 and select.is_prunable({}, entry.created_s, filters, until):
                chosen.append(entry.id)
        freed = await self._images.delete_unused_layers(chosen)
        ids = [short_digest(entry.id) for entry in freed]
        return json_response(
            {"CachesDeleted": ids or None, "SpaceReclaimed": sum(entry.size for entry in freed)}
        )

    @route("GET", "/images/search")
    async def search_images(self, request: Request) -> Answer:
        """Search the names of the built-in images."""
        found = [
            {
                "name": image.name,
                "description": f"built in: {image.description}",
                "star_count": 0,
                "is_official": False,
                "is_automated": False,
            }
            for image in catalogue.IMAGES
            if request.query_value("term") in image.name
        ]
        if not found:
            raise InvalidParameter("docker search finds only built-in images: look at https://hub.docker.com")
        return json_response(found[: request.query_int("limit") or None])
