"""The undo log: a file with the old data that is needed to take back a data folder's unsynced changes.

A record is written before the change that it can undo, so half a record at the end is harmless. The file is
never synced, because it only has to survive a killed process, not a crash of the real machine.
"""

import contextlib
import os
import struct
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ...disk_faults.ext4 import WritebackState
from ...disk_faults.torn_files import BLOCK_BYTES, FileSizesSinceSync
from .transaction import OWNER_FIELDS, ZEROS, Entry, Owner, Record, Transaction

GARBAGE_BYTES_MAX = 4 << 20
"""The file is rewritten when it has doubled and grown by this much."""
FILE_BYTES_MAX = 1 << 30

_HEAD = struct.Struct("<BQQI")
"""The kind of a record, an inode, a number, and the length of the data that follow."""
_ENTRY, _START = struct.Struct("<QH"), struct.Struct("<q")
_ORIGIN, _SIZE, _BLOCK, _EMPTIED, _SYNCED, _NAME, _NAMES_KEPT, _OWNED, _OWNERS_KEPT, _DECIDED = range(10)
_REPLACING, _RESIZED, _FLUSHED, _UNCOMMITTED, _COMMITTED = range(10, 15)
COMMIT = Record(_COMMITTED, 0)
_FLUSH = struct.Struct("<Q?")
_OVERHEAD_BYTES = 128
"""The memory for the bookkeeping of a block, or for a step of a size."""
_NAME_OF_FILE, _NAME_OF_NEXT = "log", "log.new"


@dataclass(slots=True)
class FileStateAtLastSync:
    """The size and old blocks needed to roll a modified file back to its state at the last sync."""

    size: int
    sizes: FileSizesSinceSync
    blocks: dict[int, bytes] = field(default_factory=dict)
    """The old content of each changed block, by its offset. The last one is filled up with zeros."""
    cost: int = 0
    """The memory that blocks and sizes take."""
    flushed: WritebackState = field(default_factory=WritebackState)


