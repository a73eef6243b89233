"""Programs out of Debian's packages as folders to change root into: nothing is installed on this machine.

apt, with all its state in the cache folder, downloads packages and every library they need from any release
of Debian, whichever this machine runs; they are unpacked there and kept for the next time.
"""

import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from shoal.node.builtin_images.apt import DEBIAN_KEYS, AptRunner
from shoal.node.errors import Unavailable
from shoal.system.machine.cache import cache_folder
from tests.support.waiting import outside_time_limit

MERGED = ("bin", "sbin", "lib", "lib64")
"""Folders that a modern Debian has below /usr only, made by a package that is not needed otherwise."""
FOLDERS = ("proc", "sys", "dev", "run", "tmp", "root", "etc", "var")
ACCOUNTS = {"etc/passwd": "root:x:0:0:root:/root:/bin/sh\n", "etc/group": "root:x:0:\n"}

Say = Callable[[str], None]
NoPackages = Unavailable
"""Packages cannot be had; the message says why."""


def cache() -> Path:
    """Where tests keep what takes long to get."""
    return cache_folder()


def tree(suite: str, packages: Sequence[str], say: Say) -> Path:
    """A root folder with these packages of a release, from the cache if it is there. Raises NoPackages."""
    root = cache() / "trees" / suite / "+".join(packages)
    if not (root / "ready").exists():
        say(f"downloading {', '.join(packages)} from Debian {suite}")
        root.parent.mkdir(parents=True, exist_ok=True)
        with outside_time_limit(), tempfile.TemporaryDirectory(dir=root.parent) as state:
            Release(Path(state), suite).download(packages, root)
    return root


def programs(suite: str, packages: Sequence[str], names: Sequence[str], say: Say) -> Path:
    """A folder for PATH with these programs of a release, which run on this machine. Raises NoPackages.

    A program that needs the libraries of its release is patched. A wrapper script would not do: crun
    executes itself again.
    """
    root = tree(suite, packages, say)
    folder = root / "runnable/bin"
    folder.mkdir(parents=True, exist_ok=True)
    for name in names:
        if not (folder / name).exists():
            making = Path(shutil.copy(root / "usr/bin" / name, folder / f"making-{os.getpid()}"))
            listed = subprocess.run(["ldd", making], capture_output=True, text=True, check=False)
            if "not found" in listed.stdout + listed.stderr:
                _use_own_libraries(making, root, say)
            making.rename(folder / name)
    return folder


def _use_own_libraries(program: Path, root: Path, say: Say) -> None:
    """Make a program in PREFIX/bin load the libraries of a tree from PREFIX/lib."""
    own = program.parents[1] / "lib"
    own.mkdir(exist_ok=True)
    for library in _libraries(root):
        with contextlib.suppress(FileExistsError):
            (own / library.name).hardlink_to(library.resolve())
    patcher = tree("trixie", ("patchelf",), say)
    patchelf = [_loader(patcher), "--library-path", _loader(patcher).parent, patcher / "usr/bin/patchelf"]
    edits = ["--set-interpreter", own / _loader(root).name, "--force-rpath", "--set-rpath", own]
    subprocess.run([*patchelf, *edits, program], check=True)


def _libraries(root: Path) -> list[Path]:
    found = (*root.glob("lib/*-linux-gnu/*.so.*"), *root.glob("usr/lib/*-linux-gnu/*.so.*"))
    return [path for path in found if path.resolve().is_relative_to(root.resolve()) and path.is_file()]


def _loader(root: Path) -> Path:
    return next(path for path in _libraries(root) if path.name.startswith("ld-linux"))


class Release:
    """A release of Debian, with fresh package lists in ``folder``. Raises NoPackages."""

    def __init__(self, folder: Path, suite: str) -> None:
        self.folder = folder
        self.apt = AptRunner().for_debian_release(suite, folder)

    def download(
        self,
        packages: Sequence[str],
        root: Path,
        configure: Callable[[Path], None] = lambda root: None,
        left_out: Sequence[str] = ("./usr/share/*",),
    ) -> None:
        """Make a folder of packages and all that they need; it appears when it is whole."""
        options = "--yes", "--no-install-recommends", "--download-only", "-o", "Debug::NoLocking=true"
        self.apt.run("apt-get", "install", *options, *packages)
        making = root.with_name(f"making-{os.getpid()}")
        shutil.rmtree(making, ignore_errors=True)
        making.mkdir(parents=True)
        for package in sorted((self.folder / "cache/archives").glob("*.deb")):
            _unpack(package, making, left_out)
        _complete(making)
        configure(making)
        (making / "ready").touch()
        shutil.rmtree(root, ignore_errors=True)
        making.rename(root)


def mirror() -> tuple[str, Path]:
    """Where this machine gets Debian from, and Debian's keys. Raises NoPackages."""
    return AptRunner().debian_mirror_url(), DEBIAN_KEYS


def _unpack(package: Path, root: Path, left_out: Sequence[str]) -> None:
    archive = subprocess.Popen(["dpkg-deb", "--fsys-tarfile", str(package)], stdout=subprocess.PIPE)
    subprocess.run(
        [
            "tar",
            "-x",
            "-C",
            str(root),
            "--keep-directory-symlink",
            *(f"--exclude={pattern}" for pattern in left_out),
        ],
        stdin=archive.stdout,
        check=True,
    )
    archive.communicate()
    if archive.returncode != 0:
        raise NoPackages(f"{package.name} cannot be unpacked")


def _complete(root: Path) -> None:
    """What configuring the packages would have made."""
    for name in MERGED:
        if not (root / name).exists():
            (root / name).symlink_to(f"usr/{name}")
    for name in FOLDERS:
        (root / name).mkdir(parents=True, exist_ok=True)
    shutil.rmtree(root / "var/run", ignore_errors=True)
    (root / "var/run").symlink_to("/run")
    for name, text in ACCOUNTS.items():
        (root / name).write_text(text)
    (root / "usr/lib/os-release").write_text('PRETTY_NAME="Debian"\nID=debian\n')
