"""The interfaces to the files of images, and to registries. node/edge/images/ implements them.

All hosts of a user share one layer store. A layer is retained while a host references it, or while it is
covered by a layer lease, which protects layers from deletion for the duration of one operation:

    async with content.open_operation_runner() as lease:
        image = await lease.pull_image(...)   # the lease protects the pulled layers
        await images.add(image)               # now the host references them

All methods raise NodeError. Unavailable means that the registry or the layer store cannot be reached.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol

import msgspec

from ..errors import Failed, NotFound, Unavailable
from ..model.container import ContainerRecord
from ..model.host_resources import DEFAULT_ARCHITECTURE
from ..model.image import ImageBaseAndLayers, ImageRecord, Layer, go_architecture
from ..model.reference import ImageReference

ReportProgress = Callable[[dict[str, Any]], Awaitable[None]]
"""A callback that takes a progress message in the docker CLI's format (moby: pkg/jsonmessage)."""
Notify = Callable[[str], Awaitable[None]]
"""A callback that tells the user why an operation is waiting."""
Folder = str
"""The path of a temporary directory that is deleted when its lease ends."""
Permissions = int | str | None
"""A numeric mode, or a symbolic one such as "u+x,go-w". None keeps the existing permissions."""


class RegistryUnreachable(Unavailable):
    """The connection to a registry could not be established."""


class NotAnImage(NotFound):
    """A name stands for a signature, an attestation or another artifact."""


class TemporaryRegistryFailure(Failed):
    """A registry cannot serve a request now: it limits the rate, has an outage, or has stopped answering."""

    def __init__(self, reason: str, retry_after_s: int | None = None) -> None:
        super().__init__(f"{reason} (try again in {retry_after_s} s)" if retry_after_s else reason)
        self.reason, self.retry_after_s = reason, retry_after_s


@dataclass(frozen=True, slots=True)
class RegistryCredentials:
    """Registry credentials from `docker login`. The CLI sends them with each request; no host stores them."""

    username: str = ""
    password: str = field(default="", repr=False)
    identity_token: str = field(default="", repr=False)
    registry_token: str = field(default="", repr=False)


ANONYMOUS = RegistryCredentials()


@dataclass(frozen=True, slots=True)
class UnusedImageCacheEntry:
    """A layer or other cached data that no host references. A later pull or build may reuse it."""

    id: str
    size: int
    """The size in bytes."""
    created_s: float


@dataclass(frozen=True, slots=True)
class FilesToCopyIntoImage:
    """Files that are to be copied into an image."""

    archive: str
    digest: str
    """The digest of the files' names, modes, owners and contents, but not of their timestamps."""
    matches: int
    """How many paths the pattern matched."""
    is_file: bool
    """Whether the pattern matched a single file, which the copy may rename."""


class CachedBuildStep(msgspec.Struct, frozen=True):
    """The build cache's entry for one step: its creation time and its layer."""

    created: datetime
    layer: Layer | None


class BuildFileManager(Protocol):
    """The file operations of a build: context, COPY sources, RUN mounts and the build cache."""

    async def unpack_context(self, archive: AsyncIterator[bytes]) -> Folder:
        """Unpack a build context's tar archive, which may be compressed, into a new temporary directory."""

    def read(self, folder: Folder, path: str) -> bytes | None:
        """Return the contents of a small file; None if it does not exist."""

    def remove_from_context(self, folder: Folder, path: str) -> None:
        """Delete a previously read file, such as the Dockerfile, from the build context in ``folder``."""

    def write(self, name: str, data: bytes, mode: int) -> Folder:
        """Create a temporary directory that contains one file."""

    async def download(self, url: str, name: str, notify: Notify) -> tuple[Folder, str]:
        """Download a URL into a new temporary directory. Return the directory and the file's digest."""

    async def copy_without_ignored(self, folder: Folder, patterns: Sequence[str]) -> Folder:
        """Return a copy of a directory without the files that match these .dockerignore patterns."""

    async def collect_matching_files(
        self,
        source: Folder | ImageBaseAndLayers,
        pattern: str,
        *,
        extracts: bool,
        parents: bool = False,
        excludes: Sequence[str] = (),
        of_machine: bool = True,
    ) -> FilesToCopyIntoImage:
        """Collect the files and directory contents in ``source`` that match ``pattern``, for COPY or ADD.

        With ``extracts``, matching tar archives are unpacked. ``parents`` and ``excludes`` correspond to the
        flags `--parents` and `--exclude`. Without ``of_machine``, the files that a built-in image shows of
        this machine are left out. Raises NotFound if a path without wildcards is missing.
        """

    async def copy_into_layer(
        self,
        onto: ImageBaseAndLayers,
        selections: Sequence[FilesToCopyIntoImage],
        destination: str,
        owner: str,
        mode: Permissions,
    ) -> Layer | None:
        """Create the layer for a COPY or ADD that puts the selected files into the image ``onto``.

        Returns None if the copy changes nothing.
        """

    async def prepare_bind_mount(self, selection: FilesToCopyIntoImage) -> str:
        """Make a copy of the selected files for `RUN --mount=type=bind`, and return the copy's path.

        The build's container may modify the copy.
        """

    async def prepare_cache_mount(self, name: str, owner: str, mode: int, *, is_shared: bool) -> str:
        """Return the directory of a cache mount, which persists across builds."""

    def find_cached_step(self, key: str) -> CachedBuildStep | None:
        """Look up a step in the build cache, which all hosts share."""

    def save_step_in_cache(self, key: str, step: CachedBuildStep) -> None:
        """Save the result of a build step in the build cache under ``key``."""


