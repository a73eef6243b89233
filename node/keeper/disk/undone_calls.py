"""Names the calls that a power failure undoes, from the difference between the files before and after it."""

import os

from ...disk_faults.changed_names import describe_changed_names
from .inodes import Inode, VolumeInodeManager
from .undo_log import UndoLog


def describe_undone_calls(inodes: VolumeInodeManager, log: UndoLog, found: dict[int, Inode]) -> list[str]:
    """Return a phrase for each change in the log, such as "the rename of a to b". Raises OSError.

    Call it before the changes are undone. ``found`` has the log's inodes by number. Changes of names come
    first, because they more often explain a loss.
    """
    before: dict[str, int] = {}
    now: dict[str, int] = {}
    for (directory, name), number in log.names.items():
        inodes.close_oldest_descriptors()
        if path := inodes.relative_path_of(found[directory], name):
            inode = inodes.find(found[directory], name)
            before[path], now[path] = number, inode.number if inode else 0
    calls = sorted(describe_changed_names(before, now), reverse=True)
    for number, left in log.files.items():
        inodes.close_oldest_descriptors()
        if path := inodes.relative_path_of(found[number]):
            size = os.fstat(inodes.file_descriptor_for(found[number])).st_size
            calls.append(f"the truncation of {path}" if left.size > size else f"a write to {path}")
    owned = (inodes.relative_path_of(found[number]) for number in log.owners)
    return calls + [f"the chmod or chown of {path}" for path in owned if path]
