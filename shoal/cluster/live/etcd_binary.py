"""Chooses an etcd binary without known data-loss bugs: one on PATH, or else the distribution's package.

Versions before 3.4.22, and 3.5.0 to 3.5.5, can lose acknowledged writes when a member is killed (etcd:
CHANGELOG/README.md). Shoal never runs them.

Existing data narrows the choice. etcd upgrades its data by one minor version at a time, and no older minor
version can open it afterwards (etcd.io, "Upgrading etcd clusters and applications").
"""

import os
import platform
import shutil
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from shoal.cluster.live.etcd_data import data_directory_version
from shoal.cluster.record import EtcdProgram
from shoal.docker.downloads import DownloadableProgram
from shoal.node.errors import Unavailable
from shoal.system.advice.packages import LinuxDistribution, install_command
from shoal.system.linux.root_advice import as_root
from shoal.system.machine.program_versions import (
    ProgramVersionUnknown,
    Version,
    format_version,
    read_program_version,
)

OLDEST = (3, 4)
"""The oldest supported version of etcd. Older versions do not know the flags that Shoal passes."""
PATCH_BEFORE_UPGRADE: dict[Version, Version] = {(3, 5): (3, 5, 32), (3, 6): (3, 6, 11)}
"""The patch release that must have run on a minor version's data before the next minor version may."""
RELEASES = "https://github.com/etcd-io/etcd/releases"
ADVISED: dict[Version, Version] = {(3, 4): (3, 4, 37), **PATCH_BEFORE_UPGRADE}
"""The release to install for each minor version."""
WITH_OLD_PACKAGE = ("bullseye", "focal", "jammy")
"""Debian 11, and Ubuntu 20.04 and 22.04: their etcd-server is older than 3.4."""
DOWNLOAD = DownloadableProgram("etcd-server", "usr/bin/etcd")
CLIENT_DOWNLOAD = DownloadableProgram("etcd-client", "usr/bin/etcdctl")
NEWER_DOWNLOAD = DownloadableProgram("etcd-server", "usr/bin/etcd", "trixie")
"""etcd 3.5 for Debian 12, whose own 3.4 cannot open the data of that version."""


class EtcdFailed(Exception):
    """An error for the user: why etcd is not available."""


def is_free_of_data_loss_bugs(version: Version) -> bool:
    """Return whether this version of etcd is free of the known data-loss bugs."""
    return (3, 4, 22) <= version < (3, 5) or version >= (3, 5, 6)


def find_binary(name: str = "etcd") -> Path:
    """Return the path of etcd or etcdctl, which is downloaded if it is needed. Raises EtcdFailed."""
    if name == "etcd":
        return choose_etcd_binary().path
    if found := next(_programs_on_path(name), None):  # a client loses no data, whatever its version
        return found
    try:
        return _download(CLIENT_DOWNLOAD, downloads=True)
    except Unavailable as error:
        system = LinuxDistribution.current()
        remedy = install_command("etcd-client") if _has_package(system) else _makers_command(max(ADVISED))
        raise EtcdFailed(f"{name} is not installed, and {error}: {remedy}") from None


def choose_etcd_binary(*data: Path, last: EtcdProgram | None = None, downloads: bool = True) -> EtcdProgram:
    """Choose the etcd binary to run on the data directories ``data``, which may be empty. Raises EtcdFailed.

    ``last`` is the etcd that has run on them last, if that is known. The distribution's package is downloaded
    if it is needed, unless ``downloads`` or SHOAL_NODE_INTERNET is false. The data's minor version is
    preferred to the next one, from which there is no way back.
    """
    minors = written_minor_versions(data)
    written = max(minors, default=())
    may_upgrade = len(minors) == 1 and (last.version if last else ()) >= PATCH_BEFORE_UPGRADE.get(written, ())
    system = LinuxDistribution.current()
    package = NEWER_DOWNLOAD if system.codename == "bookworm" and written == (3, 5) else DOWNLOAD
    search = _EtcdBinaryFinder(last.path if last else None, package, downloads=downloads)
    chosen = search.find(lambda version: not written or version[:2] == written)
    if chosen is None and may_upgrade:
        chosen = search.find(lambda version: version[:2] == (written[0], written[1] + 1))
    if chosen:
        return chosen
    found = "; ".join(search.reasons.values())
    if not written:
        raise EtcdFailed(f"there is no etcd that Shoal can run ({found}): {install_instructions(system)}")
    raise EtcdFailed(
        f"etcd {format_version(written)} has written {data[0]}, and no etcd here is safe for that data "
        f"({found}): {_makers_command(written)}"
    )


