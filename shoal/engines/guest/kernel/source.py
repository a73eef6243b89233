"""Fetches the Linux source: a pinned release, the distribution's package, or a path given by the user."""

import hashlib
import http.client
import os
import re
import shutil
import subprocess
import tarfile
import urllib.request
from dataclasses import dataclass
from pathlib import Path

from shoal.engines.progress import Progress
from shoal.node.builtin_images.commands import output_of
from shoal.node.errors import Failed, InvalidParameter, Unavailable
from shoal.system.advice.packages import install_command
from shoal.system.linux.root_advice import is_in_image
from shoal.system.machine import timeouts

VARIABLE = "SHOAL_KERNEL_SOURCE"
DISTRIBUTION = "distribution"
OLDEST = 6, 12
PINNED = "linux-source-7.2_7.2.13-1_all.deb"
PINNED_BYTES = 164_108_840
PINNED_SHA256 = "30a8c5fc63f9028a62e6d7b3f7f43bee67425dbce2a05fceba83f9b87c92083d"
ADDRESSES = (
    f"http://deb.debian.org/debian/pool/main/l/linux/{PINNED}",
    "http://snapshot.debian.org/file/60368f43b412a8b7a3d89caf48222aaa1c434364",
)
"""The download URLs. Debian's snapshots keep versions that its archive drops. The hash makes HTTP safe."""
OTHERS = f"set {VARIABLE} to {DISTRIBUTION}, or to a folder or archive with Linux 6.12 or newer"
STALL_S, APT_S = 30, 3600
AR_START, AR_HEADER = 8, 60


@dataclass(frozen=True, slots=True)
class KernelSource:
    """Says where to get the Linux source code for the guest kernel.

    ``given`` is "" for the release that Shoal pins, the constant DISTRIBUTION for the source package of this
    machine's distribution, or a path.
    """

    given: str = ""

    @classmethod
    def from_environment(cls) -> KernelSource:
        """Return the kernel source that the variable SHOAL_KERNEL_SOURCE selects."""
        given = os.environ.get(VARIABLE, "")
        return cls(given if given in ("", DISTRIBUTION) else os.path.abspath(given))

    @property
    def cache_key_part(self) -> str:
        """The part of the kernel's cache key that identifies this source."""
        return self.given or PINNED_SHA256

    def __str__(self) -> str:
        pinned = f"Debian's {PINNED.split('_')[0]} (a download of {PINNED_BYTES / 1e6:.0f} MB)"
        return {"": pinned, DISTRIBUTION: "your distribution's package linux-source"}.get(
            self.given, self.given
        )

    def check_is_available(self, *, downloads: bool) -> None:
        """Raise NodeError if the source is neither on this machine nor an allowed download."""
        if self.given == DISTRIBUTION:
            if _find_installed_distro_source() is None:
                _choose_distro_package(downloads=downloads)
        elif self.given and not Path(self.given).exists():
            raise InvalidParameter(f"{self.given} does not exist: {OTHERS}")
        elif not (self.given or downloads):
            raise Unavailable(
                f"the kernel's source is a download, which SHOAL_NODE_INTERNET forbids: {OTHERS}"
            )

    def unpack(self, work: Path, progress: Progress, *, downloads: bool) -> Path:
        """Copy or extract the source into ``work``, and return its root folder. Raises NodeError, OSError."""
        self.check_is_available(downloads=downloads)
        if self.given == DISTRIBUTION:
            origin = _find_installed_distro_source() or _download_distro_source(work)
        elif self.given:
            origin = Path(self.given)
        else:
            origin = _download_pinned_release(work, progress)
        progress.status("Unpacking the source")
        tree = work / "tree"
        if origin.is_dir():
            read_kernel_source_version(origin)
            shutil.copytree(origin, tree, symlinks=True, ignore=shutil.ignore_patterns(".git", "*.o"))
        else:
            _extract(_extract_archive_from_deb(origin, work) if origin.suffix == ".deb" else origin, tree)
        if read_kernel_source_version(tree) < OLDEST:
            raise InvalidParameter(
                f"{self} has Linux {'.'.join(map(str, read_kernel_source_version(tree)))}: {OTHERS}"
            )
        return tree