class UndoLog:
    """Records how to undo a volume's unsynced changes, in memory and in a file in ``directory``.

    ``origin`` identifies the volume and the machine's boot. An existing log with another origin is discarded,
    because its inode numbers are no longer valid. A method that raises OSError has recorded nothing.
    """

    def __init__(self, directory: int, origin: bytes) -> None:
        self.files: dict[int, FileStateAtLastSync] = {}
        self.names: dict[Entry, int] = {}
        """The synced inode of each changed entry; 0 if it had none."""
        self.transaction = Transaction()
        self.owners: dict[int, Owner] = {}
        self.replacing: tuple[Entry, int] | None = None
        """The entry and the inode of a directory that a rename is replacing right now."""
        self.is_decided = False
        """Whether recovery has chosen the surviving changes. All remaining records must then be undone."""
        self.block_bytes = 0
        """The memory that the old blocks and sizes of all files take."""
        self._directory = directory
        self._origin = _pack_record(_ORIGIN, 0, 0, origin)
        self._file = -1
        self._size = self._size_max = 0
        _load_from_file(self, directory, self._origin)
        self.compact_file()

    def close(self) -> None:
        """Close the file."""
        os.close(self._file)

    def record_old_size(self, inode: int, size: int) -> FileStateAtLastSync:
        """Save a file's size in the undo log, so that a power failure can restore it.

        Call this before the file is first modified after a sync.
        """
        flushed = WritebackState(size, time.monotonic_ns())
        self._append_to_file(_HEAD.pack(_SIZE, inode, size, 0) + _encode_writeback_record(inode, flushed))
        self.files[inode] = synced = FileStateAtLastSync(size, FileSizesSinceSync(size), flushed=flushed)
        return synced

    def record_in_transaction(self, records: Iterable[Record]) -> None:
        """Add records to the running transaction of ext4's journal. The record COMMIT ends it."""
        if added := list(records):
            self._append_to_file(b"".join(_pack_record(*record) for record in added))
        for record in added:
            _apply_ext4_record(self, *record)

    def record_writeback(self, inode: int, flushed: WritebackState) -> None:
        """Record how much of a file ext4 would have written to the disk."""
        self._append_to_file(_encode_writeback_record(inode, flushed))
        self.files[inode].flushed = flushed

    def record_old_blocks(self, inode: int, blocks: dict[int, bytes]) -> None:
        """Record the old content of a file's blocks, given by offset, before they are overwritten."""
        self._append_to_file(b"".join(_encode_block_records(inode, blocks)))
        for offset, block in blocks.items():
            _remember_old_block(self, inode, offset, block)

    def record_resize(self, inode: int, start: int, size: int) -> None:
        """Record a file's new size after an operation that modifies it from the offset ``start`` onwards."""
        if self.files[inode].sizes.would_change_on_write(start, size):
            self._append_to_file(_encode_resize_record(inode, start, size))
            _remember_size_change(self, inode, start, size)

    def mark_file_durable(self, inode: int) -> None:
        """Discard a file's undo records, so that its current content survives a power failure."""
        if inode in self.files:
            self._append_to_file(_HEAD.pack(_SYNCED, inode, 0, 0))
            _forget_file_changes(self, inode)

    def record_old_entry(self, entry: Entry, inode: int) -> None:
        """Record which inode a directory entry points to, before the entry's first change since a sync."""
        self._append_to_file(_pack_record(_NAME, entry[0], inode, entry[1]))
        self.names[entry] = inode

    def record_directory_replacement(self, entry: Entry, directory: int) -> None:
        """Record that a rename is about to overwrite the existing directory at ``entry``.

        ``directory`` is that directory's inode number. When the rename is over, call this again with 0
        instead.
        """
        self._append_to_file(_pack_record(_REPLACING, entry[0], directory, entry[1]))
        self.replacing = (entry, directory) if directory else None

    def mark_directory_entries_durable(self, entries: Iterable[Entry]) -> None:
        """Atomically discard the undo records of these directory entries, so they survive a power failure."""
        data = b"".join(_ENTRY.pack(directory, len(name)) + name for directory, name in entries)
        self._append_to_file(_pack_record(_NAMES_KEPT, 0, 0, data))
        _forget_directory_changes(self, data)

    def record_old_owner(self, inode: int, owner: Owner) -> None:
        """Save an inode's mode and owner in the undo log, so that a power failure can restore them.

        Call this before the first chmod or chown after a sync.
        """
        self._append_to_file(_pack_record(_OWNED, inode, 0, OWNER_FIELDS.pack(*owner)))
        self.owners[inode] = owner

    def mark_owners_durable(self) -> None:
        """Discard the undo records of all chmod and chown calls, so that they survive a power failure."""
        if self.owners:
            self._append_to_file(_pack_record(_OWNERS_KEPT, 0))
            self.owners.clear()

    def mark_all_durable(self) -> None:
        """Empty the undo log, so that no change made so far can be lost in a power failure."""
        os.ftruncate(self._file, len(self._origin))
        self.files, self.names, self.owners, self.is_decided = {}, {}, {}, False
        self.replacing, self.block_bytes, self._size = None, 0, len(self._origin)
        self.transaction = Transaction()

    def compact_file(self) -> None:
        """Compact the log file: atomically replace it by a file with only the records that still apply."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(_NAME_OF_NEXT, dir_fd=self._directory)
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND
        new = os.open(_NAME_OF_NEXT, flags, 0o600, dir_fd=self._directory)
        try:
            with open(new, "ab", closefd=False) as file:
                file.write(self._origin)
                file.writelines(_encode_current_state(self))
            os.rename(_NAME_OF_NEXT, _NAME_OF_FILE, src_dir_fd=self._directory, dst_dir_fd=self._directory)
        except BaseException:
            os.close(new)
            raise
        if self._file >= 0:
            os.close(self._file)
        self._file, self._size = new, os.fstat(new).st_size
        self._size_max = 2 * self._size + GARBAGE_BYTES_MAX

    def _append_to_file(self, data: bytes) -> None:
        if self._size > self._size_max:
            self.compact_file()
        try:
            done = os.write(self._file, data)
            while done < len(data):
                done += os.write(self._file, data[done:])
        except OSError:
            os.ftruncate(self._file, self._size)  # half a record would hide all later ones
            raise
        self._size += done


def _load_from_file(log: UndoLog, directory: int, origin: bytes) -> None:
    try:
        opened = os.open(_NAME_OF_FILE, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=directory)
    except FileNotFoundError:
        return
    with open(opened, "rb") as file:
        content = file.read(min(os.fstat(opened).st_size, FILE_BYTES_MAX))
    at = len(origin) if content.startswith(origin) else len(content)
    try:
        while at + _HEAD.size <= len(content):
            kind, inode, number, length = _HEAD.unpack_from(content, at)
            at += _HEAD.size + length
            if at <= len(content):
                _apply_record(log, kind, inode, number, content[at - length : at])
    except KeyError, struct.error:
        raise OSError("its undo log is damaged: remove the volume") from None


def _encode_current_state(log: UndoLog) -> Iterator[bytes]:
    """Yield the encoded records from which an undo log's current in-memory state can be rebuilt."""
    for inode, synced in log.files.items():
        yield _pack_record(_SIZE, inode, synced.size)
        yield _encode_writeback_record(inode, synced.flushed)
        yield from _encode_block_records(inode, synced.blocks)
        sizes = synced.sizes
        yield from (
            _encode_resize_record(inode, *step) for step in ((sizes.lowest, sizes.lowest), *sizes.steps)
        )
        if sizes.is_overwritten:
            yield _encode_resize_record(inode, -1, sizes.current_size)
    for (directory, name), inode in log.names.items():
        yield _pack_record(_NAME, directory, inode, name)
    yield from (_pack_record(*record) for record in log.transaction.records())
    for inode, owner in log.owners.items():
        yield _pack_record(_OWNED, inode, 0, OWNER_FIELDS.pack(*owner))
    if log.replacing:
        (directory, name), inode = log.replacing
        yield _pack_record(_REPLACING, directory, inode, name)
    if log.is_decided:
        yield _pack_record(_DECIDED, 0)


