"""The interfaces to the files of images, and to registries. node/edge/images/ implements them.

All hosts of a user share one store of layers. A layer stays while a host keeps it, or a lease holds it:

    async with content.lease() as lease:      nobody can delete what this work finds or makes
        image = await lease.pull(...)
        await images.add(image)               now the host keeps it

All methods raise NodeError. Unavailable means that no registry, or no store, is in reach.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol

import msgspec

from ..errors import Failed, Unavailable
from ..model.container import ContainerRecord
from ..model.image import ImageFiles, ImageRecord, Layer
from ..model.reference import Reference

ReportProgress = Callable[[dict[str, Any]], Awaitable[None]]
"""Takes a message about progress, as the docker command reads it (moby: pkg/jsonmessage)."""
Folder = str
"""The path of files that exist as long as their lease."""
Permissions = int | str | None
"""A number, or a change such as "u+x,go-w". None leaves them as they are."""


class RateLimited(Failed):
    """A registry has had too many requests."""


@dataclass(frozen=True, slots=True)
class Credentials:
    """What `docker login` has saved. The docker command sends it with each request; no host keeps it."""

    username: str = ""
    password: str = field(default="", repr=False)
    identity_token: str = field(default="", repr=False)
    registry_token: str = field(default="", repr=False)


ANONYMOUS = Credentials()


@dataclass(frozen=True, slots=True)
class Unused:
    """Files that no host keeps. A later pull or build may find them."""

    id: str
    size: int
    """Bytes."""
    created_s: float


@dataclass(frozen=True, slots=True)
class Selection:
    """Files that are to be copied into an image."""

    archive: str
    digest: str
    """Of names, modes, owners and contents, but not of times."""
    matches: int
    """How many paths the pattern has named."""
    is_file: bool
    """It named one file, which can get another name."""


class BuiltStep(msgspec.Struct, frozen=True):
    """What the cache knows of one step of a build."""

    created: datetime
    layer: Layer | None


class BuildFiles(Protocol):
    """Does what a build needs with files."""

    async def receive(self, archive: AsyncIterator[bytes]) -> Folder:
        """Unpack a tar archive, which may be compressed."""

    def read(self, folder: Folder, path: str) -> bytes | None:
        """Return a small file; None if there is none."""

    def remove(self, folder: Folder, path: str) -> None:
        """Delete a file that `read` has returned."""

    def write(self, name: str, data: bytes, mode: int) -> Folder:
        """Make a folder with one file."""

    async def download(self, url: str, name: str) -> tuple[Folder, str]:
        """Make a folder with one file from the internet. Return its digest, too."""

    async def select(self, source: Folder | ImageFiles, pattern: str, *, extracts: bool) -> Selection:
        """Choose files, and the contents of folders. ``extracts``: tar archives count as folders.

        Raises NotFound if a path without wildcards does not exist.
        """

    async def copy(
        self,
        onto: ImageFiles,
        selections: Sequence[Selection],
        destination: str,
        owner: str,
        mode: Permissions,
    ) -> Layer | None:
        """Make the layer that adds files to an image; None if nothing changes."""

    async def bind_source(self, selection: Selection) -> str:
        """Return the path of a copy that a container may mount and change."""

    async def cache_source(self, name: str, owner: str, mode: int, *, is_shared: bool) -> str:
        """Return a folder that keeps its files from build to build."""

    def recall(self, key: str) -> BuiltStep | None:
        """Find a step that was built before, on any host."""

    def remember(self, key: str, step: BuiltStep) -> None:
        """Put a step into the cache."""


class Lease(Protocol):
    """Moves layers into and out of the store, and protects them meanwhile (containerd: leases)."""

    @property
    def build_files(self) -> BuildFiles:
        """What a build needs."""

    def hold(self, image: ImageRecord) -> None:
        """Protect the layers of an image."""

    async def pull(
        self, name: Reference, platform: str, credentials: Credentials, report_progress: ReportProgress
    ) -> ImageRecord:
        """Fetch an image. It has one digest, and no tag."""

    def last_pulled(self, name: Reference, platform: str) -> ImageRecord | None:
        """Return what `pull` has last returned on any host; None if the store does not have all of it."""

    async def push(
        self, image: ImageRecord, name: Reference, credentials: Credentials, report_progress: ReportProgress
    ) -> str:
        """Send an image to a registry. Return its digest there."""

    async def load(self, archive: AsyncIterator[bytes]) -> Sequence[ImageRecord]:
        """Read what `docker save` has written."""

    def save(self, images: Sequence[ImageRecord]) -> AsyncIterator[bytes]:
        """Write images, with their tags, as a tar archive."""

    async def import_layer(self, archive: AsyncIterator[bytes] | str) -> Layer:
        """Make a layer of a tar archive, or of the one at a URL."""

    async def commit(self, container: ContainerRecord) -> Layer | None:
        """Make a layer of what a real container has written; None if that is nothing."""


class Registry(Protocol):
    """Answers questions about one repository of a registry."""

    async def log_in(self) -> None:
        """Check the credentials."""

    async def tags(self) -> Sequence[str]:
        """List the tags."""

    async def describe(self) -> dict[str, Any]:
        """Return "Descriptor" and "Platforms" of the image (moby: DistributionInspect)."""


class Content(Protocol):
    """Keeps the layers of images, and reaches registries."""

    architecture: str
    """Of this machine, as registries name it."""
    asks_docker_hub: bool
    """Whether the settings let it try Docker Hub, or a mirror."""

    def lease(self) -> AbstractAsyncContextManager[Lease]:
        """Begin some work with layers. Its temporary files go at its end."""

    def registry(self, name: Reference, credentials: Credentials) -> AbstractAsyncContextManager[Registry]:
        """Connect to the registry of an image."""

    def keep(self, layers: Collection[str]) -> None:
        """Say which layers this host needs from now on."""

    async def unused(self) -> Sequence[Unused]:
        """List what no host needs."""

    async def free(self, ids: Collection[str]) -> Sequence[Unused]:
        """Delete these layers, or other things that `unused` lists, if nobody needs them. Return those."""


class NoContent:
    """Has no layers: a simulated world has only built-in images. See Content."""

    architecture = "amd64"
    asks_docker_hub = False
    _REASON = "a simulated cluster has only built-in images; `shoal up` without --simulated has all"

    def lease(self) -> AbstractAsyncContextManager[Lease]:
        """See Content."""
        raise Unavailable(self._REASON)

    def registry(self, name: Reference, credentials: Credentials) -> AbstractAsyncContextManager[Registry]:
        """See Content."""
        raise Unavailable(self._REASON)

    def keep(self, layers: Collection[str]) -> None:
        """See Content."""

    async def unused(self) -> Sequence[Unused]:
        """See Content."""
        return ()

    async def free(self, ids: Collection[str]) -> Sequence[Unused]:
        """See Content."""
        return ()
