"""Downloads any missing programs that the README's examples need. It is run by requirements/setup.sh.

A failed download is reported but is not fatal: if Shoal needs the program later, it says what to install.
"""

import os
import sys

from shoal.cluster.live import compose_binary, downloads, etcd_binary
from shoal.node.edge.builtin_images import programs
from shoal.node.edge.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.errors import NodeError
from shoal.scenario.files.node_settings import INTERNET


def _prefetch_redis() -> None:
    try:
        programs.find_or_download_program(
            "redis-cli", "redis-tools", programs.DebianPackageCache(IMAGES_CACHE)
        )
    except NodeError as error:
        raise type(error)(f"the built-in image redis is not ready, because {error}") from None


def main() -> None:
    """Fill the cache with etcd, Compose and Redis."""
    # The variable is for clusters. They can do without the internet because the set-up uses it.
    os.environ.pop(INTERNET, None)
    for step in (
        downloads.forget_failed_downloads,
        etcd_binary.choose_etcd_binary,
        compose_binary.find_compose,
        _prefetch_redis,
    ):
        try:
            step()
        except (etcd_binary.EtcdFailed, compose_binary.ComposeNotFound, NodeError, OSError) as error:
            print(f"Warning: {error}", file=sys.stderr)


if __name__ == "__main__":
    main()
