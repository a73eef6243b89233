"""Creates and removes the temporary directories, on a tmpfs, that hold simulated programs' files.

If a simulation is killed, the next simulation removes the directories that were left behind.
"""

import errno
import fcntl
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
_NAME = re.compile(rf"{PREFIX}\d+-.+")
_locks: dict[Path, int] = {}
"""The file descriptor that locks each directory of this process."""


def create_locked_temp_folder() -> Path:
    """Create a temporary directory for programs' files, and delete those left by killed simulations.

    Only this user can write to the new directory. This process holds a flock on it until it is deleted, so
    that other simulations can see that it is in use, even from another PID namespace.
    """
    path = MEMORY if os.access(MEMORY, os.W_OK) else Path(tempfile.gettempdir())
    for folder in path.glob(f"{PREFIX}*"):
        with suppress(OSError):  # it is in use, another user's, or gone
            _remove_if_stale(folder)
    while True:
        # Pad the PID: the length of the name affects the memory addresses of programs' objects.
        folder = Path(tempfile.mkdtemp(prefix=f"{PREFIX}{os.getpid():07}-", dir=path))
        try:
            _locks[folder] = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
            fcntl.flock(_locks[folder], fcntl.LOCK_EX)
            folder.chmod(0o711)  # programs run as another user, who must traverse it
        except FileNotFoundError:  # another process has taken it for stale before it was locked
            remove(folder)
        else:
            return folder


def _remove_if_stale(folder: Path) -> None:
    """Delete a temporary directory if an earlier simulation of the current user has left it behind.

    Raises OSError, for example if a running simulation still holds the directory's lock.
    """
    if not _NAME.fullmatch(folder.name):
        return
    lock = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        if os.fstat(lock).st_uid == os.geteuid():
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            shutil.rmtree(folder, ignore_errors=True)
    finally:
        os.close(lock)


def chown_to_program_user(folder: Path) -> None:
    """If this process is root, give a file or directory to the unprivileged user that programs run as."""
    if os.geteuid() == 0:
        try:
            os.chown(folder, PROGRAM_USER, PROGRAM_USER)
        except OSError as error:
            # No other UID is available here. Then there are no jails, and programs run as root.
            if error.errno not in (errno.EINVAL, errno.EPERM):
                raise


def prepare_jail_root(folder: Path) -> None:
    """Prepare a directory as a jail's root: make the program's user its owner, and create /tmp in it.

    The jail's /tmp is a plain directory, because mounting a tmpfs would hide any Python packages that are
    installed under /tmp.
    """
    chown_to_program_user(folder)
    folder.chmod(folder.stat().st_mode | 0o700)  # an earlier program may have changed the mode
    with suppress(FileExistsError):
        (folder / "tmp").mkdir()
        chown_to_program_user(folder / "tmp")


def remove(folder: Path) -> None:
    """Delete a directory tree, if it exists. All programs that wrote to it must have exited."""
    try:
        shutil.rmtree(folder)
    except FileNotFoundError:
        return
    except OSError, RecursionError:  # a program removed permissions, or nested thousands of levels
        for command in (("chmod", "-R", "u+rwx"), ("rm", "-rf")):
            subprocess.run([*command, "--", folder], check=True)  # noqa: S603
    finally:
        if folder in _locks:
            os.close(_locks.pop(folder))
