"""Chooses what a guest is given of this machine: the project's files, and Shoal's built-in images."""

from __future__ import annotations

import asyncio
import hashlib
import os
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from shoal.guest.archives.cpio import Archive, Writer, cached
from shoal.guest.kernel.build import CACHE
from shoal.guest.messages import BUILT_IN
from shoal.node.containers.host_paths import is_own_path
from shoal.node.edge.builtin_images import machine
from shoal.node.edge.builtin_images.layers import digest
from shoal.node.edge.builtin_images.root_trees import IMAGES_CACHE, RootTree, root_tree
from shoal.node.edge.oci.bind_sources import BindSources
from shoal.node.model.mount import MountPoint
from shoal.node.runtime import catalogue
from shoal.scenario.results.guest_run import WORLD
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.problems import all_programs
from shoal.scenario.worlds.testbed import Unsupported

Outcome = TypeVar("Outcome")
BYTES_MAX = 512 << 20
PAGE = b'<head><meta charset="utf-8"/><meta http-equiv="Content-Security-Policy"'
LEFT_OUT = (".git", "__pycache__", "*.smaller.yaml")
SIGNS = {".html": PAGE, ".xml": f"({WORLD}, seed ".encode(), ".pcapng": b"shoal capture"}
"""What the beginning of a report or a capture has."""
KEPT = ("verdict.json", "verdict.txt", "events.log")
OF_THE_KERNEL = ("proc", "sys", "dev", "shoal")
PACKAGE_LISTS = ("/var/lib/dpkg/status", "/var/lib/rpm", "/var/lib/pacman/local")


def mounted_paths(scenario: Scenario, model: Mapping[str, Any]) -> list[Path]:
    """Return the files and folders of this machine that containers mount. Raises InvalidParameter."""
    paths = {program.files for _, program in all_programs(scenario) if program.files}
    for service in model.get("services", {}).values():
        paths |= {one["source"] for one in service.get("volumes", ()) if one["type"] == "bind"}
    for kind in ("secrets", "configs"):
        paths |= {one["file"] for one in model.get(kind, {}).values() if "file" in one}
    for volume in model.get("volumes", {}).values():
        options = volume.get("driver_opts", {})
        paths |= {options.get("device", "/")} if "bind" in options.get("o", "") else set()
    found = sorted(Path(one) for one in paths if not is_own_path(one) and os.path.exists(one))
    found = [one for one in found if one.parts[1] not in OF_THE_KERNEL]
    mounts = [MountPoint(type="bind", source=str(one), destination="/") for one in found]
    _finished(BindSources(CACHE, Path.home()).check(mounts))
    return found


def _is_output(kept: Path | None, path: Path) -> bool:
    """Return whether Shoal or a tool has written a path. Else each run would change the input of the next."""
    if any(map(path.match, LEFT_OUT)) or path == kept:
        return True
    if path.is_dir() and not path.is_symlink():
        inside = [*path.iterdir()]
        is_kept = {*KEPT} <= {one.name for one in inside}
        return is_kept or (bool(inside) and all(_is_output(kept, one) for one in inside))
    if path.suffix not in SIGNS or not path.is_file():
        return False
    with path.open("rb") as file:
        return SIGNS[path.suffix] in file.read(2048)


def write_files(paths: Iterable[Path], kept: Path | None, write: Callable[[bytes], object]) -> str:
    """Write an archive with copies at the same paths, and return its SHA-256. Raises Unsupported, NodeError.

    ``kept`` is the folder of --keep.
    """
    hashed, size = hashlib.sha256(), 0

    def count(data: bytes) -> None:
        nonlocal size
        if (size := size + len(data)) > BYTES_MAX:
            raise Unsupported(
                f"containers mount more than {BYTES_MAX >> 20} MB, with {path}: put it into an image"
            )
        hashed.update(data)
        write(data)

    writer = Writer(count)
    for path in paths:
        try:
            writer.copy(path.resolve(), path, partial(_is_output, kept))
        except OSError as error:
            raise Unsupported(f"{error.filename} cannot be copied into the guest: {error.strerror}") from None
    writer.close()
    return hashed.hexdigest()


@dataclass(slots=True)
class BuiltIn:
    """Shoal's own images in a guest."""

    archives: list[Archive] = field(default_factory=list)
    shared: list[str] = field(default_factory=list)
    """The folders of this machine from which some of them take their programs."""

    @property
    def state(self) -> str:
        """A hash that changes when this machine gets other programs or Python packages."""
        packages = (path for one in self.shared for path in Path(one).glob("lib/python3*/site-packages"))
        paths = [path for path in (*map(Path, PACKAGE_LISTS), *packages) if path.exists()]
        return digest(self.shared, [path.stat().st_mtime_ns for path in paths]) if self.shared else ""


def built_in(names: Iterable[str], python: Path | None, *, downloads: bool) -> BuiltIn:
    """Make the named images here, where their programs are, and pack them. Raises NodeError."""
    made, shared = BuiltIn(), set[str]()
    for image in (image for image in catalogue.IMAGES if image.name in names):
        tree = _finished(root_tree(image, IMAGES_CACHE, python, downloads=downloads))
        shared |= {bind.destination for bind in tree.binds}
        made.archives += _packed(tree)
    made.shared = sorted(shared)
    return made


def _finished(work: Coroutine[None, None, Outcome]) -> Outcome:
    """Run a coroutine in a thread, because the caller may be running an event loop."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(asyncio.run, work).result()


def _packed(tree: RootTree) -> Iterator[Archive]:
    """Yield a small image whole. One of the machine's programs is made again in the guest, from its /etc."""
    (layer,) = tree.layers
    parts = {layer: f"{BUILT_IN}/{layer.name}"}
    if tree.binds:
        parts = {
            path: f"/{path.relative_to(layer)}"
            for one in machine.ETC
            for path in sorted(layer.glob(f"etc/{one}"))
        }
        parts |= {
            path: f"{BUILT_IN}/{path.name}"
            for path in IMAGES_CACHE.glob("package-*")
            if path.is_dir() and "netshoot" in layer.name
        }

    def fill(write: Callable[[bytes], object]) -> None:
        writer = Writer(write)
        for source, name in parts.items():
            writer.copy(source, name)
        writer.close()

    yield cached(CACHE / f"image-{layer.name}", fill)
