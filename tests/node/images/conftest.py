"""Clusters and registries for the tests of images."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.node.images.internet import laptop_with_internet
from tests.node.images.making import busybox
from tests.node.images.registries import real_registry
from tests.node.images.terminal import Terminal
from tests.support.session import need_command

PACKAGES = {"docker": "docker.io", "busybox": "busybox-static", "dnsmasq": "dnsmasq-base"}


def _need(*programs: str) -> None:
    for name in ("docker", "crun", "busybox", *programs):
        need_command(name, PACKAGES.get(name, name))


@contextlib.contextmanager
def _cluster(terminal: Terminal, options: str) -> Iterator[Terminal]:
    terminal(f"shoal up -d --no-broker {options}")
    try:
        yield terminal
        assert "node.bug" not in terminal("cat home/default/node-*/node.log")
    finally:
        terminal("shoal down")


@pytest.fixture(scope="package")
def folder() -> Iterator[Path]:
    """A short path, for sockets lie in it."""
    yield (path := Path(tempfile.mkdtemp(prefix="shoal-")))
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture(scope="package")
def sh(folder: Path) -> Iterator[Terminal]:
    """Two hosts without the internet. node-1 has the image `base`, with BusyBox."""
    _need()
    with _cluster(Terminal(folder / "offline"), "--hosts 2") as terminal:
        (folder / "base.tar").write_bytes(busybox())
        terminal(f"docker import -c 'CMD [\"sh\"]' {folder}/base.tar base")
        yield terminal


@pytest.fixture(scope="package")
def registry(folder: Path) -> Iterator[str]:
    _need("docker-registry", "skopeo")
    with real_registry(folder / "registry") as address:
        yield address


@pytest.fixture(scope="package")
def laptop(folder: Path, needs_root: None) -> Iterator[Terminal]:
    """Three hosts with the internet."""
    _need("docker-registry", "skopeo", "dnsmasq", "nginx", "openssl")
    with laptop_with_internet(folder) as terminal, _cluster(terminal, "--host-port 5000"):
        yield terminal
