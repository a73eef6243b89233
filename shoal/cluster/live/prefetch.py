"""Downloads any missing programs that the README's examples need. It is run by requirements/setup.sh.

A failed download is reported but is not fatal: if Shoal needs the program later, it says what to install.
"""

import os
import shutil
import sys
from pathlib import Path

from shoal.cluster.live import etcd_binary
from shoal.docker import downloads
from shoal.docker.compose.program import compose_binary
from shoal.node.builtin_images import nginx, programs
from shoal.node.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.errors import NodeError
from shoal.scenario.files.node_settings import INTERNET
from shoal.system.machine.cache import cache_folder

PROGRAMS = Path(sys.executable).parent


def _prefetch_etcd() -> None:
    """Also copy what is downloaded into .venv, where the examples find it in the image python."""
    for name in ("etcd", "etcdctl"):
        (PROGRAMS / name).unlink(missing_ok=True)
        program = etcd_binary.find_binary(name)
        if program.is_relative_to(cache_folder()):
            shutil.copy(program, PROGRAMS / name)


def _prefetch_redis() -> None:
    try:
        programs.find_or_download_program(
            "redis-cli", "redis-tools", programs.DebianPackageCache(IMAGES_CACHE)
        )
    except NodeError as error:
        raise type(error)(f"the built-in image redis is not ready, because {error}") from None


def _prefetch_nginx_module() -> None:
    nginx.find_stream_module(programs.DebianPackageCache(IMAGES_CACHE))


def main() -> None:
    """Fill the cache with etcd, Compose, Redis and nginx's module `stream`."""
    # The variable is for clusters. They can do without the internet because the set-up uses it.
    os.environ.pop(INTERNET, None)
    for step in (
        downloads.forget_failed_downloads,
        _prefetch_etcd,
        compose_binary.find_compose,
        _prefetch_redis,
        _prefetch_nginx_module,
    ):
        try:
            step()
        except (etcd_binary.EtcdFailed, compose_binary.ComposeNotFound, NodeError, OSError) as error:
            print(f"Warning: {error}", file=sys.stderr)


if __name__ == "__main__":
    main()
