"""Makes the folders of which a container's root file system consists: each once, for all nodes of the user.

A folder has three names:

    NAME.lock    held while a node builds it; its time says when the folder was last used
    NAME.new     half built; what a crash leaves here is deleted by the next who builds it
    NAME         complete, and never changed again
"""

from __future__ import annotations

import fcntl
import functools
import hashlib
import os
import shutil
import stat
import time
from collections.abc import Callable
from pathlib import Path

from ...errors import Failed
from ...runtime.catalogue import Image
from ...runtime.users import GROUPS, USERS

FOLDERS = (
    "dev", "etc", "home", "media", "mnt", "opt", "proc", "root", "run", "srv", "sys", "tmp", "usr",
    "var/cache", "var/lib", "var/local", "var/log", "var/opt", "var/spool", "var/tmp",
)  # fmt: skip
FOR_ALL = ("tmp", "var/tmp")
"""Every user of the container may write here."""
ETC = {
    "passwd": USERS,
    "group": GROUPS,
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\nservices: files\nprotocols: files\n",
    "hostname": "",
    "hosts": "",
    "resolv.conf": "",
}
"""The engine mounts its own files over the empty ones."""

UNUSED_DAYS_MAX = 90


def made_once(folder: Path, build: Callable[[Path], None]) -> Path:
    """Build a folder if it does not exist yet. If several nodes ask at once, one builds and the others wait.

    Raises Failed, and what ``build`` raises.
    """
    lock = folder.with_name(f"{folder.name}.lock")
    try:
        if folder.is_dir():
            lock.touch()  # for _forget_unused
            return folder
        folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with lock.open("w") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            if not folder.is_dir():
                _forget_unused(folder.parent)
                _build(folder, build)
    except OSError as error:
        raise Failed(f"cannot write the image to {folder}: {error.strerror or error}") from None
    return folder


def _forget_unused(cache: Path) -> None:
    """Delete what nobody has used for long: each update of the machine leaves a folder behind."""
    for lock in cache.glob("*.lock"):
        if lock.stat().st_mtime < time.time() - UNUSED_DAYS_MAX * 24 * 3600:
            shutil.rmtree(lock.with_suffix(""), ignore_errors=True)
            lock.unlink()


def _build(folder: Path, build: Callable[[Path], None]) -> None:
    new = folder.with_name(f"{folder.name}.new")
    shutil.rmtree(new, ignore_errors=True)
    try:
        new.mkdir()
        build(new)
        _open_to_all(new)
        new.rename(folder)
    finally:
        shutil.rmtree(new, ignore_errors=True)


def _open_to_all(folder: Path) -> None:
    """Let all users of a container read the files, whatever the umask was; drop setuid and setgid bits."""
    for parent, _, files in os.walk(folder):
        for path in (Path(parent), *(Path(parent, name) for name in files)):
            mode = path.lstat().st_mode
            if not stat.S_ISLNK(mode):
                own = mode & 0o500
                path.chmod((mode & 0o1777) | own >> 3 | own >> 6)


def digest(*parts: object) -> str:
    """Name what a folder was made from: another digest, another folder."""
    return hashlib.sha256(f"{_code()} {parts!r}".encode()).hexdigest()[:12]


@functools.cache
def _code() -> str:
    """A digest of the code that makes the folders: a newer release makes new ones."""
    files = sorted(Path(__file__).parent.glob("*.py"))
    return hashlib.sha256(b"".join(file.read_bytes() for file in files) + repr(ETC).encode()).hexdigest()


def write_skeleton(folder: Path, image: Image) -> None:
    """Write the folders and files that every image has."""
    for name in FOLDERS:
        (folder / name).mkdir(parents=True)
    for name in FOR_ALL:
        (folder / name).chmod(0o1777)
    for name, text in {**ETC, "os-release": image.os_release}.items():
        (folder / "etc" / name).write_text(text)
    (folder / "etc/mtab").symlink_to("/proc/mounts")
    (folder / "var/run").symlink_to("/run")
    (folder / "root/.bashrc").write_text("PS1='\\u@\\h:\\w\\$ '\n")


def write_program(path: Path, text: str) -> None:
    """Write an executable file."""
    path.write_text(text)
    path.chmod(0o755)
