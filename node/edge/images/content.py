"""Combines the layer store, the keeper and registries into the image storage of a real node."""

import asyncio
import contextlib
import os
import stat
import time
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Sequence
from pathlib import Path

from yarl import URL

from ...config import NodeConfig
from ...containers.defaults import BUILD_LABEL
from ...errors import Failed, Forbidden, NodeError, Unavailable
from ...images.content import (
    ANONYMOUS,
    Notify,
    RegistryCredentials,
    ReportProgress,
    TemporaryRegistryFailure,
    UnusedImageCacheEntry,
)
from ...keeper.requests import FileRequestHandlers
from ...model.container import ContainerRecord
from ...model.ids import short
from ...model.image import ImageRecord, Layer
from ...model.reference import DOCKER_HUB, ImageReference, is_loopback
from ...runtime.catalogue import image_of_container
from ..oci.runtime import CrunRuntime
from ..oci.seccomp import GO_ARCHITECTURES
from . import archives, retries, web
from .build_files import DiskBuildFileManager
from .old_layers import discard_old_layers
from .places import layer_store_root
from .pull import pull
from .push import push
from .registry import RegistryClient
from .store import LayerStore, LayerUse, ManifestAndConfigCache, NewerFormatError
from .workspace import DISK_FULL, ImageOperationWorkspace

DOCKER_HUB_ADDRESS = "https://registry-1.docker.io"
NO_INTERNET = "this cluster was started with --no-internet or SHOAL_NODE_INTERNET=false"