class ImageOperationRunner(Protocol):
    """The interface through which one image operation, such as a pull or a build, reads and writes layers.

    Every layer that the operation uses or creates is protected from deletion until the operation ends, as
    with a lease in containerd.
    """

    @property
    def build_files(self) -> BuildFileManager:
        """The file manager for an image build. Its temporary files are deleted when the build ends."""

    def protect_image_layers(self, image: ImageRecord) -> None:
        """Protect an image's layers from deletion until the current operation, such as a build, ends."""

    async def replace_older_versions(self, series: Sequence[str], image: ImageRecord | None = None) -> None:
        """Keep the layers of ``image``, or all of this operation, for later use, and delete old unused ones.

        ``series`` has what all versions of the image have in common, such as a tag.
        """

    async def pull_image(
        self,
        name: ImageReference,
        platform: str,
        credentials: RegistryCredentials,
        report_progress: ReportProgress,
    ) -> ImageRecord:
        """Pull an image from its registry, and return its record, which has a digest but no tag yet."""

    def find_last_pulled_image(self, name: ImageReference, platform: str) -> ImageRecord | None:
        """Return the image that any host most recently pulled under this name, without asking a registry.

        Return None if there was no such pull, or if parts of the image are no longer stored.
        """

    async def push_image(
        self,
        image: ImageRecord,
        name: ImageReference,
        credentials: RegistryCredentials,
        report_progress: ReportProgress,
    ) -> str:
        """Push an image to a registry, and return the digest of the uploaded manifest."""

    async def load_image_archive(self, archive: AsyncIterator[bytes]) -> Sequence[ImageRecord]:
        """Import the images in a `docker save` archive."""

    def export_archive(self, images: Sequence[ImageRecord]) -> AsyncIterator[bytes]:
        """Write images, with their tags, as a tar archive."""

    async def import_layer(self, archive: AsyncIterator[bytes] | str) -> Layer:
        """Create a layer from a tar archive, which is given as a stream or as a URL."""

    async def commit_container_changes(self, container: ContainerRecord) -> Layer | None:
        """Create a layer from a real container's filesystem changes; None if there are none."""


class RegistryClientProtocol(Protocol):
    """A client for one repository of a registry."""

    async def log_in(self) -> None:
        """Verify that the registry accepts this client's credentials."""

    async def list_tags(self) -> Sequence[str]:
        """List the tags of this client's repository in the registry."""

    async def fetch_distribution_info(self) -> dict[str, Any]:
        """Fetch the image's descriptor and platforms from the registry (moby: DistributionInspect)."""


class ImageContentStore(Protocol):
    """The interface to the image layers that all hosts share, and to image registries."""

    architecture: str
    """The machine's CPU architecture, as registries name it."""
    asks_docker_hub: bool
    """Whether the configuration allows pulls from Docker Hub or a mirror."""

    def restricted_for_container(self, check: Callable[[ImageRecord], None]) -> ImageContentStore:
        """Return a restricted view of the image store, for API requests that come from a container.

        Through this view, the container cannot reach registries on the real machine, or reuse the user's
        earlier pulls and build cache. ``check`` is called for each image that is used, and may reject the
        image by raising Forbidden.
        """

    def open_operation_runner(self) -> AbstractAsyncContextManager[ImageOperationRunner]:
        """Begin an operation, such as a pull or a build, whose layers are protected from deletion meanwhile.

        The operation's temporary files are deleted when the context manager exits.
        """

    def connect_to_registry(
        self, name: ImageReference, credentials: RegistryCredentials
    ) -> AbstractAsyncContextManager[RegistryClientProtocol]:
        """Connect to the registry of an image."""

    def retain_layers(self, layers: Collection[str]) -> None:
        """Declare which image layers this host needs, so that they are not deleted from the shared store.

        Each call replaces the previous list.
        """

    async def list_unused_content(self) -> Sequence[UnusedImageCacheEntry]:
        """List the layers and cached data that no host references."""

    async def delete_unused_content(self, ids: Collection[str]) -> Sequence[UnusedImageCacheEntry]:
        """Delete the layers and cache items with these ids, unless they are in use.

        Return the deleted items.
        """


class EmptyImageContentStore:
    """The empty layer store of a host of stubs, which has only built-in images and no registries."""

    asks_docker_hub = False
    _SIMULATED = "a simulated cluster has only built-in images; `shoal up` without --simulated has all"

    def __init__(self, machine: str = DEFAULT_ARCHITECTURE, reason: str = _SIMULATED) -> None:
        self._reason = reason
        self.architecture = go_architecture(machine)

    def restricted_for_container(self, check: Callable[[ImageRecord], None]) -> ImageContentStore:
        return self

    def open_operation_runner(self) -> AbstractAsyncContextManager[ImageOperationRunner]:
        raise Unavailable(self._reason)

    def connect_to_registry(
        self, name: ImageReference, credentials: RegistryCredentials
    ) -> AbstractAsyncContextManager[RegistryClientProtocol]:
        raise Unavailable(self._reason)

    def retain_layers(self, layers: Collection[str]) -> None:
        """Do nothing: there are no layers to retain."""

    async def list_unused_content(self) -> Sequence[UnusedImageCacheEntry]:
        return ()

    async def delete_unused_content(self, ids: Collection[str]) -> Sequence[UnusedImageCacheEntry]:
        return ()
