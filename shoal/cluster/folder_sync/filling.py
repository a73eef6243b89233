"""Makes the private copy of a path, and in the end reduces it to what containers have changed."""

import collections
import os
import stat
import subprocess
from collections.abc import Iterator
from contextlib import suppress

from shoal.cluster.folder_sync.belonging import folders_above
from shoal.cluster.folder_sync.folder import SyncedFolder
from shoal.cluster.folder_sync.tree import Entry, Tree, is_file, is_folder
from shoal.cluster.folder_sync.watches import WATCHES_AT_START, Watches
from shoal.system.machine.room import free_disk_bytes

RESERVE_BYTES = 500 << 20
"""What a copy leaves free, or a tenth of the free space if that is less."""
BLOCK_BYTES = 4096


class CannotFill(Exception):
    """A path cannot be copied. The message says why."""


def fill(folder: SyncedFolder, watches: Watches) -> int:
    """Copy a path, begin to watch both sides, and return the size in bytes. Raises CannotFill and OSError."""
    originals = dict(_walk(folder.real, folder.top))
    size = _require_room(folder, originals)
    command = ["cp", "-a", "--reflink=auto", "--", str(folder.source), str(folder.copy.root)]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)  # noqa: S603
    copies = dict(_walk(folder.copy, folder.top))
    if done.returncode:
        _require_complete(folder, originals, copies, done.stderr)
    for path in sorted(copies.keys() - originals.keys()):  # or it would count as the work of a container
        folder.copy.remove_all(path)
    for path, real in originals.items():
        # A program may wait at a socket or a pipe, which has no content to protect.
        is_special = not (is_file(real) or is_folder(real) or stat.S_ISLNK(real.mode))
        if is_special and folder.copy.link_from(folder.real, path, replaces=True):
            copies[path] = real
        folder.adopt(path, real, copies.get(path))
    folder.watch("")
    for path in _folders_by_importance(originals):
        folder.watch(path, has_room=len(watches) < WATCHES_AT_START)
    folder.begin()
    return size


def _walk(tree: Tree, top: str) -> Iterator[tuple[str, Entry]]:
    entry = tree.entry(top)
    waiting = [(top, entry)] if entry else []
    while waiting:
        path, entry = waiting.pop()
        yield path, entry
        if is_folder(entry):
            with suppress(PermissionError):
                waiting += tree.entries_in(path).items()


def _require_room(folder: SyncedFolder, originals: dict[str, Entry]) -> int:
    size = 0
    for path, entry in originals.items():
        if entry.size > 1 << 20:  # it may be sparse
            with suppress(FileNotFoundError):
                size += (folder.real.root / path).lstat().st_blocks * 512
        else:
            size += max(entry.size, BLOCK_BYTES)
    free = free_disk_bytes(folder.copy.root)
    if size > free - min(free // 10, RESERVE_BYTES):
        raise CannotFill(
            f"it takes {size >> 20} MB, which would fill the disk, where {free >> 20} MB are free. Mount it "
            "with :ro, make room, or set SHOAL_HOME to a folder on a larger disk"
        )
    return size


def _require_complete(
    folder: SyncedFolder, originals: dict[str, Entry], copies: dict[str, Entry], errors: str
) -> None:
    """Raise CannotFill if `cp` has failed for more than vanished files, or owners that containers lack.

    No container could read the closed data of a real Docker, so those count only if nothing else is there.
    """
    visible = [*folder.source.glob("[!.]*")] if os.access(folder.source, os.R_OK) else [folder.source]
    is_lacking = bool(visible) and not any(os.access(path, os.R_OK) for path in visible)
    for path, real in originals.items():
        copy = copies.get(path)
        if (is_file(real) or is_folder(real)) and (copy is None or copy.size < real.size):
            is_lacking |= os.access(folder.real.root / path, os.R_OK) and folder.real.entry(path) == real
    if is_lacking:
        raise CannotFill(errors.strip().rpartition("\n")[2])


def _folders_by_importance(entries: dict[str, Entry]) -> list[str]:
    """Return the folders, those of large trees such as node_modules last."""
    folders = [path for path, entry in entries.items() if is_folder(entry)]
    sizes = collections.Counter(above for path in folders for above in folders_above(path))

    def importance(path: str) -> tuple[int, int]:
        branch = "/".join(path.split("/")[:2])
        return (sizes[branch] if path != branch else 0), path.count("/")

    return sorted(folders, key=importance)


def reduce(folder: SyncedFolder) -> None:
    """Delete from a copy all that her folder has too, and give her the rest. Raises OSError."""
    kept = folder.changed | folder.held
    around = {above for path in kept for above in folders_above(path)}
    whole = folder.belonging.stores & around  # a part of a server's folder would be useless
    waiting = [folder.top]
    while waiting:
        path = waiting.pop()
        if path not in kept and path not in around:
            folder.copy.remove_all(path)
        elif path not in whole:
            waiting += folder.copy.entries_in(path)
    for path, entry in _walk(folder.copy, folder.top):
        if not (is_file(entry) or is_folder(entry)):
            continue
        own_rights = stat.S_IRWXU if is_folder(entry) else stat.S_IRUSR
        folder.copy.set_rights(
            path, entry._replace(owner=(os.geteuid(), os.getegid()), mode=entry.mode | own_rights)
        )