def written_minor_versions(data: Iterable[Path]) -> set[Version]:
    """Return the versions (major, minor) that have written these data directories. Raises EtcdFailed."""
    try:
        versions = {data_directory_version(directory) for directory in data}
    except OSError as error:
        raise EtcdFailed(f"etcd's data in {error.filename} cannot be read: {error.strerror}") from None
    return {version for version in versions if version >= OLDEST}  # new members begin by agreeing on 3.0


class _EtcdBinaryFinder:
    """Searches for a sound etcd binary whose version fits, and records why candidates are rejected."""

    def __init__(self, last: Path | None, package: DownloadableProgram, *, downloads: bool) -> None:
        self._last, self._package, self._downloads = last, package, downloads
        self.reasons: dict[Path, str] = {}

    def find(self, fits: Callable[[Version], bool]) -> EtcdProgram | None:
        for path in self._candidates():
            try:
                version = read_program_version(path)
            except ProgramVersionUnknown as error:
                self.reasons[path] = str(error)
                continue
            self.reasons[path] = f"{path} has version {format_version(version)}"
            if not is_free_of_data_loss_bugs(version):
                self.reasons[path] += ", which can lose acknowledged writes"
            elif fits(version):
                return EtcdProgram(path, version)
        return None

    def _candidates(self) -> Iterator[Path]:
        yield from _programs_on_path("etcd")
        if self._last is not None and _is_trusted(self._last):
            yield self._last
        try:
            yield _download(self._package, downloads=self._downloads)
        except Unavailable as error:
            self.reasons[self._package.unpack_folder] = str(error)


def _download(program: DownloadableProgram, *, downloads: bool) -> Path:
    """Return a program of the distribution's package, from the cache if it is there. Raises Unavailable."""
    system = LinuxDistribution.current()
    if not (system.has_apt and _has_package(system)):
        raise Unavailable(f"Shoal can download no etcd for {system.name}")
    return program.find_or_download(downloads=downloads)


def _is_trusted(path: Path) -> bool:
    """Return whether a file exists, and whether it and all folders above it belong to the user or to root.

    A program may have been in /tmp, where another user can create the same path after a reboot.
    """
    try:
        return all(part.lstat().st_uid in (0, os.getuid()) for part in (path, *path.parents))
    except OSError:
        return False


def _programs_on_path(name: str) -> Iterator[Path]:
    for folder in os.get_exec_path():
        # Never run a file from the working directory.
        if os.path.isabs(folder) and (found := shutil.which(name, path=folder)):
            yield Path(found)


def _has_package(system: LinuxDistribution) -> bool:
    return system.family not in ("", "arch") and system.codename not in WITH_OLD_PACKAGE


def _makers_command(minor: Version) -> str:
    """Return the shell command that installs the makers' etcd and etcdctl of a minor version."""
    version = f"v{format_version(ADVISED.get(minor, (*minor, 0)))}"
    processor = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    name = f"etcd-{version}-linux-{processor}"
    return (
        f"mkdir -p ~/.local/bin && curl -fsSL {RELEASES}/download/{version}/{name}.tar.gz | "
        f"tar -xz -C ~/.local/bin --strip-components 1 {name}/etcd {name}/etcdctl && "
        "export PATH=~/.local/bin:$PATH"
    )


def install_instructions(system: LinuxDistribution) -> str:
    """Return the command that installs an etcd without the data-loss bugs on this system."""
    if not _has_package(system):
        return _makers_command(max(ADVISED))
    command = install_command("etcd-server", "etcd-client", system=system)
    disable = as_root("systemctl disable --now etcd", in_image="")  # Debian's package starts a service
    return f"{command} && {disable}" if disable and system.has_apt else command
