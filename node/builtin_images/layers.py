"""Builds the layer directories of the built-in images, and caches them on disk.

All nodes that a user runs share the cache, so each layer is built only once. Each row below shows one of a
layer's three paths and its purpose:

    NAME.lock    the file that a node locks while it builds the layer; its mtime is the layer's last use
    NAME.new     the unfinished layer; if a crash leaves it behind, the next build deletes it
    NAME         the finished layer, which never changes
"""

import fcntl
import functools
import hashlib
import os
import shutil
import stat
import time
from collections.abc import Callable
from pathlib import Path

from shoal.system.machine import durable_files

from ..errors import Failed
from ..runtime.catalogue import Image
from ..runtime.users import GROUPS, USERS

FOLDERS = (
    "dev", "etc", "home", "media", "mnt", "opt", "proc", "root", "run", "srv", "sys", "tmp", "usr",
    "var/cache", "var/lib", "var/local", "var/log", "var/opt", "var/spool", "var/tmp",
)  # fmt: skip
FOR_ALL = ("tmp", "var/tmp")
"""World-writable directories."""
ETC = {
    "passwd": USERS,
    "group": GROUPS,
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\nservices: files\nprotocols: files\n",
    "host.conf": "multi on\n",  # else glibc returns only the first address that /etc/hosts has for a name
    "hostname": "",
    "hosts": "",
    "resolv.conf": "",
}
"""The engine mounts its own files over the empty ones."""

UNUSED_DAYS_MAX = 90


def build_folder_once(
    folder: Path, build: Callable[[Path], None], on_wait: Callable[[], None] = lambda: None
) -> Path:
    """Create a cached directory by calling ``build``, unless the directory already exists.

    If several nodes need it at the same time, one builds it while the others call ``on_wait`` and wait.
    File system errors are raised as Failed; other exceptions from ``build`` propagate.
    """
    lock = folder.with_name(f"{folder.name}.lock")
    try:
        if folder.is_dir():
            lock.touch()  # for delete_unused_cache_entries
            return folder
        folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with lock.open("w") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                on_wait()
                fcntl.flock(file, fcntl.LOCK_EX)
            if not folder.is_dir():
                delete_unused_cache_entries(folder.parent)
                _build_atomically(folder, build)
    except OSError as error:
        path = Path(error.filename) if isinstance(error.filename, str) else folder
        if path.is_relative_to(folder.parent) or path in folder.parents:
            raise Failed(f"cannot write to {folder}: {error.strerror or error}") from None
        raise Failed(f"cannot make {folder}: {path}: {error.strerror}") from None
    return folder


def delete_unused_cache_entries(cache: Path, names: str = "*", days: float = UNUSED_DAYS_MAX) -> None:
    """Delete the cache entries that match the glob ``names`` and were not used for ``days`` days.

    An entry gets a new name when one of its inputs changes, so outdated entries would otherwise pile up.
    Packages keep their names, and stay: a cluster that has rested may be unable to download them again.
    """
    for lock in cache.glob(f"{names}.lock"):
        if not lock.name.startswith("package-") and lock.stat().st_mtime < time.time() - days * 24 * 3600:
            shutil.rmtree(lock.with_suffix(""), ignore_errors=True)
            lock.unlink()


def _build_atomically(folder: Path, build: Callable[[Path], None]) -> None:
    new = folder.with_name(f"{folder.name}.new")
    shutil.rmtree(new, ignore_errors=True)
    try:
        new.mkdir()
        build(new)
        _make_world_readable(new)
        durable_files.sync_file_system(new)  # or a power failure leaves empty programs in the cache
        new.rename(folder)
    finally:
        shutil.rmtree(new, ignore_errors=True)


def _make_world_readable(folder: Path) -> None:
    """Make a directory tree readable by all users, and clear any setuid and setgid bits."""
    for parent, _, files in os.walk(folder):
        for path in (Path(parent), *(Path(parent, name) for name in files)):
            mode = path.lstat().st_mode
            if not stat.S_ISLNK(mode):
                own = mode & 0o500
                path.chmod((mode & 0o1777) | own >> 3 | own >> 6)


def cache_key(*parts: object) -> str:
    """Return the cache key for a built-in image's layer.

    The key is a hash of the layer's inputs, ``parts``, and of the source code that builds the layers.
    """
    return hashlib.sha256(f"{_layer_builder_source_digest()} {parts!r}".encode()).hexdigest()[:12]


def file_version(path: Path) -> tuple[object, ...]:
    """Return a part of a cache key that changes when a file is created, changed, replaced or removed."""
    try:
        status = path.stat()
    except OSError:
        return (str(path),)
    # Some package managers give all files the same mtime, but none can set the ctime.
    return str(path), status.st_size, status.st_mtime_ns, status.st_ctime_ns


@functools.cache
def _layer_builder_source_digest() -> str:
    """Hash the code that builds the layers, so that a new release rebuilds them."""
    files = sorted(Path(__file__).parent.glob("*.py"))
    return hashlib.sha256(b"".join(file.read_bytes() for file in files) + repr(ETC).encode()).hexdigest()


def write_image_skeleton(folder: Path, image: Image) -> None:
    """Create the standard directories and /etc files of a built-in image in ``folder``."""
    for name in FOLDERS:
        (folder / name).mkdir(parents=True)
    for name in FOR_ALL:
        (folder / name).chmod(0o1777)
    for name, text in {**ETC, "os-release": image.os_release}.items():
        (folder / "etc" / name).write_text(text)
    (folder / "etc/mtab").symlink_to("/proc/mounts")
    (folder / "var/run").symlink_to("/run")
    (folder / "root/.bashrc").write_text("PS1='\\u@\\h:\\w\\$ '\n")


def write_executable(path: Path, text: str) -> None:
    """Write an executable file."""
    path.write_text(text)
    path.chmod(0o755)
