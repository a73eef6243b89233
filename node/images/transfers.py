"""Transfers images to and from a host: pull, push, load and save."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from typing import Any

from msgspec.structs import replace

from ..errors import InvalidParameter, NodeError, NotFound, Unavailable
from ..interfaces import Telemetry
from ..model.image import ImageRecord, unmapped_file_owner_warning
from ..model.reference import ImageReference, parse_image_reference
from ..runtime import catalogue
from .content import (
    ANONYMOUS,
    ImageContentStore,
    RegistryCredentials,
    RegistryUnreachable,
    ReportProgress,
    TemporaryRegistryFailure,
)
from .images import Images, NameCheck, built_in_substitute_for

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"


class ImageNotFoundOffline(NotFound):
    """The host does not have the image, and no registry is reachable."""


class ImageTransferManager:
    """Moves images between a host, registries and archives. All methods raise NodeError."""

    def __init__(
        self,
        images: Images,
        content: ImageContentStore,
        check_names: NameCheck | None = None,
        telemetry: Telemetry | None = None,
    ) -> None:
        self._telemetry = telemetry
        self._images = images
        self._content = content
        self._check_names = check_names

    def restricted_for_container(self, check: Callable[[ImageRecord], None]) -> ImageTransferManager:
        """Return a restricted copy of this object, for image transfers that a container requests.

        The copy cannot reach registries on the real machine, or reuse the user's earlier pulls. ``check`` is
        called for each image, and may raise Forbidden.
        """
        return ImageTransferManager(
            self._images, self._content.restricted_for_container(check), self._check_names, self._telemetry
        )

    def find_local_image(self, term: str) -> ImageRecord | None:
        """Look up an image on this host by name or id, without pulling it.

        Returns None if it is not found.
        """
        try:
            return self._images.find(term)
        except NotFound:
            return None

    async def pull(
        self,
        name: ImageReference,
        platform: str,
        credentials: RegistryCredentials,
        report_progress: ReportProgress,
    ) -> ImageRecord:
        """Pull an image from its registry, and add it to this emulated host.

        If the registry is unavailable and this host does not have the image yet, use the copy that an earlier
        pull left in the cache shared by all hosts. Failing that, use Shoal's built-in image of the same name.
        """
        before = self.find_local_image(str(name))
        if before is not None and catalogue.can_only_name_built_in_image(name):
            await report_progress({"status": f"Status: Image is up to date for {name}"})
            return before
        is_new, status = (
            before is None or before.id in catalogue.built_in_image_records(),
            "Downloaded newer image",
        )
        try:
            async with self._content.open_operation_runner() as lease:
                try:
                    image = await lease.pull_image(name, platform, credentials, report_progress)
                except (Unavailable, TemporaryRegistryFailure) as error:
                    if not is_new or (earlier := lease.find_last_pulled_image(name, platform)) is None:
                        raise
                    await report_progress({"status": f"{name} is not pulled: {error}"})
                    image, status = earlier, "Using the image of an earlier pull"
                await self._images.add(image, [str(name), *image.digests], "pull")
        except (Unavailable, TemporaryRegistryFailure) as error:
            if not is_new or (
                isinstance(error, TemporaryRegistryFailure) and built_in_substitute_for(name) is None
            ):
                raise
            return await self._built_in_fallback(name, error, report_progress)
        if warning := unmapped_file_owner_warning(image):
            await report_progress({"status": warning})
        await report_progress({"status": f"Digest: {image.digests[0].partition('@')[2]}"})
        status = "Image is up to date" if before and before.id == image.id else status
        await report_progress({"status": f"Status: {status} for {name}"})
        return image

    async def _built_in_fallback(
        self, name: ImageReference, reason: NodeError, report_progress: ReportProgress
    ) -> ImageRecord:
        built_in = built_in_substitute_for(name)
        if built_in is None:
            if self._telemetry is not None:
                self._telemetry.emit("image.missing", image=str(name))
            raise ImageNotFoundOffline(catalogue.describe_missing_image(str(name), str(reason)))
        if self._telemetry is not None and isinstance(reason, TemporaryRegistryFailure | RegistryUnreachable):
            self._telemetry.emit("image.replaced", image=str(name), reason=str(reason))
        if self.find_local_image(str(name)) is None:
            await self._images.add(catalogue.built_in_image_records()[built_in.id], [str(name)], "pull")
        await report_progress({"status": f"{name} is not pulled: {reason}"})
        remedy = f'With a registry, "{catalogue.pull_command(name, built_in)}" gets the original'
        await report_progress({"status": f"Status: {built_in.imitation_warning}. {remedy}"})
        return self._images.find(str(name))

    async def pull_quietly(self, term: str) -> ImageRecord:
        """Pull an image without credentials or progress messages, for example to start a swarm task."""

        async def ignore_progress(_: object) -> None:
            pass

        return await self.pull(parse_image_reference(term), "", ANONYMOUS, ignore_progress)

    async def references_to_pull(
        self, name: ImageReference, credentials: RegistryCredentials
    ) -> Sequence[ImageReference]:
        """Return the references that `docker pull` fetches: all tags if ``name`` has no tag or digest."""
        if name.tag or name.digest:
            return [name]
        try:
            async with self._content.connect_to_registry(name, credentials) as registry:
                return [
                    parse_image_reference(name.repository_name, tag) for tag in await registry.list_tags()
                ]
        except Unavailable:
            return [name]  # the pull will report the error

    async def fetch_distribution_info(
        self, name: ImageReference, credentials: RegistryCredentials
    ) -> dict[str, Any]:
        """Return an image's digest and platforms, so that a service can pin the same image on all hosts."""
        image, built_in = (
            self.find_local_image(str(name)),
            catalogue.find_built_in_image(name.repository_name),
        )
        if image is not None and built_in is not None and image.id == built_in.id:
            return {
                "Descriptor": {"mediaType": MANIFEST_TYPE, "digest": image.id, "size": len(image.document)},
                "Platforms": [{"architecture": self._images.architecture_of(image), "os": "linux"}],
            }
        async with self._content.connect_to_registry(name, credentials) as registry:
            return await registry.fetch_distribution_info()

    async def log_in(self, server: str, credentials: RegistryCredentials) -> None:
        """Check credentials at a registry, "host" or "host:port"."""
        async with self._content.connect_to_registry(ImageReference(server, ""), credentials) as registry:
            await registry.log_in()

    async def push(
        self, name: ImageReference, credentials: RegistryCredentials, report_progress: ReportProgress
    ) -> None:
        """Push an image to its registry. Without a tag, push all tags of the repository."""
        await report_progress({"status": f"The push refers to repository [{name.registry}/{name.path}]"})
        tags = [tag for tag in self._tags_of(name) if not name.tag or tag == str(name)]
        if not tags:
            raise NotFound(f"An image does not exist locally with the tag: {name.repository_name}")
        for tag in tags:
            image = self._images.find(tag)
            if image.root_filesystem_sources.base:
                raise InvalidParameter(
                    f"{tag} needs the built-in image {image.root_filesystem_sources.base}, "
                    "which no registry has: "
                    "bring it to other hosts with docker save and docker load"
                )
            async with self._content.open_operation_runner() as lease:
                digest = await lease.push_image(
                    image, parse_image_reference(tag), credentials, report_progress
                )
                await self._images.add(image, [f"{name.repository_name}@{digest}"], "push")

    async def load_image_archive(self, archive: AsyncIterator[bytes]) -> Sequence[ImageRecord]:
        """Add the images in a `docker save` archive to this host, and return them with their saved tags."""
        async with self._content.open_operation_runner() as lease:
            images = await lease.load_image_archive(archive)
            for image in images:
                if (
                    image.root_filesystem_sources.base
                    and image.root_filesystem_sources.base not in catalogue.built_in_image_names()
                ):
                    raise InvalidParameter(
                        f"this Shoal has no built-in image {image.root_filesystem_sources.base}"
                    )
                await self._images.add(image, image.tags, "load", self._check_names)
                await lease.replace_older_versions(image.tags, image)
            return images

    async def export_archive(self, terms: Sequence[str]) -> AsyncGenerator[bytes]:
        """Yield a tar archive of the named images in chunks, for `docker save`.

        A name without a tag selects every tag of that repository.
        """
        chosen: dict[str, ImageRecord] = {}
        for term in terms:
            name = parse_image_reference(term)
            all_tags = () if name.tag or name.digest else self._tags_of(name)
            for reference in all_tags or [term]:
                image, tag = self._images.find(reference), str(parse_image_reference(reference))
                tags = chosen[image.id].tags if image.id in chosen else ()
                if tag in image.tags and tag not in tags and name.tag != catalogue.TAG:
                    tags = (*tags, tag)
                chosen[image.id] = replace(image, tags=tags)
        async with self._content.open_operation_runner() as lease:
            async for piece in lease.export_archive([*chosen.values()]):
                yield piece

    def _tags_of(self, name: ImageReference) -> Sequence[str]:
        names = (parse_image_reference(tag) for image in self._images.list() for tag in image.tags)
        return [
            str(other)
            for other in names
            if other.repository_name == name.repository_name and other.tag != catalogue.TAG
        ]
