"""Handles requests that transfer or create images: pull, push, load, save, import, build, commit."""

import contextlib
from collections.abc import AsyncGenerator
from functools import partial

from ... import errors
from ...images.content import NotAnImage, ReportProgress
from ...model.image import unmapped_file_owner_warning
from ...model.reference import parse_image_reference
from .. import parse_image
from ..backend import EngineApiBackend
from ..http import Answer, Request, StreamingResponse, json_response
from ..parse_container import parse_container_spec
from ..parse_image import parse_registry_auth_header
from ..progress import error_as_progress_json, stream_progress, with_build_output_suppressed
from ..router import route
from .files import TAR_TYPE

ON_BUILT_IN = "[Warning] This image is based on the built-in image {}, so it can read files of your machine\n"


class ImageTransferRoutes:
    """Routes for pull, push, login, load, save, import, build and commit."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._transfers = backend.transfers
        self._builder = backend.builder

    @route("POST", "/images/create", streams=True)
    async def pull_image(self, request: Request) -> Answer:
        """Handle `docker pull`, or `docker import` if the request has the query parameter `fromSrc`."""
        if source := request.query_value("fromSrc"):
            archive = request.iter_body_chunks() if source == "-" else source
            options = parse_image.parse_commit_options(request)
            return await stream_progress(partial(self._builder.import_archive, archive, options))
        name, credentials = (
            parse_image_reference(request.query_value("fromImage"), request.query_value("tag")),
            parse_registry_auth_header(request),
        )

        async def work(report_progress: ReportProgress) -> None:
            platform = request.query_value("platform")
            for version in await self._transfers.references_to_pull(name, credentials):
                try:
                    await self._transfers.pull(version, platform, credentials, report_progress)
                except NotAnImage:
                    if version == name:
                        raise
                    await report_progress({"status": f"{version} is no image, and is passed over"})

        return await stream_progress(work)

    @route("POST", "/images/{name}/push")
    async def push_image(self, request: Request, name: str) -> Answer:
        """Push an image to its registry."""
        reference = parse_image_reference(name, request.query_value("tag"))
        return await stream_progress(
            lambda report_progress: self._transfers.push(
                reference, parse_registry_auth_header(request), report_progress
            )
        )

    @route("GET", "/distribution/{name}/json")
    async def inspect_in_registry(self, request: Request, name: str) -> Answer:
        """Look up an image's digest and platforms in its registry, as needed by `docker service create`."""
        try:
            return json_response(
                await self._transfers.fetch_distribution_info(
                    parse_image_reference(name), parse_registry_auth_header(request)
                )
            )
        except errors.Unavailable as error:
            raise errors.Failed(str(error)) from None  # Docker returns 500 here

    @route("POST", "/auth")
    async def log_in(self, request: Request) -> Answer:
        """Verify registry credentials for `docker login`.

        The host does not save them; the docker CLI does.
        """
        fields = request.json_field_reader()
        registry = parse_image.registry_host_from_url(fields.read_string("serveraddress"))
        await self._transfers.log_in(registry, parse_image.parse_auth_config(fields))
        return json_response({"IdentityToken": "", "Status": "Login Succeeded"})

    @route("POST", "/images/load", streams=True)
    async def load_image_archive(self, request: Request) -> Answer:
        """Load the images in a `docker save` archive."""

        async def work(report_progress: ReportProgress) -> None:
            try:
                for image in await self._transfers.load_image_archive(request.iter_body_chunks()):
                    if base := image.root_filesystem_sources.base:
                        await report_progress({"stream": ON_BUILT_IN.format(base)})
                    if warning := unmapped_file_owner_warning(image):
                        await report_progress({"stream": f"{warning}\n"})
                    for line in [f": {tag}" for tag in image.tags] or [f" ID: {image.id}"]:
                        await report_progress({"stream": f"Loaded image{line}\n"})
            except errors.InvalidParameter as error:
                await report_progress(
                    error_as_progress_json(error)
                )  # Docker has already sent status 200 by then

        return await stream_progress(work)

    @route("GET", "/images/get", "/images/{name}/get")
    async def export_images(self, request: Request, *names: str) -> Answer:
        """Handle `docker save`: stream the requested images as a tar archive."""
        pieces = self._transfers.export_archive(names or request.query_values("names"))
        first = await anext(pieces)  # raise any error before the headers are sent

        async def archive_chunks() -> AsyncGenerator[bytes]:
            async with contextlib.aclosing(pieces):
                yield first
                async for piece in pieces:
                    yield piece

        return StreamingResponse(archive_chunks(), {"Content-Type": TAR_TYPE})

    @route("POST", "/build", streams=True)
    async def build(self, request: Request) -> Answer:
        """Build an image."""
        options = parse_image.parse_build_options(request)
        work = partial(self._builder.build, request.iter_body_chunks(), options)
        return await stream_progress(with_build_output_suppressed(work) if request.query_bool("q") else work)

    @route("POST", "/build/cancel", "/session", "/grpc")
    async def refuse_buildkit(self, _request: Request) -> Answer:
        """Reject BuildKit requests, with a message on how to use the classic builder."""
        raise errors.NotImplemented(parse_image.NO_BUILDKIT)

    @route("POST", "/commit")
    async def commit(self, request: Request) -> Answer:
        """Make an image of a container."""
        wanted, options = (
            parse_container_spec(request.json_field_reader()),
            parse_image.parse_commit_options(request),
        )
        return json_response(
            {"Id": await self._builder.commit_container(request.query_value("container"), wanted, options)},
            201,
        )
