"""Sets up the runtime of a node's real containers, and the folders of its images."""

import asyncio

from ..builtin_images.root_trees import IMAGES_CACHE
from ..config import NodeConfig
from ..interfaces import Telemetry
from .images.earlier_stores import take_over_cached_layers, take_over_cached_packages
from .images.places import built_in_images_folder
from .oci.runtime import CrunRuntime

OPEN_TO_ALL = (
    "engine_address lets everybody who reaches it control this host. With the setting certificates it "
    "answers only those who have one, and real programs run. For such a cluster, run "
    '"docker compose up --wait" in the root of Shoal\'s clone'
)


def has_unauthenticated_tcp_api(config: NodeConfig) -> bool:
    """Return whether anybody who reaches the node can use its Engine API."""
    return bool(config.engine_address) and config.certificates is None


def make_runtime(config: NodeConfig, telemetry: Telemetry) -> CrunRuntime:
    """Create the node's runtime. It refuses all programs if the Engine API is open to everybody."""
    log = config.directory / "keeper.log"
    runtime = CrunRuntime(
        config.directory,
        IMAGES_CACHE,
        config.python,
        lambda: telemetry.emit("keeper.crashed", log=log),
        lambda reason: telemetry.emit("fabric.away", reason=reason),
    )
    runtime.trees.downloads = config.internet
    if has_unauthenticated_tcp_api(config):
        runtime.mark_unavailable(OPEN_TO_ALL)
    return runtime


async def prepare_storage(config: NodeConfig, runtime: CrunRuntime, *, is_durable: bool) -> None:
    """Make the files of a node's images independent of the cache. Raises NodeError and OSError."""
    runtime.is_durable = is_durable
    await take_over_cached_layers(config)
    if is_durable:  # a single run builds them in the cache, where later runs find them
        await asyncio.to_thread(take_over_cached_packages, config)
        runtime.trees.keep_built_in_images_in(built_in_images_folder(config))