class DiskImageStorage:
    """Stores a node's image layers on this machine's disk, and connects to registries.

    It implements ImageContentStore (node/images/content.py).
    """

    def __init__(
        self,
        config: NodeConfig,
        runtime: CrunRuntime,
        check: Callable[[ImageRecord], None] | None = None,
        store: LayerStore | None = None,
    ) -> None:
        self.architecture = GO_ARCHITECTURES.get(os.uname().machine, os.uname().machine)
        self.asks_docker_hub = config.internet or bool(config.registry_mirror)
        self.runtime = runtime
        self.check = check
        """Checks that an image may be used. It is set only for requests that come from a container."""
        self.cache_prefix = f"limited:{config.directory.absolute()}:" if check else ""
        self._config = config
        self._store = store or LayerStore(layer_store_root(config), config.directory)
        runtime.trees.find_layer = lambda identity: self._store.folder_for_digest("layer", identity) / "files"

    def restricted_for_container(self, check: Callable[[ImageRecord], None]) -> DiskImageStorage:
        return DiskImageStorage(self._config, self.runtime, check, self._store)

    @contextlib.contextmanager
    def _convert_disk_errors(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            if getattr(error, "number", error.errno) in DISK_FULL:
                raise Failed(
                    f"no space left on device for {self._store.root.parent}: docker system prune frees some"
                ) from None
            raise error if isinstance(error, NodeError) else Failed(str(error)) from None

    @contextlib.asynccontextmanager
    async def open_operation_runner(self) -> AsyncIterator[DiskImageOperationRunner]:
        work = ImageOperationWorkspace(self._store, await self.runtime.get_or_start_keeper())
        with self._convert_disk_errors():
            self._store.create_directories()
            try:
                yield DiskImageOperationRunner(self, work)
            finally:
                await asyncio.shield(work.close())

    @contextlib.asynccontextmanager
    async def connect_to_registry(
        self, name: ImageReference, credentials: RegistryCredentials, *, pushes: bool = False
    ) -> AsyncIterator[RegistryClient]:
        """Connect to the registry of the image ``name``, and yield a client for it.

        As in Docker, plain HTTP and unverified certificates are accepted if the registry is on this machine
        or is listed in the setting insecure_registries.
        """
        if self.check and name.is_local:
            raise Forbidden(f"{name.registry} is on the user's machine, which a container may not reach")
        config = self._config
        is_insecure = name.is_local or name.registry in config.insecure_registries
        addresses = [DOCKER_HUB_ADDRESS if name.registry == DOCKER_HUB else f"https://{name.registry}"]
        if name.registry == DOCKER_HUB and config.registry_mirror and name.path and not pushes:
            addresses, credentials = [config.registry_mirror], ANONYMOUS
            place = config.registry_mirror.partition("//")[2].partition("/")[0]
            is_insecure = place in config.insecure_registries or is_loopback(URL(addresses[0]).host or "")
        elif not (config.internet or name.is_local):
            raise Unavailable(NO_INTERNET)
        elif is_insecure:
            addresses.append(f"http://{name.registry}")
        named = [address for address in addresses if not self.check or address == config.registry_mirror]
        async with web.new_http_session(named, verifies=not is_insecure) as session:
            client = RegistryClient(
                session, name, credentials, ManifestAndConfigCache(self._store, name.repository_name)
            )
            await client.select_base_url(addresses)
            with self._convert_disk_errors():
                try:
                    yield client
                except (*web.BROKEN, ValueError) as error:
                    kind = (
                        Failed
                        if isinstance(error, web.RequestBlocked | ValueError)
                        else TemporaryRegistryFailure
                    )
                    raise kind(
                        f"the registry {name.registry} has failed: {web.describe_connection_error(error)}"
                    ) from None

    def download_url(
        self, url: str, notify: Notify = retries.discard_progress_message
    ) -> AsyncIterator[bytes]:
        """Fetch a file from the internet. Raises Failed."""
        if not self._config.internet:
            raise Failed(f"cannot download {url}: {NO_INTERNET}")
        return web.download(url, notify)

    def retain_layers(self, layers: Collection[str]) -> None:
        with self._convert_disk_errors():
            self._store.retain_layers(layers)

    async def list_unused_content(self) -> Sequence[UnusedImageCacheEntry]:
        return [entry for entry, _ in await self._list_unused_entries_and_folders()]

    async def _list_unused_entries_and_folders(self) -> list[tuple[UnusedImageCacheEntry, Path]]:
        found = []
        with self._convert_disk_errors():
            for identity, folder in self._store.unneeded_folders():
                # It is gone, or not ours to delete.
                with contextlib.suppress(FileNotFoundError, Unavailable, NewerFormatError):
                    if identity.startswith("sha256:"):
                        size = self._store.read(identity).layer.size
                    else:
                        size = await (await self.runtime.get_or_start_keeper()).run_request(
                            FileRequestHandlers.measure, str(folder)
                        )
                    found.append((UnusedImageCacheEntry(identity, size, folder.stat().st_mtime), folder))
        return found

    async def delete_unused_content(self, ids: Collection[str]) -> Sequence[UnusedImageCacheEntry]:
        chosen = (
            [
                (entry, folder)
                for entry, folder in await self._list_unused_entries_and_folders()
                if entry.id in ids
            ]
            if ids
            else []
        )
        if not chosen and not self._store.has_abandoned_temporary_files():
            return ()
        async with self.open_operation_runner():  # closing the lease deletes the files
            return [entry for entry, folder in chosen if self._store.mark_for_deletion(entry.id, folder)]


class DiskImageOperationRunner:
    """Pulls, pushes, loads, saves and commits images, while protecting their layers from deletion.

    It implements ImageOperationRunner (node/images/content.py).
    """

    def __init__(self, content: DiskImageStorage, work: ImageOperationWorkspace) -> None:
        self._content, self._work = content, work
        self._native = f"linux/{content.architecture}"
        self.build_files = DiskBuildFileManager(
            work, content.runtime.trees.for_image_files, content.download_url, content.cache_prefix
        )

    def protect_image_layers(self, image: ImageRecord) -> None:
        if self._content.check:
            self._content.check(image)
        if not all(self._work.find_and_lock_layer(layer.id) for layer in image.layers):
            name = image.tags_and_digests[0] if image.tags_and_digests else image.id
            raise Failed(f"the files of {name} are gone: pull, load or build it again")

    async def replace_older_versions(self, series: Sequence[str], image: ImageRecord | None = None) -> None:
        layers = [layer.id for layer in image.layers] if image else self._work.locked_layers()
        if not layers:
            return
        use = LayerUse(tuple(self._content.cache_prefix + name for name in series), tuple(sorted(layers)))
        # A store that cannot be read or written keeps its layers. `docker system prune` names the error.
        with contextlib.suppress(OSError, NewerFormatError):
            self._work.store.record_use(use)
            await asyncio.to_thread(discard_old_layers, self._work.store, time.time())

    async def pull_image(
        self,
        name: ImageReference,
        platform: str,
        credentials: RegistryCredentials,
        report_progress: ReportProgress,
    ) -> ImageRecord:
        async with self._content.connect_to_registry(name, credentials) as registry:
            wanted = "" if platform == "linux" else platform
            image = await pull(registry, self._work, wanted, self._native, report_progress)
        if self._content.check:
            return image
        tags = [f"{name.repository_name}:{name.tag}"] if name.tag else []  # a service names tag and digest
        for reference in {str(name), *tags, *image.digests}:
            self._work.store.record_pulled_image(reference, wanted or self._native, image)
        return image

    def find_last_pulled_image(self, name: ImageReference, platform: str) -> ImageRecord | None:
        if self._content.check:
            return None
        image = self._work.store.last_pulled_image(
            str(name), self._native if platform in ("", "linux") else platform
        )
        return (
            image
            if image and all(self._work.find_and_lock_layer(layer.id) for layer in image.layers)
            else None
        )

    async def push_image(
        self,
        image: ImageRecord,
        name: ImageReference,
        credentials: RegistryCredentials,
        report_progress: ReportProgress,
    ) -> str:
        self.protect_image_layers(image)
        async with self._content.connect_to_registry(name, credentials, pushes=True) as registry:
            return await push(registry, self._work.store, image, report_progress)

    async def load_image_archive(self, archive: AsyncIterator[bytes]) -> Sequence[ImageRecord]:
        return await archives.load(self._work, archive, self._native)

    def export_archive(self, images: Sequence[ImageRecord]) -> AsyncIterator[bytes]:
        for image in images:
            self.protect_image_layers(image)
        return archives.save(self._work.store, images)

    async def import_layer(self, archive: AsyncIterator[bytes] | str) -> Layer:
        pieces = self._content.download_url(archive) if isinstance(archive, str) else archive
        return await self._work.add_layer(await self._work.save_stream_to_file(pieces), "the archive")

    async def commit_container_changes(self, container: ContainerRecord) -> Layer | None:
        """Create an image layer from the files that a container has changed, ignoring empty mount points."""
        directory = self._content.runtime.container_directory(short(container.id))
        places = [mount.destination for mount in container.mounts]
        files = image_of_container(container).root_filesystem_sources
        tree = await self._content.runtime.trees.for_image_files(files)
        if BUILD_LABEL in container.spec.labels:
            places += [parent for place in places for parent in _missing_parent_folders(place, tree.layers)]
        return await self._work.commit_container_layer(directory, tree, places)


def _missing_parent_folders(path: str, layers: Sequence[Path]) -> Iterator[str]:
    """Yield the parent directories of ``path`` that exist in none of an image's layers.

    The search stops at a parent that is unreadable or is not a directory, such as a symlink.
    """
    for parent in reversed(Path(os.path.normpath(path)).parents[:-1]):
        found = []
        for place in (layer / parent.name for layer in layers):
            try:
                if not stat.S_ISDIR(place.lstat().st_mode):
                    return
                found.append(place)
            except FileNotFoundError:
                continue
            except PermissionError:
                return
        if not (layers := found):
            yield str(parent)
