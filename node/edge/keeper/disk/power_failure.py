"""Takes back unsynced changes after a power failure.

    decide: draw what survives, drop it from the log --> rewrite the log --> undo all that is left in it

The log then describes a state, not steps. So after another power failure the undoing is simply repeated.

node/model/torn_files.py and changed_names.py draw the outcomes. No file keeps all of its unsynced content.
"""

from __future__ import annotations

import os
import random
import stat
from functools import partial

from ....model.changed_names import ChangedNames
from ....model.torn_files import BLOCK_BYTES, Sizes, Version, left_of
from .folder import set_owner
from .inodes import Inode, Inodes
from .undo_log import Entry, Synced, UndoLog


def recover(inodes: Inodes, log: UndoLog, rng: random.Random) -> list[str]:
    """Play back the log, and empty it and the trash. Return the paths that lost a change. Raises OSError."""
    lost: list[str] = []
    if log.files or log.names or log.owners:
        found = _find_logged(inodes, log)
        if not log.is_decided:
            _undo_half_rename(inodes, log, found)
            _decide(inodes, log, found, rng)
        paths = {_path(inodes, found[number]) for number in log.files}
        paths |= {_path(inodes, found[directory], name) for directory, name in log.names}
        lost = sorted(paths - {""})
        _undo_content(inodes, log, found)
        _undo_names(inodes, log, found)
    log.keep_all()
    inodes.trim(0)
    for directory, name, inode in reversed(list(inodes.walk(inodes.trash))):
        inodes.delete(inode, directory, name)
        inodes.trim()
    inodes.trim(0)
    return lost


def _find_logged(inodes: Inodes, log: UndoLog) -> dict[int, Inode]:
    """Find the inodes of the log. Drop the records of those that somebody has deleted from outside."""
    wanted = {*log.files, *log.owners, *log.names.values(), *(directory for directory, _ in log.names)}
    found = {inodes.root.number: inodes.root}
    for top in (inodes.trash, inodes.root):
        for directory, name, inode in inodes.walk(top):
            if directory is inodes.trash and name == b"%d" % inode.number:
                inodes.trashed[inode.number] = inode
            if inode.number in wanted:
                found[inode.number] = inode
    files = {number for number, inode in found.items() if inode.kind == stat.S_IFREG}
    log.files = {number: synced for number, synced in log.files.items() if number in files}
    log.owners = {number: owner for number, owner in log.owners.items() if number in found}
    log.names = {
        entry: number
        for entry, number in log.names.items()
        if entry[0] in found and (not number or (number in found and found[number] is not inodes.root))
    }
    return found


def _undo_half_rename(inodes: Inodes, log: UndoLog, found: dict[int, Inode]) -> None:
    """Fetch a directory from the trash if the rename that was to replace it did not happen."""
    if log.replacing:
        (directory, name), number = log.replacing
        if directory in found and number in inodes.trashed and inodes.find(found[directory], name) is None:
            inodes.add_name(inodes.trashed[number], found[directory], name)
        log.replacing = None


def _decide(inodes: Inodes, log: UndoLog, found: dict[int, Inode], rng: random.Random) -> None:
    kept = _kept_names(inodes, log, found, rng)
    log.names = {entry: number for entry, number in log.names.items() if entry not in kept}
    if kept or rng.random() < 0.5:  # a journal that has a later name has these, too
        log.owners = {}
    for number, synced in list(log.files.items()):
        inodes.trim()
        file = inodes.fd(found[number])
        old, read = Version(synced.size, synced.blocks), partial(os.pread, file, BLOCK_BYTES)
        if (left := left_of(old, synced.sizes, os.fstat(file).st_size, read, rng, must_lose=True)) is None:
            del log.files[number]
        else:
            log.files[number] = Synced(left.size, Sizes(left.size), dict(left.blocks))
    log.is_decided = True
    log.rewrite()


def _kept_names(inodes: Inodes, log: UndoLog, found: dict[int, Inode], rng: random.Random) -> set[Entry]:
    """Choose the changed entries that survive."""
    names, kept = ChangedNames[Entry](), set()
    for entry, before in log.names.items():
        inodes.trim()
        inode = inodes.find(found[entry[0]], entry[1])
        now = inode.number if inode else 0
        if now == before:
            kept.add(entry)
        else:
            names.put(entry, before, now, is_directory=bool(inode and inode.is_directory))
    return kept | names.surviving(rng)


def _undo_content(inodes: Inodes, log: UndoLog, found: dict[int, Inode]) -> None:
    for number, synced in log.files.items():
        inodes.trim()
        file = inodes.fd(found[number])
        for at, old in synced.blocks.items():
            done = 0
            while done < len(old):
                done += os.pwrite(file, old[done:], at + done)
        os.ftruncate(file, synced.size)
    for number, owner in log.owners.items():
        inodes.trim()
        set_owner(inodes, found[number], *owner)


def _undo_names(inodes: Inodes, log: UndoLog, found: dict[int, Inode]) -> None:
    """Move all inodes that have a wrong name into the trash, and then fetch the right ones from there."""
    missing = []
    for (directory, name), number in log.names.items():
        inodes.trim()
        inode = inodes.find(found[directory], name)
        if inode is not None and inode.number == number:
            continue
        if inode is not None:
            inodes.remove_name(inode, found[directory], name)
        if number:
            missing.append((found[number], found[directory], name))
    for place in missing:
        inodes.trim()
        inodes.add_name(*place)


def _path(inodes: Inodes, inode: Inode, *below: bytes) -> str:
    """Return the path of an inode, or of a name in it; "" if it is in the trash."""
    names = list(below)
    while inode.parent is not None:
        names.append(inode.name)
        inode = inode.parent
    return b"/".join(reversed(names)).decode(errors="replace") if inode is inodes.root else ""
