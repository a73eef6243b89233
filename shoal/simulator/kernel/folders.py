"""Manages tmpfs directories for programs' files. The next simulation removes those that a killed one left."""

from __future__ import annotations

import errno
import os
import re
import shutil
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

MEMORY = Path("/dev/shm")  # noqa: S108 - the names below are new each time
PREFIX = "shoal-sim-"
PROGRAM_USER = 61_000
"""The UID and GID that programs run as when root runs the simulation. It owns no other files."""
_NAME = re.compile(rf"{PREFIX}(\d+)-.+")


def new_folder() -> Path:
    """Create a directory named after this PID that only this user can write, and remove stale ones."""
    path = MEMORY if os.access(MEMORY, os.W_OK) else Path(tempfile.gettempdir())
    for folder in path.glob(f"{PREFIX}*"):
        if _is_stale(folder):
            shutil.rmtree(folder, ignore_errors=True)
    # Pad the PID: the length of the name affects the memory addresses of programs' objects.
    folder = Path(tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid():07}-", dir=path))
    folder.chmod(0o711)  # programs run as another user, who must traverse it
    return folder


def _is_stale(folder: Path) -> bool:
    """Return whether a directory is this user's and its creator has exited. It may vanish concurrently."""
    made = _NAME.fullmatch(folder.name)
    if made is None or Path(f"/proc/{int(made[1])}").exists():
        return False
    try:
        return folder.lstat().st_uid == os.geteuid()
    except FileNotFoundError:
        return False


def give_to_programs(folder: Path) -> None:
    """Hand a file or directory over to PROGRAM_USER, if this process is root."""
    if os.geteuid() == 0:
        try:
            os.chown(folder, PROGRAM_USER, PROGRAM_USER)
        except OSError as error:
            # No other UID is available here. Then there are no jails, and programs run as root.
            if error.errno not in (errno.EINVAL, errno.EPERM):
                raise


def make_root(folder: Path) -> None:
    """Prepare a directory as a jail's root. Its /tmp is not a mount, which could hide Python's packages."""
    give_to_programs(folder)
    folder.chmod(folder.stat().st_mode | 0o700)  # an earlier program may have changed the mode
    with suppress(FileExistsError):
        (folder / "tmp").mkdir()
        give_to_programs(folder / "tmp")


def remove(folder: Path) -> None:
    """Remove a directory tree that programs wrote to, if it exists. They must all have exited."""
    try:
        shutil.rmtree(folder)
    except FileNotFoundError:
        return
    except (OSError, RecursionError):  # a program removed permissions, or nested thousands of levels
        for command in (("chmod", "-R", "u+rwx"), ("rm", "-rf")):
            subprocess.run([*command, "--", folder], check=True)  # noqa: S603
