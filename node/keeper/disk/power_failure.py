"""Emulates a power failure on a volume, by undoing a random part of its unsynced changes.

First the surviving changes are chosen, and the undo log is rewritten without them. Then all changes that
remain in the log are undone. If that is interrupted, it can be repeated with the same result.

In the "strict" disk model, no file keeps all of its unsynced content; node/disk_faults/torn_files.py and
changed_names.py choose the outcome. For the "ext4" model, node/disk_faults/ext4.py does.
"""

import os
import random
import stat
from functools import partial

from ...disk_faults import ext4
from ...disk_faults.changed_names import UnsyncedDirectoryChanges
from ...disk_faults.torn_files import (
    BLOCK_BYTES,
    FileSizesSinceSync,
    FileVersion,
    choose_version_after_power_failure,
)
from .inodes import Inode, VolumeInodeManager, set_owner
from .status import LostChanges, PowerCut
from .transaction import Entry, Transaction
from .undo_log import FileStateAtLastSync, UndoLog
from .undone_calls import describe_undone_calls


def recover(inodes: VolumeInodeManager, log: UndoLog, rng: random.Random, cut: PowerCut) -> LostChanges:
    """Undo the changes that a power failure loses, and return their paths.

    The undo log and the trash are empty afterwards. Raises OSError.
    """
    lost: list[str] = []
    undone: list[str] = []
    needs_strict = False
    if log.files or log.names or log.owners or log.transaction.began_ns is not None:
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
    parts: tuple[UndoLog | Transaction, ...] = log, log.transaction
    wanted = set(log.files)
    for part in parts:
        wanted |= {*part.owners, *part.names.values(), *(directory for directory, _ in part.names)}
    found = {inodes.root.number: inodes.root}
    for top in (inodes.trash, inodes.root):
        for directory, name, inode in inodes.walk(top):
            if directory is inodes.trash and name == b"%d" % inode.number:
                inodes.trashed[inode.number] = inode
            if inode.number in wanted:
                found[inode.number] = inode
    files = {number for number, inode in found.items() if inode.kind == stat.S_IFREG}
    log.files = {number: synced for number, synced in log.files.items() if number in files}
    for part in parts:
        part.owners = {number: owner for number, owner in part.owners.items() if number in found}
        part.names = {
            entry: number
            for entry, number in part.names.items()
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
    running = Transaction() if log.transaction.is_due(cut.at_ns) else log.transaction
    if cut.model == "ext4":
        has_committed = running.began_ns is None or rng.random() < 0.5
        log.names, log.owners = ({}, {}) if has_committed else (running.names, running.owners)
    else:
        kept = _changed_directory_entries(inodes, log, found).choose_surviving_changes(rng)
        if kept or rng.random() < 0.5:  # a journal that has a later name has the owners, too
            log.owners = {}
        log.names = {entry: number for entry, number in log.names.items() if entry not in kept}
    # Whether ext4 can leave the outcome with its running transaction, and without it.
    fits_with = not (log.names or log.owners)
    fits_without = log.names == running.names and log.owners.items() <= running.owners.items()
    for number, synced in list(log.files.items()):
        inodes.close_oldest_descriptors()
        opened = inodes.file_descriptor_for(found[number])
        size, read = os.fstat(opened).st_size, partial(os.pread, opened, BLOCK_BYTES)
        synced.sizes.record_write(min(synced.sizes.current_size, size), size)
        flushed = (
            ext4.WritebackState(size, has_blocks=True) if synced.flushed.is_due(cut.at_ns) else synced.flushed
        )
        file = ext4.FileWithUnsyncedChanges(
            FileVersion(synced.size, synced.blocks),
            synced.sizes,
            flushed,
            read,
            running.committed_version(number),
        )
        if cut.model == "ext4":
            left = ext4.choose_version_after_power_failure(file, rng, has_committed=has_committed)
        else:
            left = choose_version_after_power_failure(
                file.synced, file.sizes, size, read, rng, must_lose=True
            )
        if left is None:
            del log.files[number]
        else:
            fits_with &= ext4.is_possible_after_power_failure(file, left, has_committed=True)
            fits_without &= ext4.is_possible_after_power_failure(file, left, has_committed=False)
            log.files[number] = FileStateAtLastSync(
                left.size, FileSizesSinceSync(left.size), dict(left.blocks)
            )
    log.is_decided, log.transaction = True, Transaction()
    log.compact_file()
    return cut.model == "strict" and not (fits_with or fits_without)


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