def read_kernel_source_version(tree: Path) -> tuple[int, ...]:
    """Return the version of a source tree. Raises InvalidParameter."""
    makefile = tree / "Makefile"
    text = makefile.read_text(errors="replace") if makefile.is_file() else ""
    found = re.findall(r"^(?:VERSION|PATCHLEVEL|SUBLEVEL) = (\d+)$", text, re.MULTILINE)
    if len(found) != 3 or not (tree / "arch/um").is_dir():
        raise InvalidParameter(f"{tree} is not the source of Linux: {OTHERS}")
    return tuple(map(int, found))


def _download_pinned_release(work: Path, progress: Progress) -> Path:
    reasons = []
    for address in ADDRESSES:
        try:
            if _download(address, work / PINNED, progress) == PINNED_SHA256:
                return work / PINNED
            reasons.append(f"{address} has another SHA-256")
        except (OSError, http.client.HTTPException) as error:
            reasons.append(f"{address}: {error}")
    raise Unavailable(f"the kernel's source cannot be downloaded ({'; '.join(reasons)}): {OTHERS}")


def _download(address: str, file: Path, progress: Progress) -> str:
    digest = hashlib.sha256()
    stall_s = STALL_S * timeouts.timeout_scale_factor()
    with urllib.request.urlopen(address, timeout=stall_s) as response, file.open("wb") as output:  # noqa: S310 - ADDRESSES
        while output.tell() <= PINNED_BYTES and (piece := response.read(1 << 20)):
            output.write(piece)
            digest.update(piece)
            progress.show_bar("Downloading the source", min(1, output.tell() / PINNED_BYTES))
    return digest.hexdigest()


def _version_numbers(name: object) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", str(name))))


def _find_installed_distro_source() -> Path | None:
    """Return the distribution's newest installed kernel source, or None if it is too old or there is none."""
    installed = max(Path("/usr/src").glob("linux-source-*.tar.*"), key=_version_numbers, default=None)
    return installed if installed is not None and _version_numbers(installed) >= OLDEST else None


def _choose_distro_package(*, downloads: bool) -> str:
    """Return the name of the distribution's newest package of kernel source. Raises Unavailable."""
    if is_in_image():  # it has no package lists
        raise Unavailable(f"the kernel's source is not installed: {install_command('linux-source')}")
    names = output_of("apt-cache", "pkgnames", "linux-source-").split() if shutil.which("apt-cache") else []
    if _version_numbers(newest := max(names, key=_version_numbers, default="")) < OLDEST:
        raise Unavailable(f"your distribution has no linux-source of 6.12 or newer: unset {VARIABLE}")
    if not downloads:
        raise Unavailable(f"SHOAL_NODE_INTERNET forbids downloads: {install_command(newest)}")
    return newest


def _download_distro_source(work: Path) -> Path:
    """Download the distribution's newest kernel source with apt, without root."""
    output_of("apt-get", "download", _choose_distro_package(downloads=True), folder=work, timeout_s=APT_S)
    return next(work.glob("*.deb"))


def _extract_archive_from_deb(package: Path, work: Path) -> Path:
    """Extract the Linux source tarball from a Debian package (deb(5)) into ``work``, and return its path."""
    with package.open("rb") as file:
        file.seek(AR_START)
        try:
            while not (header := file.read(AR_HEADER)).startswith(b"data.tar"):
                file.seek((size := int(header[48:58])) + size % 2, os.SEEK_CUR)
            with tarfile.open(fileobj=file, mode="r|*") as data:
                for member in data:
                    if member.isfile() and re.search(r"/linux-source-[\d.]+\.tar\.\w+$", member.name):
                        with (work / "source.tar").open("wb") as copy:
                            shutil.copyfileobj(data.extractfile(member), copy)  # type: ignore[arg-type]
                        return work / "source.tar"
        except (ValueError, tarfile.TarError) as error:
            raise InvalidParameter(f"{package.name} cannot be read ({error}): {OTHERS}") from None
    raise InvalidParameter(f"{package.name} has no source of Linux: {OTHERS}")


def _extract(archive: Path, tree: Path) -> None:
    tree.mkdir()
    command = ["tar", "--extract", "--no-same-owner", "--strip-components=1", "--file", str(archive)]
    done = subprocess.run(command, cwd=tree, capture_output=True, errors="replace", check=False)  # noqa: S603 - no shell
    if done.returncode:
        raise Failed(f"tar cannot unpack the kernel's source: {done.stderr.splitlines()[0]}")