def _apply_record(log: UndoLog, kind: int, inode: int, number: int, data: bytes) -> None:
    if kind == _SIZE:
        log.files[inode] = FileStateAtLastSync(number, FileSizesSinceSync(number))
    elif kind == _BLOCK:
        _remember_old_block(log, inode, number, data or ZEROS)
    elif kind in (_RESIZED, _EMPTIED):  # version 0.4 wrote the second, which has only zeros
        _remember_size_change(log, inode, _START.unpack(data)[0] if data else 0, number)
    elif kind == _SYNCED:
        _forget_file_changes(log, inode)
    elif kind == _NAME:
        log.names[inode, data] = number
    elif kind == _NAMES_KEPT:
        _forget_directory_changes(log, data)
    elif kind == _REPLACING:
        log.replacing = ((inode, data), number) if number else None
    elif kind == _OWNED:
        log.owners[inode] = OWNER_FIELDS.unpack(data)
    elif kind == _OWNERS_KEPT:
        log.owners.clear()
    elif kind == _DECIDED:
        log.is_decided = True
    else:
        _apply_ext4_record(log, kind, inode, number, data)


def _apply_ext4_record(log: UndoLog, kind: int, inode: int, number: int, data: bytes) -> None:
    if kind == _FLUSHED:
        log.files[inode].flushed = WritebackState(number, *_FLUSH.unpack(data))
    elif kind == _COMMITTED:
        log.transaction = Transaction()
    elif kind != _UNCOMMITTED:  # version 0.5 wrote it; its changes count as committed
        log.transaction.apply(Record(kind, inode, number, data))


def _remember_old_block(log: UndoLog, inode: int, offset: int, block: bytes) -> None:
    log.files[inode].blocks[offset] = kept = ZEROS if block == ZEROS else block
    _add_memory_usage(log, inode, _OVERHEAD_BYTES + (0 if kept is ZEROS else BLOCK_BYTES))


def _remember_size_change(log: UndoLog, inode: int, start: int, size: int) -> None:
    sizes = log.files[inode].sizes
    before = len(sizes.steps)
    sizes.record_write(start, size)
    _add_memory_usage(log, inode, (len(sizes.steps) - before) * _OVERHEAD_BYTES)


def _add_memory_usage(log: UndoLog, inode: int, cost: int) -> None:
    log.files[inode].cost += cost
    log.block_bytes += cost


def _forget_file_changes(log: UndoLog, inode: int) -> None:
    log.block_bytes -= log.files.pop(inode).cost


def _forget_directory_changes(log: UndoLog, data: bytes) -> None:
    at = 0
    while at < len(data):
        directory, length = _ENTRY.unpack_from(data, at)
        at += _ENTRY.size + length
        entry = directory, data[at - length : at]
        del log.names[entry]


def _pack_record(kind: int, inode: int, number: int = 0, data: bytes = b"") -> bytes:
    return _HEAD.pack(kind, inode, number, len(data)) + data


def _encode_block_records(inode: int, blocks: dict[int, bytes]) -> Iterator[bytes]:
    """Yield a log record for each block. The record of an all-zero block, such as a hole, has no data."""
    return (_pack_record(_BLOCK, inode, at, b"" if block == ZEROS else block) for at, block in blocks.items())


def _encode_writeback_record(inode: int, flushed: WritebackState) -> bytes:
    return _pack_record(
        _FLUSHED, inode, flushed.size, _FLUSH.pack(flushed.dirty_since_ns, flushed.has_blocks)
    )


def _encode_resize_record(inode: int, start: int, size: int) -> bytes:
    return _pack_record(_RESIZED, inode, size, _START.pack(start))
