"""Chooses where a node keeps the files of images: with its state, because a cache may be emptied at any time.

Each row below shows a path in that folder and what it holds:

    ids-N/       the layer store (store.py). Its files have the subordinate ids from N on
    built-in/    the built-in images of lasting nodes, and the downloaded packages of which they are made
"""

from pathlib import Path

from shoal.system.machine.cache import cache_folder

from ...config import NodeConfig
from ...keeper import user_ids
from ...keeper.clocks import kernel_supports_clock_faults as is_guest_kernel

FOLDER = "_images"
"""No cluster can have this name."""


def images_folder(config: NodeConfig) -> Path:
    """Return the folder of a node's images. The clusters in one folder share theirs."""
    if config.layer_store:
        return config.layer_store.resolve()
    if is_guest_kernel():  # it gets its images there, and lasts for one run
        return cache_folder() / "layers"
    is_in_cluster = config.store_starter is not None
    directory = config.directory.resolve()
    return (directory.parents[1] if is_in_cluster else directory) / FOLDER


def layer_store_root(config: NodeConfig) -> Path:
    """Return the directory of a node's layer store."""
    return images_folder(config) / f"ids-{user_ids.find().users[-1][1]}"


def built_in_images_folder(config: NodeConfig) -> Path:
    """Return the folder in which a node that lasts builds its built-in images."""
    return images_folder(config) / "built-in"
