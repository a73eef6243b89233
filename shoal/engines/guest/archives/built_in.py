"""Packs Shoal's built-in images for a guest, and lists the real machine's folders that they mount."""

import asyncio
import stat
import sys
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from shoal.engines.guest.archives.cpio import CachedArchive, CpioWriter, get_or_create_cached_archive
from shoal.engines.guest.inputs import RunInputHash, sha256_of_values
from shoal.engines.guest.kernel.build import CACHE
from shoal.engines.guest.messages import BUILT_IN
from shoal.node.builtin_images import machine
from shoal.node.builtin_images.interpreter import probe_interpreter
from shoal.node.builtin_images.owned_folders import SUPPLIED, owned_folders_layer
from shoal.node.builtin_images.programs import DebianPackageCache, find_installed_program
from shoal.node.builtin_images.python_image import pip_layer
from shoal.node.builtin_images.root_trees import (
    IMAGES_CACHE,
    MountableRootFileSystem,
    builtin_root_file_system,
    supplied_layer_folder,
)
from shoal.node.builtin_images.tools import try_unpack_missing_network_tools
from shoal.node.runtime import catalogue

PACKAGE_LISTS = ("/var/lib/dpkg/status", "/var/lib/rpm", "/var/lib/pacman/local")


@dataclass(slots=True)
class BuiltInImageArchives:
    """The archived built-in images for a guest, and the real machine's folders that those images mount."""

    archives: dict[str, CachedArchive] = field(default_factory=dict)
    shared: list[str] = field(default_factory=list)
    """The folders of this machine from which some built-in images take their programs."""

    def input_hashes_for_replay(self) -> Iterator[RunInputHash]:
        """Yield a named hash for each built-in image, so that a replay can tell which image has changed.

        If the images mount this machine's programs, another hash covers the machine's installed packages.
        """
        for name, archive in self.archives.items():
            yield RunInputHash("images", f"the built-in image {name}", archive.digest)
        if self.shared:
            paths = [path for path in map(Path, PACKAGE_LISTS) if path.exists()]
            for folder in self.shared:
                paths += sorted(Path(folder).glob("lib/python3*/site-packages"))
            folders = [archive.digest for archive in pack_owned_folders(self.shared)]
            state = sha256_of_values(self.shared, folders, [path.stat().st_mtime_ns for path in paths])
            yield RunInputHash("machine", "shared", state, f"the programs in {', '.join(self.shared)}")


def pack_built_in_images(
    names: Collection[str], python: Path | None, *, downloads: bool
) -> BuiltInImageArchives:
    """Assemble the named built-in images on this machine, and pack them into archives. Raises NodeError."""
    images, shared = BuiltInImageArchives(), set[str]()
    for image in catalogue.IMAGES:
        if image.name in names:
            making = builtin_root_file_system(image, IMAGES_CACHE, python, downloads=downloads)
            with ThreadPoolExecutor(1) as thread:  # the caller may be running an event loop
                tree = thread.submit(asyncio.run, making).result()
            images.archives[image.name] = _pack_image(image, tree)
            if tree.owned_folders:
                tops = machine.program_folders()
                others = [
                    bind.source for bind in tree.binds if not any(map(bind.source.is_relative_to, tops))
                ]
                shared |= {*map(str, tops), *map(str, others)}
    if "python" in names:
        for archive in pack_pip(python or Path(sys.executable)):
            images.archives["python, in its pip"] = archive
    images.shared = sorted(shared)
    return images


def pack_owned_folders(shared: Collection[str]) -> list[CachedArchive]:
    """Pack the directories that make the machine's folders writable in images, for a guest with ``shared``.

    Raises NodeError.
    """
    archives = []
    for top in machine.program_folders():
        if str(top) in shared and (copy := owned_folders_layer(IMAGES_CACHE) / top.name).is_dir():
            parts = {copy: f"{BUILT_IN}/{SUPPLIED}{top}"}
            archives.append(_pack_parts(f"{copy.parent.name}-{top.name}", parts))
    return archives


def pack_pip(python: Path) -> list[CachedArchive]:
    """Pack the pip that the image python adds to an interpreter without one. Raises NodeError.

    A guest that lacks this archive compiles pip itself, which is slow.
    """
    layer = pip_layer(probe_interpreter(python), IMAGES_CACHE)
    return [_pack_parts(layer.name, {layer: f"{BUILT_IN}/{layer.name}"})] if layer else []


def _pack_image(image: catalogue.Image, tree: MountableRootFileSystem) -> CachedArchive:
    """Pack a built-in image into a cached cpio archive.

    Some images show the programs of this machine. For such an image, only its files in /etc and any
    downloaded packages are packed, and the guest assembles the rest.
    """
    layer = tree.layers[0]
    parts = {layer: str(supplied_layer_folder(Path(BUILT_IN), image))}
    if tree.owned_folders:
        parts = {
            path: f"/{path.relative_to(layer)}"
            for pattern in machine.ETC
            for path in sorted(layer.glob(f"etc/{pattern}"))
        }
    if "netshoot" in layer.name:
        for package in _packages_of_netshoot():
            parts[package] = f"{BUILT_IN}/{package.name}"
    return _pack_parts(layer.name, parts)


def _pack_parts(layer_name: str, parts: Mapping[Path, str]) -> CachedArchive:
    """Pack files and folders, each under its path in the guest, unless this layer is packed already."""

    def write_archive(write: Callable[[bytes], object]) -> None:
        writer = CpioWriter(write, mode_of=_normalize_group_write_bit)
        for source, name in parts.items():
            writer.add_file_or_folder(source, name)
        writer.close()

    return get_or_create_cached_archive(CACHE / f"image-{layer_name}", write_archive)


def _packages_of_netshoot() -> Iterator[Path]:
    """Yield the folders of the downloaded packages from which the netshoot image was assembled."""
    packages = DebianPackageCache(IMAGES_CACHE, downloads=False)
    if tools := try_unpack_missing_network_tools(packages):
        yield tools
    if not find_installed_program("busybox"):
        yield packages.ensure_unpacked(["busybox-static"])


def _normalize_group_write_bit(mode: int) -> int:
    return mode if mode & stat.S_IWOTH else mode & ~stat.S_IWGRP
