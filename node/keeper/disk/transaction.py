"""The part of the undo log that can take back the running transaction of ext4's journal.

The rest of the log leads back to each file's last sync. This part leads back to the journal's last commit,
which is one moment for all names, owners and sizes.
"""

import struct
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from ...disk_faults.ext4 import COMMIT_NS
from ...disk_faults.torn_files import BLOCK_BYTES, FileVersion

Entry = tuple[int, bytes]
"""A directory entry: (inode of the directory, name)."""
Owner = tuple[int, int, int]
"""Mode, uid and gid."""
ZEROS = bytes(BLOCK_BYTES)
OWNER_FIELDS = struct.Struct("<III")
BEGAN, OLD_NAME, NAME_RESTORED, OLD_OWNER, OLD_SIZE, OLD_BLOCK, DELETED = range(15, 22)
"""The kinds of record. undo_log.py has the lower numbers."""


class Record(NamedTuple):
    """A record of the undo log."""

    kind: int
    inode: int
    number: int = 0
    data: bytes = b""


def block_record(inode: int, offset: int, block: bytes) -> Record:
    """Return the record of a block that a truncate cuts. That of a hole has no data."""
    block = block.ljust(BLOCK_BYTES, b"\0")
    return Record(OLD_BLOCK, inode, offset, b"" if block == ZEROS else block)


class Transaction:
    """The state at the last commit, of all that has changed since then."""

    def __init__(self) -> None:
        self.began_ns: int | None = None
        self.names: dict[Entry, int] = {}
        """The committed inode of each changed entry; 0 if it had none."""
        self.unlinked = Counter[int]()
        """How often each inode occurs in ``names``."""
        self.owners: dict[int, Owner] = {}
        self.sizes: dict[int, int] = {}
        self.blocks: dict[int, dict[int, bytes]] = {}
        """For each file in ``sizes``, the blocks that truncates have cut, by offset."""
        self.block_bytes = 0

    def is_due(self, now_ns: int) -> bool:
        """Return whether it is so old that ext4 has committed it."""
        return self.began_ns is not None and now_ns - self.began_ns >= COMMIT_NS

    def committed_version(self, inode: int) -> FileVersion | None:
        """Return a file without this transaction's changes of its size; None if there are none."""
        return FileVersion(self.sizes[inode], self.blocks[inode]) if inode in self.sizes else None

    def apply(self, record: Record) -> None:
        """Apply a record. Raises KeyError or struct.error if it is damaged."""
        kind, inode, number, data = record
        if kind == BEGAN:
            self.began_ns = number
        elif kind == OLD_NAME:
            self.names[inode, data] = number
            self.unlinked[number] += 1
        elif kind == NAME_RESTORED:
            self.unlinked[self.names.pop((inode, data))] -= 1
        elif kind == OLD_OWNER:
            self.owners[inode] = OWNER_FIELDS.unpack(data)
        elif kind == OLD_SIZE:
            self.sizes[inode], self.blocks[inode] = number, {}
        elif kind == OLD_BLOCK:
            self.blocks[inode][number] = data or ZEROS
            self.block_bytes += len(data)
        elif kind == DELETED:
            self.owners.pop(inode, None)
            self.sizes.pop(inode, None)
            self.block_bytes -= sum(
                len(block) for block in self.blocks.pop(inode, {}).values() if block != ZEROS
            )
        else:
            raise KeyError(kind)

    def records(self) -> Iterator[Record]:
        """Yield the records from which it can be rebuilt."""
        if self.began_ns is not None:
            yield Record(BEGAN, 0, self.began_ns)
        for (directory, name), inode in self.names.items():
            yield Record(OLD_NAME, directory, inode, name)
        for inode, owner in self.owners.items():
            yield Record(OLD_OWNER, inode, 0, OWNER_FIELDS.pack(*owner))
        for inode, size in self.sizes.items():
            yield Record(OLD_SIZE, inode, size)
            yield from (block_record(inode, at, block) for at, block in self.blocks[inode].items())
