"""Prepares what belongs to the user in the console: her folder, her home, and her Python packages."""

import os
import sysconfig
import venv
from pathlib import Path

from shoal.cluster.record import ClusterError

COMMANDS = {"pip": "pip", "pip3": "pip", "pytest": "pytest"}
"""The commands that must see the user's packages, each with its module."""


def describe_unwritable_folder(folder: Path) -> str:
    """Say what to do if this user cannot write to the mounted folder. Return "" if it can."""
    if os.access(folder, os.R_OK | os.W_OK | os.X_OK):
        return ""
    owner = folder.stat()
    if owner.st_uid == 0:
        remedy = f'it belongs to root, so run "chown -R {os.getuid()} ." in it, outside this container'
    elif owner.st_uid == os.getuid():
        remedy = "set FOLDER to an existing folder that an ordinary user owns and can write"
    else:
        remedy = (
            f'run "docker compose down --volumes", and start with USER_ID={owner.st_uid} '
            f"GROUP_ID={owner.st_gid or os.getgid()}, as two lines of the file .env beside compose.yaml"
        )
    return f"user {os.getuid()} cannot write to your folder, which is at {folder}: {remedy}"


def require_own_home(home: Path) -> None:
    """Raise ClusterError if the volume was made for another user id."""
    if (owner_id := home.stat().st_uid) != os.getuid():
        raise ClusterError(
            f"the volume at {home} belongs to user {owner_id}, not to {os.getuid()}: "
            'delete it with "docker compose down --volumes"'
        )


def prepare_python_environment(folder: Path) -> None:
    """Make the virtual environment into which `pip` installs, and keep its packages. Raises OSError.

    It also sees Shoal's packages, after its own. Shoal does not run in it, so pip cannot break Shoal.
    """
    for link in folder.glob("bin/python*"):
        if link.is_symlink():  # venv would keep it, and an earlier image may have had another Python
            link.unlink()
    venv.create(folder, symlinks=True)
    packages = Path(sysconfig.get_path("purelib", "venv", {"base": str(folder)}))
    (packages / "shoal.pth").write_text(f"{sysconfig.get_path('purelib')}\n")
    for command, module in COMMANDS.items():
        script = folder / "bin" / command
        script.write_text(f'#!/bin/sh\nexec "{folder}/bin/python" -P -m {module} "$@"\n')
        script.chmod(0o755)
