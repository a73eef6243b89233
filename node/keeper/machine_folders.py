"""Shows folders of this machine, such as /usr, in a container, where they can be written like any other.

One overlay cannot show them, because a layer is a whole root directory, and overlayfs does not look into
mounts. So each has an overlay of its own, made of the same directories as the root's:

    upper/usr            the container's changes, where `docker diff` and `commit` find them
    LAYER/usr ...        the files of the image
    OWNED/usr            an empty copy of the machine's directories (builtin_images/owned_folders.py)
    /usr                 the machine's files, which overlayfs never changes
"""

import contextlib
import os
import stat
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath
from typing import TypedDict

from shoal.system.linux import syscalls

OPAQUE_ATTRIBUTE = "user.overlay.opaque"
_FOLDER = os.O_RDONLY | os.O_DIRECTORY


class MachineFolders(TypedDict):
    """The machine's folders that lie below an image's layers."""

    paths: list[str]
    owned: str
    """The directory with the empty copies of their directories."""


NO_FOLDERS = MachineFolders(paths=[], owned="")


def create_overlay(
    directory: str, path: str, layers: Sequence[str], owned: str, work: str, flags: str
) -> int | None:
    """Return a detached mount of the machine's folder ``path``, with the container's files on top of it.

    ``directory`` is the container's, ``work`` names its work directory, and ``flags`` are options of
    overlayfs. Returns None if the image has removed or replaced the folder. If the kernel refuses the
    overlay, as for a folder that contains the cluster's own directory, the mount is a read-only bind.
    """
    with contextlib.ExitStack() as opened:
        lower = []
        for layer in (*layers, owned, "/"):
            folder, hides_rest = _open_in_layer(layer, path, opened)
            if folder is not None:
                lower.append(folder)
            if hides_rest:
                return None  # the root's overlay shows all that is left
        upper = _open_upper_folder(f"{directory}/upper", path, layers, opened)
        os.makedirs(work_folder := f"{directory}/{work}", exist_ok=True)
        lower_paths = ":".join(f"/proc/self/fd/{folder}" for folder in lower)
        options = f"{flags},lowerdir={lower_paths},upperdir=/proc/self/fd/{upper},workdir={work_folder}"
        place = f"{directory}/root"
        try:
            syscalls.mount("overlay", place, "overlay", syscalls.MS_NOSUID | syscalls.MS_NODEV, options)
        except OSError:
            syscalls.make_read_only(tree := syscalls.open_tree(path))
            return tree
        opened.callback(syscalls.unmount, place)
        return syscalls.open_tree(place)


def attach_overlay(tree: int, root: str, path: str) -> None:
    """Attach a result of `create_overlay` to the container's root file system, which is at ``root``."""
    with contextlib.ExitStack() as opened:
        opened.callback(os.close, top := os.open(root, syscalls.O_PATH))
        target = syscalls.open_beneath(top, path.lstrip("/"), _FOLDER, follows_links=False)
        opened.callback(os.close, target)
        syscalls.move_mount(tree, f"/proc/self/fd/{target}")


def _open_in_layer(layer: str, path: str, opened: contextlib.ExitStack) -> tuple[int | None, bool]:
    """Open a folder in an untrusted layer. Return it, if any, and whether the layer hides those below."""
    opened.callback(os.close, folder := os.open(layer, _FOLDER))
    for name in PurePosixPath(path).parts[1:]:
        try:
            folder = os.open(name, _FOLDER | os.O_NOFOLLOW, dir_fd=folder)
        except FileNotFoundError:
            return None, False
        except NotADirectoryError:  # a whiteout, a symlink or a file
            return None, True
        opened.callback(os.close, folder)
        with contextlib.suppress(OSError):
            if os.getxattr(folder, OPAQUE_ATTRIBUTE) == b"y":
                return None, True
    return folder, False


def _open_upper_folder(upper: str, path: str, layers: Sequence[str], opened: contextlib.ExitStack) -> int:
    """Open a folder among the container's changes. If it is missing, copy it up as overlayfs would."""
    opened.callback(os.close, folder := os.open(upper, _FOLDER))
    created = []
    for part in _from_the_top(path):
        with contextlib.suppress(FileExistsError):
            os.mkdir(part.name, dir_fd=folder)
            created.append(part)
        opened.callback(os.close, folder := os.open(part.name, _FOLDER | os.O_NOFOLLOW, dir_fd=folder))
    for part in created:  # afterwards, because a new subfolder changes the time of its parent
        original = os.lstat(find_original(str(part), layers, NO_FOLDERS))
        with contextlib.suppress(OSError):  # a container may have no users but root
            os.lchown(f"{upper}{part}", original.st_uid, original.st_gid)
        os.chmod(f"{upper}{part}", stat.S_IMODE(original.st_mode))
        os.utime(f"{upper}{part}", ns=(original.st_atime_ns, original.st_mtime_ns))
    return folder


def _from_the_top(path: str) -> Iterator[PurePosixPath]:
    """Yield /usr and then /usr/local for the path /usr/local."""
    yield from reversed(PurePosixPath(path).parents[:-1])
    yield PurePosixPath(path)


def find_original(path: str, layers: Sequence[str], machine: MachineFolders) -> str:
    """Return the file in an image's layers, or on the machine, that a path first had; "" if none."""
    is_of_machine = any(f"{path}/".startswith(f"{folder}/") for folder in machine["paths"])
    places = (*layers, machine["owned"], "") if is_of_machine else layers
    return next((f"{place}{path}" for place in places if os.path.lexists(f"{place}{path}")), "")


def unchanged_folders(upper: str, layers: Sequence[str], machine: MachineFolders) -> Iterator[str]:
    """Yield the folders that are among a container's changes only because the overlays need them."""
    for part in dict.fromkeys(str(part) for path in machine["paths"] for part in _from_the_top(path)):
        with contextlib.suppress(OSError):
            before, now = os.lstat(find_original(part, layers, machine)), os.lstat(f"{upper}{part}")
            if (before.st_mode, before.st_uid, before.st_gid) == (now.st_mode, now.st_uid, now.st_gid):
                yield part
