"""Takes a node's images out of the user's cache, where releases up to 0.8.0 have kept them."""

import asyncio
import contextlib
import os
from pathlib import Path

from shoal.system.machine import durable_files, xdg
from shoal.system.machine.cache import cache_folder

from ...builtin_images.programs import DebianPackageCache
from ...builtin_images.root_trees import IMAGES_CACHE
from ...config import NodeConfig
from ...keeper.layer_requests import LayerRequestHandlers
from ..keeper_client.connection import KeeperClient
from .places import FOLDER, built_in_images_folder, layer_store_root
from .store import LayerStore, NewerFormatError
from .workspace import ImageOperationWorkspace


async def take_over_cached_layers(config: NodeConfig) -> None:
    """Bring the layers that a node needs into its store. Raises NodeError and OSError."""
    if config.layer_store:
        return
    store = LayerStore(layer_store_root(config), config.directory)
    # The first releases ignored XDG_CACHE_HOME.
    for cache in dict.fromkeys((cache_folder(), Path.home() / ".cache/shoal")):
        root = cache / "layers" / store.root.name
        if (
            not os.access(root, os.W_OK)
            or root.resolve() == store.root
            or _move_whole_store(root, store.root)
        ):
            continue
        with contextlib.suppress(NewerFormatError):  # each use of an image reports it
            await _take_own_layers(LayerStore(root, config.directory), store, config.directory)


def _move_whole_store(earlier: Path, root: Path) -> bool:
    """Move the store with its build cache and pulled images, and leave a symlink for all that still use it.

    Other clusters then depend on its new place, so this is only done for the user's usual folder.
    """
    if (
        root.parent != (xdg.state_home() / "shoal" / FOLDER).resolve()
        or root.exists()
        or earlier.is_symlink()
    ):
        return False
    try:
        root.parent.mkdir(mode=0o700, exist_ok=True)
        earlier.rename(root)
    except OSError:  # it lies on another file system, or another node was faster
        return False
    earlier.symlink_to(root)
    durable_files.sync(root.parent)
    return True


async def _take_own_layers(earlier: LayerStore, store: LayerStore, directory: Path) -> None:
    layers = store.own_layers()
    found = [layer for layer in layers if earlier.folder_for_digest("layer", layer).is_dir()]
    if not found or earlier.root.resolve() == store.root:
        return
    missing = [layer for layer in found if not store.folder_for_digest("layer", layer).is_dir()]
    if not missing and not earlier.link_to_own_list.is_symlink():
        return
    store.retain_layers(layers)
    keeper = await KeeperClient.start(directory)
    async with contextlib.AsyncExitStack() as opened:
        opened.callback(keeper.close)
        old, new = ImageOperationWorkspace(earlier, keeper), ImageOperationWorkspace(store, keeper)
        opened.push_async_callback(old.close)
        opened.push_async_callback(new.close)
        for layer in missing:
            source, copy = earlier.folder_for_digest("layer", layer), new.new_folder() / "layer"
            await new.run_keeper_request(LayerRequestHandlers.link_or_copy, str(source), str(copy))
            await asyncio.to_thread(durable_files.sync_file_system, copy)
            new.move_into_store(copy, store.folder_for_digest("layer", layer))
        await asyncio.to_thread(durable_files.sync, store.root)
        # The earlier names go, because programs such as cron and gzip refuse a file with two hard links.
        earlier.link_to_own_list.unlink(missing_ok=True)
        for layer in found:
            earlier.mark_for_deletion(layer, earlier.folder_for_digest("layer", layer))


def take_over_cached_packages(config: NodeConfig) -> None:
    """Keep the downloaded programs that the containers of an earlier release may need. Raises NodeError."""
    kept = built_in_images_folder(config)
    if kept.exists() or not any(config.directory.glob("containers/*")):
        return
    packages = DebianPackageCache(kept, downloads=False, shared=IMAGES_CACHE)
    for lock in IMAGES_CACHE.glob("package-*.lock"):
        if lock.with_suffix("").is_dir():
            packages.ensure_unpacked(lock.stem.removeprefix("package-").split("+"))
