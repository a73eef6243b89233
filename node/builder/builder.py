"""The three commands that make an image: build, commit and import."""

import contextlib
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from msgspec.structs import replace

from ..containers.containers import Containers
from ..containers.defaults import BUILD_LABEL, image_config_from_spec, with_image_defaults
from ..containers.programs import ContainerProcessApi
from ..errors import Conflict, Failed, InvalidParameter, NotFound, Unavailable
from ..images.content import ImageContentStore, ReportProgress
from ..images.images import Images, NameCheck
from ..images.transfers import ImageTransferManager
from ..interfaces import Clock, Telemetry
from ..model.access import RealMachinePermissions
from ..model.container import ContainerSpec
from ..model.image import (
    HistoryEntry,
    ImageConfig,
    Platform,
    derive_image,
    digest_of,
    empty_image,
    short_digest,
    unmapped_file_owner_warning,
)
from ..model.reference import parse_image_reference
from .account import BuildAccount
from .build import PROXIES, BuildOptions, DockerfileBuild
from .context import BuildContext, open_context
from .inline_dockerfile import refuse_inline_dockerfile
from .running import RunInstructionExecutor
from .settings import apply_dockerfile_changes


@dataclass(frozen=True, slots=True, kw_only=True)
class CommitOptions:
    """Holds the options of `docker commit` and `docker import`."""

    tags: Sequence[str] = ()
    comment: str = ""
    author: str = ""
    changes: Sequence[str] = ()
    """Instructions such as "ENV A=1"."""
    pauses: bool = True


@dataclass(frozen=True, slots=True)
class ImageBuilder:
    """Builds, commits and imports images. The methods return the new image's id, and raise NodeError."""

    images: Images
    transfers: ImageTransferManager
    content: ImageContentStore
    containers: Containers
    programs: ContainerProcessApi
    clock: Clock
    limit: RealMachinePermissions | None = None
    """The access limit for the containers of RUN steps, if the caller is itself a container."""
    check_names: NameCheck | None = None
    telemetry: Telemetry | None = None

    def _now(self) -> datetime:
        return datetime.fromtimestamp(self.clock.wall(), UTC)

    async def build(
        self, archive: AsyncIterator[bytes], options: BuildOptions, report_progress: ReportProgress
    ) -> str:
        """Run `docker build` with the tar stream ``archive`` as the build context; return the image's id."""
        account = BuildAccount()
        try:
            return await self._build(archive, options, report_progress, account)
        except BaseException as error:
            account.record_failure(error)
            raise
        finally:
            if self.telemetry is not None:
                bases, tags = " ".join(account.built_in_bases), " ".join(options.tags)
                self.telemetry.emit("build.ended", outcome=account.outcome, tags=tags, built_in_bases=bases)

    async def _build(
        self,
        archive: AsyncIterator[bytes],
        options: BuildOptions,
        report_progress: ReportProgress,
        account: BuildAccount,
    ) -> str:
        native = Platform("linux", self.content.architecture)
        if options.platform and not native.runs_on_platform(options.platform):
            raise InvalidParameter(
                f"a build for {options.platform} is not supported: this machine is {native}"
            )
        proxies = [f"{name}={value}" for name, value in options.arguments.items() if name.upper() in PROXIES]
        template = replace(options.container, environment=tuple(proxies), access_limit=self.limit)
        async with self.content.open_operation_runner() as lease:
            files = lease.build_files
            folder = await files.unpack_context(archive)
            refuse_inline_dockerfile(files, folder, options.tags, options.labels)
            context = await open_context(files, folder, options.dockerfile)
            runner = RunInstructionExecutor(
                self.containers, self.programs, self.content, lease, template, report_progress
            )
            try:
                image = await DockerfileBuild(
                    options, context, runner, self.transfers, self._now, account
                ).run()
            finally:  # a failed build leaves layers too
                await lease.replace_older_versions(_series_of(options, context))
            await self.images.add(image, options.tags, "create", self.check_names)
        await report_progress({"aux": {"ID": image.id}})
        await report_progress({"stream": f"Successfully built {short_digest(image.id)}\n"})
        for tag in options.tags:
            await report_progress({"stream": f"Successfully tagged {tag}\n"})
        return image.id

    async def commit_container(self, term: str, wanted: ContainerSpec, options: CommitOptions) -> str:
        """Create an image from a container, as `docker commit` does, and return the image's id.

        The image inherits the container's settings, such as its command, unless ``wanted`` overrides them.
        """
        container = self.containers.find(term)
        parent = self.images.find(container.image_id)
        config = apply_dockerfile_changes(
            image_config_from_spec(with_image_defaults(wanted, image_config_from_spec(container.spec))),
            options.changes,
        )
        async with self.content.open_operation_runner() as lease, contextlib.AsyncExitStack() as afterwards:
            if container.runtime == "simulated":
                raise InvalidParameter(f"{container.name} is emulated, so it cannot be committed")
            lease.protect_image_layers(parent)
            if options.pauses and container.state.status == "running":
                with contextlib.suppress(Conflict):  # it has just exited
                    await self.containers.pause(container.id)
                    afterwards.push_async_callback(self._unpause_container, container.id)
            step = HistoryEntry(
                created=self._now(), created_by=" ".join(container.arguments), comment=options.comment
            )
            image = derive_image(
                parent,
                step,
                await lease.commit_container_changes(container),
                config=config,
                author=options.author,
            )
            await self.images.add(replace(image, parent=parent.id), options.tags, "create", self.check_names)
        return image.id

    async def _unpause_container(self, identity: str) -> None:
        with contextlib.suppress(NotFound, Failed):  # it was killed meanwhile
            await self.containers.unpause(identity)

    async def import_archive(
        self, archive: AsyncIterator[bytes] | str, options: CommitOptions, report_progress: ReportProgress
    ) -> str:
        """Create an image from a tar archive, which is given as a stream or as a URL."""
        config = apply_dockerfile_changes(ImageConfig(), options.changes)
        comment = options.comment or f"Imported from {archive if isinstance(archive, str) else '-'}"
        async with self.content.open_operation_runner() as lease:
            layer, step = (
                await lease.import_layer(archive),
                HistoryEntry(created=self._now(), comment=comment),
            )
            image = derive_image(empty_image(self.content.architecture), step, layer, config=config)
            await self.images.add(image, options.tags, "import", self.check_names)
        for line in filter(None, (unmapped_file_owner_warning(image), image.id)):
            await report_progress({"status": line})
        return image.id

    async def clean_up_interrupted_builds(self) -> None:
        """Remove the containers and files left by builds that a crash of this host interrupted."""
        with contextlib.suppress(Unavailable, Failed):  # the next pull or build will report the error
            await self.content.delete_unused_content(())
        for container in self.containers.list():
            if BUILD_LABEL in container.spec.labels:
                await self.containers.remove(container.id, force=True, volumes=True)


def _series_of(options: BuildOptions, context: BuildContext) -> list[str]:
    """Return what a later version of a build has in common with it: a tag, or else its recipe.

    The recipe links builds without a tag, and those that get a new tag each time.
    """
    repositories = sorted({parse_image_reference(tag).repository_name for tag in options.tags})
    settings = sorted(options.arguments.items()), sorted(options.labels.items())
    recipe = repositories, context.dockerfile, options.target, settings
    return [*options.tags, digest_of(repr(recipe).encode())]
