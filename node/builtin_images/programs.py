"""Copies programs and their shared libraries into a built-in image.

A program that is installed on this machine is copied from there. Otherwise its Debian package is downloaded
and unpacked first. None of this needs root, and nothing is installed on the machine.
"""

import functools
import os
import re
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from shoal.system.advice.packages import install_command

from ..errors import Unavailable
from .apt import AptRunner
from .commands import SYSTEM_PATH, output_of
from .layers import build_folder_once, file_version

LIBRARY = re.compile(r"^\s+(?:(\S+) => )?(/\S+|not found)", re.MULTILINE)
"""A line of ldd: "libz.so.1 => /lib/libz.so.1 (0x...)", or "/lib64/ld-linux-x86-64.so.2 (0x...)"."""


@dataclass(frozen=True, slots=True)
class ProgramLocation:
    """The path of an executable that can be copied into an image.

    ``root`` is "/" for an installed program, or else the directory into which its package was unpacked.
    """

    path: Path
    root: Path = Path("/")


@dataclass(frozen=True, slots=True)
class DebianPackageCache:
    """Downloads Debian packages, and keeps them unpacked in the directory ``cache``.

    If ``downloads`` is false, only packages that are already cached are available.
    """

    cache: Path
    downloads: bool = True
    shared: Path | None = None
    """The user's cache, if ``cache`` belongs to a cluster's state. Packages are then copied from there."""

    def ensure_unpacked(self, names: Sequence[str]) -> Path:
        """Return a cached directory with the files of these Debian packages and their missing dependencies.

        The packages are downloaded and unpacked on first use. Raises Unavailable if they cannot be
        downloaded.
        """
        folder = self.cache / f"package-{'+'.join(names)}"
        if self.shared is not None and not folder.is_dir():
            source = DebianPackageCache(self.shared, self.downloads).ensure_unpacked(names)
            return build_folder_once(folder, lambda new: _copy_package(source, new))
        if not (self.downloads or folder.is_dir()):
            raise Unavailable("the internet is turned off")
        return build_folder_once(folder, lambda new: _unpack_with_dependencies(names, new))


def find_installed_program(name: str) -> ProgramLocation | None:
    """Find an installed program in this machine's system directories; return None if it is missing."""
    found = shutil.which(name, path=SYSTEM_PATH)
    return ProgramLocation(Path(found)) if found else None


def find_or_download_program(name: str, package: str, packages: DebianPackageCache) -> ProgramLocation:
    """Locate the program ``name`` on this machine, or else download the Debian package that contains it.

    If the download fails, raises Unavailable with a message that tells the user how to install the package.
    """
    if program := find_installed_program(name):
        return program
    try:
        root = packages.ensure_unpacked([package])
    except Unavailable as error:
        raise type(error)(
            f"it needs {name}, which this machine does not have and cannot download ({error}): "
            f"{install_command(package)}"
        ) from None
    found = shutil.which(name, path=":".join(f"{root}{folder}" for folder in SYSTEM_PATH.split(":")))
    if found is None:
        raise Unavailable(f"the package {package} has no program {name}")
    return ProgramLocation(Path(found), root)


def find_busybox(packages: DebianPackageCache) -> ProgramLocation:
    """Locate BusyBox, or download it. Raises Unavailable."""
    return find_or_download_program("busybox", "busybox-static", packages)


def find_init_program(cache: Path, *, downloads: bool = True, shared: Path | None = None) -> Path:
    """Find the init program for `--init`, which forwards signals and reaps orphans.

    It is statically linked, so it runs in every image. Raises Unavailable.
    """
    found = find_installed_program("docker-init") or find_installed_program("tini-static")
    packages = DebianPackageCache(cache, downloads, shared)
    return (found or find_or_download_program("catatonit", "catatonit", packages)).path


def _copy_package(source: Path, folder: Path) -> None:
    shutil.copytree(source, folder, symlinks=True, dirs_exist_ok=True)


def _unpack_with_dependencies(packages: Sequence[str], folder: Path) -> None:
    apt = AptRunner()
    apt.download_and_unpack(apt.with_dependencies(packages), folder)


def copy_program(program: ProgramLocation, folder: Path, name: str = "") -> None:
    """Copy a program into an image's /usr/bin, and its shared libraries to their usual paths.

    Each library outside libc's directory also gets a symlink there, so that the dynamic loader finds it
    without an ld.so.cache. The image omits that file, because it changes whenever a package is installed.
    """
    target = folder / "usr/bin" / (name or program.path.name)
    shutil.copy(program.path, target)
    copies = []
    for library in _shared_libraries(program):
        inside = program.root if library.is_relative_to(program.root) else Path("/")
        copy = folder / library.relative_to(inside)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if not copy.exists():
            shutil.copy(library, copy)
        copies.append(copy)
    usual = next((copy.parent for copy in copies if copy.name.startswith("libc.so")), folder / "usr/lib")
    for copy in copies:
        if not (usual / copy.name).exists():
            usual.mkdir(parents=True, exist_ok=True)
            (usual / copy.name).symlink_to(os.path.relpath(copy.resolve(), usual.resolve()))


def program_version(program: ProgramLocation) -> list[object]:
    """Return a part of a cache key that changes with any file that ``copy_program`` copies."""
    own = file_version(program.path)
    libraries = _cached_shared_libraries(program, (own, file_version(Path("/etc/ld.so.cache"))))
    return [own, *map(file_version, libraries)]


@functools.lru_cache(64)
def _cached_shared_libraries(program: ProgramLocation, _versions: object) -> Sequence[Path]:
    """List a program's libraries once for each ``_versions``, so that not every container start runs ldd."""
    return _shared_libraries(program)


def _shared_libraries(program: ProgramLocation) -> Sequence[Path]:
    own = {str(path.parent) for path in program.root.glob("**/*.so*")} if program.root != Path("/") else ()
    try:
        variables = {"LD_LIBRARY_PATH": os.pathsep.join(own), "LD_PRELOAD": ""}
        listed = output_of("ldd", program.path, variables=variables)
    except Unavailable as error:
        if "not a dynamic executable" in str(error):
            return ()
        raise
    libraries = LIBRARY.findall(listed)
    if missing := [name for name, path in libraries if path == "not found"]:
        raise Unavailable(f"{program.path.name} needs the library {missing[0]}, which this machine lacks")
    return [Path(path) for _, path in libraries]


def list_busybox_applets(busybox: ProgramLocation) -> Sequence[str]:
    """Return the names of BusyBox's applets."""
    listed = output_of(busybox.path, "--list")
    return [name for name in listed.split() if name != "busybox"]
