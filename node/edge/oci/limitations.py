"""Describes limitations: what this machine denies a container, although Docker would allow it."""

import itertools
import os
import shlex
import stat
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from shoal.system.linux.root_advice import as_root

from ...builtin_images.machine import program_folders
from ...keeper import user_ids
from ...keeper.own_id import OwnId
from ...model.mount import MountPoint
from ...runtime.runtime import MachineLimitation, ProgramSpec
from ...runtime.users import User

ONLY_ROOT = "Containers have no user but root here, so chown, su and servers with a user of their own fail"
SYSTEM_FOLDERS = ("/etc", "/run", "/usr", "/var/cache", "/var/lib", "/var/log")
"""Advice to take these over would break the machine."""
ENTRIES_MAX = 100
"""How many entries of a mounted folder are looked at."""


def describe_missing_ids(remedy: str) -> str:
    """Say that the user has no subordinate ids. ``remedy`` is the command that gives her some."""
    advice = user_ids.advice_for_missing_subordinate_ids(remedy)
    return f"{ONLY_ROOT}. They need subordinate ids: {advice}; then start the cluster again"


def require_existing_user(user: User, own: OwnId | None, remedy: str) -> User:
    """Return the user to run a program as. Raises MachineLimitation if its ids do not exist."""
    if own is not None and not own.has_others and user.uid == own.uid:
        return replace(user, gid=own.gid)  # the only group that exists
    if remedy and (own or user.uid or user.gid):
        raise MachineLimitation(f"cannot run as user {user.uid}:{user.gid}. {describe_missing_ids(remedy)}")
    return user


def on_missing_id(program: ProgramSpec, remedy: str, is_seen: bool) -> None:
    """Note the limitation of a program that has asked for a missing id, or that the keeper cannot watch."""
    container = program.container
    has_worked = container.state.has_run and not container.state.limitation
    is_built_in = bool(program.image.root_filesystem_sources.base)  # those need no other user
    if is_seen or not (has_worked or is_built_in):
        program.on_limitation(describe_missing_ids(remedy))


def describe_foreign_folders(mounts: Iterable[MountPoint]) -> list[str]:
    """Name each writable mount of a folder that belongs to another user of this machine."""
    folders = (Path(os.path.realpath(mount.source)) for mount in mounts if not mount.read_only)
    return [
        f"{describe_foreign_owner(found, 'change', folder)}. To only read it, mount it with :ro"
        for folder in folders
        if (found := _find_foreign_data(folder)) is not None
    ]


def describe_hidden_python(image_folders: Iterable[Path], mounts: Iterable[MountPoint]) -> list[str]:
    """Name each mount that covers the Python of a built-in image, which has the same path as on the machine.

    ``image_folders`` are all folders that the image takes from this machine.
    """
    python_folders = sorted(
        folder for folder in image_folders if not any(map(folder.is_relative_to, program_folders()))
    )
    warnings = []
    for mount in mounts:
        hidden = [folder for folder in python_folders if folder.is_relative_to(mount.destination)]
        if hidden and Path(mount.source) != Path(mount.destination):
            warnings.append(
                f"The mount at {mount.destination} hides {hidden[0]}, which the Python of this built-in "
                "image needs. Mount it at another path, or pull an image with its own Python"
            )
    return warnings


def describe_closed_path(path: Path) -> str:
    """Name the other user who has closed a path, or a folder above it; "" if a container's user has."""
    closed = next(place for place in (path, *path.parents) if os.path.lexists(place))
    return describe_foreign_owner(closed, "enter") if is_foreign(closed) else ""


def describe_foreign_owner(path: Path, denied: str, top: Path | None = None) -> str:
    """Name the owner of a path in the folder ``top``, what containers cannot do with it, and the remedy."""
    top = top or path
    cause = (
        f"{path} belongs to user {path.lstat().st_uid} of this machine, so containers cannot {denied} it. "
        "Mount a named volume instead"
    )
    if len(top.parts) <= 2 or any(map(top.is_relative_to, SYSTEM_FOLDERS)):
        return cause
    command = as_root(f"chown -R {os.geteuid()}:{os.getegid()} {shlex.quote(str(top))}", in_image="")
    if not command:
        return cause
    return f"{cause}. Or, if Docker has made it for this project, take it over with `{command}`"


def is_foreign(path: Path) -> bool:
    """Return whether no user of a container owns a path. Raises OSError."""
    owner = path.lstat().st_uid
    return owner != os.geteuid() and not any(
        first <= owner < first + count for _, first, count in user_ids.find().users
    )


def _find_foreign_data(folder: Path) -> Path | None:
    """Return a folder, or an entry of it, that shows it to be another user's; None if there is none."""
    try:
        mode = folder.stat().st_mode
        if not stat.S_ISDIR(mode) or mode & stat.S_ISVTX or folder.is_relative_to("/dev"):
            return None
        if is_foreign(folder) and not mode & stat.S_IWOTH:
            return folder
        # A server may have taken only what is inside, as with PGDATA=data/pgdata.
        entries = [*itertools.islice(folder.glob("[!.]*"), ENTRIES_MAX)]
        return entries[0] if entries and all(map(is_foreign, entries)) else None
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return None  # the keeper will create it, or a container has closed it
