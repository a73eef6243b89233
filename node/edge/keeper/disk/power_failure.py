"""Emulates a power failure on a volume, by undoing a random part of its unsynced changes.

First the surviving changes are chosen, and the undo log is rewritten without them. Then all changes that
remain in the log are undone. If that is interrupted, it can be repeated with the same result.

In the "strict" disk model, no file keeps all of its unsynced content; node/model/torn_files.py and
changed_names.py choose the outcome. For the "ext4" model, node/model/ext4.py does.
"""

from __future__ import annotations

import os
import random
import stat
from functools import partial

from ....model import ext4
from ....model.changed_names import UnsyncedDirectoryChanges
from ....model.torn_files import (
    BLOCK_BYTES,
    FileSizesSinceSync,
    FileVersion,
    choose_version_after_power_failure,
)
from .folder import set_owner
from .inodes import Inode, VolumeInodeManager
from .journal import is_commit_due
from .status import LostChanges, PowerCut
from .undo_log import Entry, FileStateAtLastSync, UndoLog
from .undone_calls import describe_undone_calls


def recover(inodes: VolumeInodeManager, log: UndoLog, rng: random.Random, cut: PowerCut) -> LostChanges:
    """Undo the changes that a power failure loses, and return their paths.

    The undo log and the trash are empty afterwards. Raises OSError.
    """
    lost: list[str] = []
    undone: list[str] = []
    needs_strict = False
    if log.files or log.names or log.owners:
        found = _find_logged_inodes(inodes, log)
        if not log.is_decided:
            _undo_interrupted_rename(inodes, log, found)
            needs_strict = _choose_lost_changes(inodes, log, found, rng, cut)
        paths = {inodes.relative_path_of(found[number]) for number in log.files}
        paths |= {inodes.relative_path_of(found[directory], name) for directory, name in log.names}
        lost = sorted(filter(None, paths))
        undone = describe_undone_calls(inodes, log, found)
        _restore_contents_and_owners(inodes, log, found)
        _restore_directory_entries(inodes, log, found)
    log.mark_all_durable()
    inodes.close_oldest_descriptors(0)
    for directory, name, inode in reversed(list(inodes.walk(inodes.trash))):
        inodes.delete_entry(inode, directory, name)
        inodes.close_oldest_descriptors()
    inodes.close_oldest_descriptors(0)
    return LostChanges(len(lost), lost, needs_strict, undone, len(undone))


def _find_logged_inodes(inodes: VolumeInodeManager, log: UndoLog) -> dict[int, Inode]:
    """Search the volume for the inodes that the undo log refers to, and return them by inode number.

    Records of missing inodes, which somebody has deleted without going through FUSE, are dropped from the
    log.
    """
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


def _undo_interrupted_rename(inodes: VolumeInodeManager, log: UndoLog, found: dict[int, Inode]) -> None:
    """Roll back a rename onto an existing directory, if the power failure interrupted it halfway.

    The existing directory was already moved to the trash folder, and is moved back.
    """
    if log.replacing:
        (directory, name), number = log.replacing
        if directory in found and number in inodes.trashed and inodes.find(found[directory], name) is None:
            inodes.link_into_directory(inodes.trashed[number], found[directory], name)
        log.replacing = None


def _choose_lost_changes(
    inodes: VolumeInodeManager, log: UndoLog, found: dict[int, Inode], rng: random.Random, cut: PowerCut
) -> bool:
    """Randomly choose which unsynced changes are lost in a power failure.

    Only the lost changes stay in the undo log, ready to be rolled back. Returns True if the outcome is
    possible under Shoal's "strict" disk model but could not happen on ext4.
    """
    changed = _changed_directory_entries(inodes, log, found)
    uncommitted = set() if is_commit_due(log, cut.at_ns) else log.names.keys() & log.uncommitted.keys()
    if cut.model == "ext4":
        lost = uncommitted if rng.random() < 0.5 else set()
    else:
        lost = log.names.keys() - changed.choose_surviving_changes(rng)
    # A journal that has a later name has the owners, too.
    if cut.model == "ext4" or len(lost) < len(log.names) or rng.random() < 0.5:
        log.owners = {}
    log.names = {entry: number for entry, number in log.names.items() if entry in lost}
    needs_strict = bool(log.owners) or lost not in (set(), uncommitted)
    for number, synced in list(log.files.items()):
        inodes.close_oldest_descriptors()
        opened = inodes.file_descriptor_for(found[number])
        size, read = os.fstat(opened).st_size, partial(os.pread, opened, BLOCK_BYTES)
        synced.sizes.record_write(min(synced.sizes.current_size, size), size)
        flushed = (
            ext4.WritebackState(size, has_blocks=True) if synced.flushed.is_due(cut.at_ns) else synced.flushed
        )
        file = ext4.FileWithUnsyncedChanges(
            FileVersion(synced.size, synced.blocks), synced.sizes, flushed, read
        )
        if cut.model == "ext4":
            left = ext4.choose_version_after_power_failure(file, rng, has_committed=not lost)
        else:
            left = choose_version_after_power_failure(
                file.synced, file.sizes, size, read, rng, must_lose=True
            )
        if left is None:
            del log.files[number]
        else:
            needs_strict |= not ext4.is_possible_after_power_failure(file, left)
            log.files[number] = FileStateAtLastSync(
                left.size, FileSizesSinceSync(left.size), dict(left.blocks)
            )
    log.is_decided = True
    log.compact_file()
    return needs_strict


def _changed_directory_entries(
    inodes: VolumeInodeManager, log: UndoLog, found: dict[int, Inode]
) -> UnsyncedDirectoryChanges[Entry]:
    """Return the directory entries that now point to another inode than at their last sync.

    Entries that turn out to be unchanged are dropped from the undo log.
    """
    names = UnsyncedDirectoryChanges[Entry]()
    for entry, before in list(log.names.items()):
        inodes.close_oldest_descriptors()
        inode = inodes.find(found[entry[0]], entry[1])
        now = inode.number if inode else 0
        if now == before:
            del log.names[entry]
        else:
            names.record_change(entry, before, now, is_directory=bool(inode and inode.is_directory))
    return names


def _restore_contents_and_owners(inodes: VolumeInodeManager, log: UndoLog, found: dict[int, Inode]) -> None:
    for number, synced in log.files.items():
        inodes.close_oldest_descriptors()
        file = inodes.file_descriptor_for(found[number])
        for at, old in synced.blocks.items():
            done = 0
            while done < len(old):
                done += os.pwrite(file, old[done:], at + done)
        os.ftruncate(file, synced.size)
    for number, owner in log.owners.items():
        inodes.close_oldest_descriptors()
        set_owner(inodes, found[number], *owner)


def _restore_directory_entries(inodes: VolumeInodeManager, log: UndoLog, found: dict[int, Inode]) -> None:
    """Restore each directory entry in the undo log to the inode that it had at its last sync.

    All wrong entries are removed first, and then the old inodes are linked back in.
    """
    missing = []
    for (directory, name), number in log.names.items():
        inodes.close_oldest_descriptors()
        inode = inodes.find(found[directory], name)
        if inode is not None and inode.number == number:
            continue
        if inode is not None:
            inodes.unlink_and_keep_in_trash(inode, found[directory], name)
        if number:
            missing.append((found[number], found[directory], name))
    for place in missing:
        inodes.close_oldest_descriptors()
        inodes.link_into_directory(*place)
