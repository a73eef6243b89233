"""Makes the root file systems of the built-in images, from real programs.

Each row below shows the names of images and the contents of their root file system:

    host, debian, ubuntu          this machine's /usr and /opt, below a small /etc
    python, traefik/whoami        the same, with a Python interpreter and its packages at their own paths
    nicolaka/netshoot             the same, with the network tools that the machine lacks
    alpine, busybox, hello-world  BusyBox
    nginx, redis and iperf3       BusyBox, with copies of the program and its libraries

None needs a registry or root. A program that the machine lacks is downloaded with apt, if that is allowed.
"""

import asyncio
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from shoal.system.machine.cache import cache_folder

from ..errors import Failed, NodeError
from ..keeper.machine_folders import MachineFolders
from ..model.image import ImageBaseAndLayers
from ..runtime import catalogue
from ..runtime.catalogue import Image
from . import machine, python_image, small_images
from .accounts import write_account_settings
from .interpreter import probe_interpreter
from .layers import build_folder_once, cache_key, write_image_skeleton
from .owned_folders import owned_folders_layer
from .programs import DebianPackageCache, find_busybox, find_init_program, program_version
from .tools import (
    try_unpack_missing_network_tools,
    unpack_missing_network_tools,
    write_network_tools,
    write_whoami_server,
)

IMAGES_CACHE = cache_folder() / "images"
"""Shared by all nodes of a user."""


@dataclass(frozen=True, slots=True)
class ReadOnlyBindMount:
    """A directory of this machine, bind-mounted read-only, nodev and nosuid."""

    source: Path
    destination: str


@dataclass(frozen=True, slots=True)
class MountableRootFileSystem:
    """The root file system of an image: its layers, its bind mounts, and extra environment variables."""

    layers: tuple[Path, ...]
    """The lower directories for overlayfs, top first. They contain a mount point for each bind."""
    binds: tuple[ReadOnlyBindMount, ...]
    environment: tuple[str, ...] = ()
    """Environment variables as NAME=value. The image's own variables take precedence."""
    machine_folders: tuple[Path, ...] = ()
    """The folders of this machine that lie below the layers, at the same paths."""
    owned_folders: Path | None = None
    """The layer that makes their directories writable."""

    @property
    def machine_folders_for_keeper(self) -> MachineFolders:
        """The machine's folders, as the keeper's requests take them."""
        return {"paths": [*map(str, self.machine_folders)], "owned": str(self.owned_folders or "")}


class RootFileSystemProvider:
    """Provides the root file system of any image, whether built-in, pulled or built by the user.

    Built-in images are cached in the directory ``cache``. ``python`` is the interpreter for the image
    "python"; None means the interpreter that runs Shoal.
    """

    def __init__(self, cache: Path, python: Path | None) -> None:
        self._cache, self._python = cache, python
        self.find_layer: Callable[[str], Path] = cache.joinpath
        """Returns the directory of a layer. DiskImageStorage (../images/content.py) sets it."""
        self.downloads = True
        """Whether apt may download a missing program. A node without the internet turns it off."""
        self._shared: Path | None = None

    def keep_built_in_images_in(self, folder: Path) -> None:
        """Build the images in ``folder``, and copy their packages there, so that they outlast the cache."""
        self._cache, self._shared = folder, self._cache

    async def init_program(self) -> Path:
        """Return the program for `docker run --init`. Raises Unavailable."""
        return await asyncio.to_thread(
            find_init_program, self._cache, downloads=self.downloads, shared=self._shared
        )

    async def for_image_files(self, files: ImageBaseAndLayers) -> MountableRootFileSystem:
        """Return the layers and bind mounts that make up an image's root file system.

        If the image is based on a built-in image, the built-in image's layers are included at the bottom.
        """
        base = catalogue.find_built_in_image(files.base)
        below = MountableRootFileSystem((), ())
        if base:
            packages = DebianPackageCache(self._cache, self.downloads, self._shared)
            below = await asyncio.to_thread(_build_root_file_system, base, packages, self._python)
        # overlayfs rejects a directory given twice. Of two equal layers, the upper one hides the other.
        own = [self.find_layer(layer) for layer in dict.fromkeys(reversed(files.layers))]
        if not all(folder.is_dir() for folder in own):
            raise Failed("the files of the image are gone: pull, load or build it again")
        return replace(below, layers=(*own, *below.layers))

    async def for_container(self, image: Image) -> MountableRootFileSystem:
        """Return the root file system for a container that runs this image.

        It consists of the image's layers, plus a top layer with the mount points that every container needs
        (moby: daemon/initlayer).
        """
        tree = await self.for_image_files(image.root_filesystem_sources)
        places = await asyncio.to_thread(build_folder_once, self._cache / "places-1", _write_mount_points)
        return replace(tree, layers=(places, *tree.layers))


def _write_mount_points(folder: Path) -> None:
    for name in ("dev", "etc", "proc", "sys"):
        (folder / name).mkdir()
    for name in (".dockerenv", "etc/hostname", "etc/hosts", "etc/resolv.conf"):
        (folder / name).touch()
    (folder / "etc/mtab").symlink_to("/proc/mounts")


