"""Folders in memory for the files of programs. The next simulation removes what a killed one has left."""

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
"""Who owns the folders of programs if root simulates. Programs run as their owner, who has no other files."""
_NAME = re.compile(rf"{PREFIX}(\d+)-.+")


def new_folder() -> Path:
    """Make an empty folder that only this process names. Its user is the only one who can change it."""
    path = MEMORY if os.access(MEMORY, os.W_OK) else Path(tempfile.gettempdir())
    for folder in path.glob(f"{PREFIX}*"):
        if _is_stale(folder):
            shutil.rmtree(folder, ignore_errors=True)
    # The length of the name decides which addresses the objects of programs get.
    folder = Path(tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid():07}-", dir=path))
    folder.chmod(0o711)  # programs run as another user, who must reach his own folder
    return folder


def _is_stale(folder: Path) -> bool:
    """Whether the process that made a folder has ended. Others may be removing it."""
    made = _NAME.fullmatch(folder.name)
    if made is None or Path(f"/proc/{int(made[1])}").exists():
        return False
    try:
        return folder.lstat().st_uid == os.geteuid()
    except FileNotFoundError:
        return False


def give_to_programs(folder: Path) -> None:
    """Let programs write into a folder of this process."""
    if os.geteuid() == 0:
        try:
            os.chown(folder, PROGRAM_USER, PROGRAM_USER)
        except OSError as error:
            # This root has no other users. Then there are no jails, and programs run as root.
            if error.errno not in (errno.EINVAL, errno.EPERM):
                raise


def make_root(folder: Path) -> None:
    """Make a folder the root of a jail. Its /tmp is no mount, which could hide Python's packages."""
    give_to_programs(folder)
    folder.chmod(folder.stat().st_mode | 0o700)  # an earlier program may have lived here
    with suppress(FileExistsError):
        (folder / "tmp").mkdir()
        give_to_programs(folder / "tmp")


def remove(folder: Path) -> None:
    """Remove a folder in which programs have written, and none runs any more. Harmless if it is gone."""
    try:
        shutil.rmtree(folder)
    except FileNotFoundError:
        return
    except (OSError, RecursionError):  # a program has locked its folders, or nested thousands
        for command in (("chmod", "-R", "u+rwx"), ("rm", "-rf")):
            subprocess.run([*command, "--", folder], check=True)  # noqa: S603