async def builtin_root_file_system(
    image: Image, cache: Path, python: Path | None, *, downloads: bool = True
) -> MountableRootFileSystem:
    """Return the root file system of a built-in image, building it first if it is not cached.

    The directory ``cache`` is shared by all of the user's nodes. ``python`` is the interpreter for the image
    "python", or None to use Shoal's own. If ``downloads`` is false, missing Debian packages are not
    downloaded. Raises Failed or Unavailable, with advice for the user.
    """
    return await asyncio.to_thread(
        _build_root_file_system, image, DebianPackageCache(cache, downloads), python
    )


def prepare_builtin_images(cache: Path, *, downloads: bool = True) -> list[str]:
    """Build all built-in images and fetch the program for `docker run --init`, for later use offline.

    Returns an error message for each image or program that could not be prepared.
    """
    packages = DebianPackageCache(cache, downloads)
    parts: dict[str, Callable[[], object]] = {
        image.name: partial(_build_root_file_system, image, packages, None) for image in catalogue.IMAGES
    }
    parts["network tools"] = partial(unpack_missing_network_tools, packages)
    parts["docker run --init"] = partial(find_init_program, cache, downloads=downloads)
    missing = []
    for name, prepare in parts.items():
        try:
            prepare()
        except (NodeError, OSError) as error:
            missing.append(f"{name}: {error}")
    return missing


def _build_root_file_system(
    image: Image, packages: DebianPackageCache, python: Path | None
) -> MountableRootFileSystem:
    cache = packages.cache
    if image.name in small_images.RECIPES:
        return MountableRootFileSystem((_build_small_image(image, packages),), ())
    if image.name == "python":
        probed = probe_interpreter(python or Path(sys.executable))
        made_of = probed, python_image.other_programs(probed)
        tree = _build_image_from_machine_programs(
            image, cache, partial(python_image.write_python, probed), probed.folders, made_of
        )
        pip = python_image.pip_layer(probed, cache)
        layers = (*tree.layers, pip) if pip else tree.layers
        return replace(tree, layers=layers, environment=python_image.python_environment(probed))
    if image.name == "traefik/whoami":
        probed = probe_interpreter(Path(sys.executable).resolve())  # it needs no packages
        return _build_image_from_machine_programs(
            image, cache, lambda new: write_whoami_server(new, probed), probed.folders, probed
        )
    if image.name == "nicolaka/netshoot":
        tools = try_unpack_missing_network_tools(packages)
        versions = tools.name if tools else "", program_version(find_busybox(packages))
        return _build_image_from_machine_programs(
            image, cache, lambda new: write_network_tools(new, packages, tools), (), versions
        )
    return _build_image_from_machine_programs(image, cache, lambda _: None)


def _build_small_image(image: Image, packages: DebianPackageCache) -> Path:
    if (supplied := supplied_layer_folder(packages.cache, image)).is_dir():
        return supplied
    recipe = small_images.RECIPES[image.name](packages)
    folder = _layer_folder(packages.cache, image, cache_key(recipe.input_versions()))
    return build_folder_once(folder, partial(small_images.write_image, image, recipe))


def supplied_layer_folder(cache: Path, image: Image) -> Path:
    """Return where a guest gets a finished small image. It lacks the programs that make up the cache key."""
    return _layer_folder(cache, image, "supplied")


def _build_image_from_machine_programs(
    image: Image,
    cache: Path,
    add: Callable[[Path], None],
    folders: Sequence[Path] = (),
    made_of: object = None,
) -> MountableRootFileSystem:
    """Build an image that shows this machine's program directories and, read-only, the extra ``folders``.

    ``add`` is called to write further files into the image's layer. The layer is cached, and is rebuilt when
    the value ``made_of`` changes.
    """
    writable, read_only = machine.split_program_folders([*machine.mount_points(), cache.resolve()])
    links = [path for path in read_only if path.is_symlink()]
    binds = [*(path for path in read_only if path not in links), *folders]

    def write(new: Path) -> None:
        write_image_skeleton(new, image)
        machine.copy_machine_files_into_image(new)
        write_account_settings(new)
        for path in (*writable, *binds, *links):
            (place := new / path.relative_to("/")).parent.mkdir(parents=True, exist_ok=True)
            if path in links:
                place.symlink_to(path.readlink())
            elif path.is_dir():
                place.mkdir(exist_ok=True)
            else:
                place.touch()
        add(new)

    key = cache_key(machine.installation_times(), writable, binds, links, made_of)
    return MountableRootFileSystem(
        (build_folder_once(_layer_folder(cache, image, key), write),),
        tuple(ReadOnlyBindMount(path, str(path)) for path in binds),
        machine_folders=tuple(writable),
        owned_folders=owned_folders_layer(cache),
    )


def _layer_folder(cache: Path, image: Image, made_of: str) -> Path:
    return cache / f"{image.name.replace('/', '-')}-{made_of}"
