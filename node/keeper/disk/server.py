"""The FUSE server of one data folder's volume: its main loop, and the writes and syncs that faults affect."""

import errno
import mmap
import os
import select
import time
from dataclasses import dataclass
from pathlib import Path
from struct import Struct, iter_unpack, pack, unpack_from

from shoal.system.linux import reserved_space

from . import status
from .calls import (
    SETATTR,
    WRITE_BYTES_MAX,
    DirectoryEntryHandlers,
    FuseInodeTable,
    FuseRequest,
    Handler,
    InodeRequestHandlers,
    request_operation_and_paths,
)
from .crash_files import CrashPointMonitor
from .fault_files import DiskFaultReader
from .folder import UndoableFolder
from .inodes import Inode
from .seen_calls import SeenCallCounter
from .sync_relay import NEXT_MAPPABLE

HEAL_S = 0.05
"""How soon a delayed sync is answered after its fault was healed."""
POWER_OFF = b".shoal-power-off"
"""The keeper looks up this name to end a mount, also if another mount namespace still has it."""

_IN, _OUT = Struct("=4xIQQIII4x"), Struct("=IiQ")
_WRITE_IN, _WRITE_OUT = Struct("=8xQII16x"), Struct("=I4x")
_DATA = _IN.size + _WRITE_IN.size
_LOOKUP, _FORGET, _WRITE, _STATFS, _FSYNC, _FSYNCDIR = 1, 2, 16, 17, 20, 30
_INTERRUPT, _BATCH_FORGET, _FALLOCATE = 36, 42, 43
_FROM_CACHE, _PUNCH_HOLE, _DATA_ONLY = 1, 2, 1


@dataclass(frozen=True, slots=True)
class _DelayedSync:
    """A pending fsync request that a slow-disk fault delays.

    Until the request completes, a power failure can still lose the data that is being synced.
    """

    due: float
    unique: int
    inode: Inode | None
    """The inode to sync; None for the whole volume."""
    is_data_only: bool
    faults: frozenset[str]


class VolumeFuseServer:
    """The FUSE server of one volume, which applies disk faults and crash points to its file operations.

    ``device`` is the open /dev/fuse. ``relay`` is the PID of the process that forwards the containers'
    sync(2) and syncfs(2) calls to this server.
    """

    def __init__(
        self,
        device: int,
        volume: Path,
        folder: UndoableFolder,
        faults: DiskFaultReader,
        writer: status.FuseVolumeStatusWriter,
        relay: int,
    ) -> None:
        self._volume = volume
        self._device, self._folder, self._faults, self._counters = device, folder, faults, writer.counters
        self._relay, self._has_power = relay, True
        self.seen_calls = SeenCallCounter(writer.directory)
        self._crashes = CrashPointMonitor(faults, self.seen_calls)
        self._relay_threads: set[int] = set()
        self._known = FuseInodeTable(folder)
        self._changes = DirectoryEntryHandlers(self._known).handlers_by_opcode() | {
            _FALLOCATE: self._handle_fallocate
        }
        self._handlers: dict[int, Handler] = (
            InodeRequestHandlers(self._known).handlers_by_opcode() | self._changes
        )
        self._handlers[_STATFS] = self._handle_statfs
        self._delayed: list[_DelayedSync] = []
        """The syncs that a slow disk delays: at most one for each waiting thread."""

    def serve(self) -> None:
        """Handle FUSE requests until the volume is unmounted or an emulated power failure hits it."""
        view = memoryview(mmap.mmap(-1, WRITE_BYTES_MAX + 4096, mmap.MAP_PRIVATE))  # touches no page yet
        device, buffers, counters, folder = self._device, [view], self._counters, self._folder
        log, trim = folder.log, folder.inodes.close_oldest_descriptors
        while self._has_power:
            counters[status.FILES], counters[status.NAMES] = len(log.files), len(log.names)
            counters[status.WRITTEN_BACK] = folder.written_back
            trim()
            if self._delayed and not self._finish_delayed_syncs():
                continue
            try:
                size = os.readv(device, buffers)
            except OSError as error:
                if error.errno == errno.ENODEV:
                    return
                raise
            opcode, unique, identity, _, _, thread = _IN.unpack_from(view)
            try:
                if opcode == _WRITE:
                    self._send_reply(unique, self._write(self._known.inode_by_id(identity), view, thread))
                elif opcode in (_FSYNC, _FSYNCDIR):
                    (flags,) = unpack_from("=8xI", view, _IN.size)
                    self._sync_and_reply(unique, self._known.inode_by_id(identity), thread, flags)
                else:
                    self._dispatch_request(bytes(view[:size]))
            except OSError as error:
                self._send_reply(unique, error=error.errno or errno.EIO)

    def _send_reply(self, unique: int, data: bytes = b"", error: int = 0) -> None:
        try:
            os.write(self._device, _OUT.pack(_OUT.size + len(data), -error, unique) + data)
        except FileNotFoundError:  # nobody waits for it
            return

    def _dispatch_request(self, message: bytes) -> None:
        opcode, unique, identity, uid, gid, thread = _IN.unpack_from(message)
        body = message[_IN.size :]
        if opcode == _FORGET:
            self._known.drop_kernel_references(identity, unpack_from("=Q", body)[0])
        elif opcode == _BATCH_FORGET:
            for node_id, count in iter_unpack("=QQ", body[8:]):
                self._known.drop_kernel_references(node_id, count)
                self._folder.inodes.close_oldest_descriptors()
        elif opcode == _LOOKUP:
            self._send_reply(unique, self._look_up(self._known.inode_by_id(identity), body[:-1], thread))
        elif opcode in self._handlers:
            inode = self._known.inode_by_id(identity) if identity else self._folder.inodes.root
            request = FuseRequest(inode, uid, gid, body)
            if opcode in self._changes or opcode == SETATTR:
                self._crashes.refuse_changes_after_crash(thread)
                if site := request_operation_and_paths(self._known, opcode, request):
                    self._crashes.stop_at_crash_point(thread, *site)
            answer = self._handlers[opcode](request)
            if opcode in self._changes:
                self._counters[status.WRITES] += 1
            self._send_reply(unique, answer)
        elif opcode != _INTERRUPT:  # no signal interrupts a call to a disk
            self._send_reply(unique, error=errno.ENOSYS)  # the kernel does without, and does not ask again

    def _look_up(self, directory: Inode, name: bytes, thread: int) -> bytes:
        if name.startswith(NEXT_MAPPABLE) and os.path.exists(f"/proc/{self._relay}/task/{thread}"):
            self._relay_threads.add(thread)
            after = int(name.removeprefix(NEXT_MAPPABLE))
            if number := min((mappable for mappable in self._known.mappable if mappable > after), default=0):
                return self._known.build_lookup_reply(self._known.inode_by_id(number), cache_s=0)
        elif name == POWER_OFF and status.pending_power_cut(self._volume):
            self._has_power = False
        elif (inode := self._folder.inodes.find(directory, name)) is not None:
            return self._known.build_lookup_reply(inode)
        raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))

    def _apply_error_faults(
        self, inode: Inode, offset: int = 0, length: int = 0, *, is_whole: bool = False
    ) -> int:
        """Apply any full-disk or failing-disk fault to a write, and return how many bytes may be written.

        Raises OSError if a fault rejects the write. If ``is_whole`` is true, a partial write is rejected too.
        """
        active = self._faults.active_faults()
        if not active or not (errors := {name: fault.error for name, fault in active.items() if fault.error}):
            return length
        room, error = 0, min(errors.values())
        if error == errno.ENOSPC:
            room = length and reserved_space.bytes_writable_without_allocating(
                self._folder.inodes.file_descriptor_for(inode), offset, length
            )
            if room == length:
                return length
        for name in errors:
            self._faults.count_fault_hit(name)
        if is_whole or not room:
            raise OSError(error, "a fault refuses it")
        return room

    def _write(self, inode: Inode, view: memoryview, thread: int) -> bytes:
        offset, size, how = _WRITE_IN.unpack_from(view, _IN.size)
        if not how & _FROM_CACHE:  # the kernel would drop a refused page of a mapping, and never retry
            self._crashes.refuse_changes_after_crash(thread)
            size = self._apply_error_faults(inode, offset, size)
            self._crashes.stop_at_crash_point(thread, "write", [self._folder.inodes.relative_path_of(inode)])
        done = self._folder.write(inode, offset, view[_DATA : _DATA + size])
        self._counters[status.WRITES] += 1
        return _WRITE_OUT.pack(done)

    def _handle_fallocate(self, request: FuseRequest) -> bytes:
        offset, length, mode = unpack_from("=8xQQI", request.body)
        if not mode & _PUNCH_HOLE:
            self._apply_error_faults(request.inode, offset, length, is_whole=True)
        self._folder.allocate_file_range(request.inode, mode, offset, length)
        return b""

    def _handle_statfs(self, _request: FuseRequest) -> bytes:
        inodes = self._folder.inodes
        found = os.statvfs(inodes.file_descriptor_for(inodes.root))
        is_full = any(fault.error == errno.ENOSPC for fault in self._faults.active_faults().values())
        free = (0, 0) if is_full else (found.f_bfree, found.f_bavail)
        sizes = found.f_bsize, found.f_namemax, found.f_frsize
        return pack("=5Q3I28x", found.f_blocks, *free, found.f_files, found.f_ffree, *sizes)

    def _sync_and_reply(self, unique: int, inode: Inode, thread: int, flags: int) -> None:
        is_relayed, is_data_only = thread in self._relay_threads, bool(flags & _DATA_ONLY)
        if is_relayed and not inode.is_directory:  # it only makes the kernel send the pages of mappings
            self._send_reply(unique)
            return
        self._crashes.refuse_changes_after_crash(thread)
        self._apply_error_faults(inode)
        self._crashes.stop_at_crash_point(thread, "sync", [self._folder.inodes.relative_path_of(inode)])
        is_overdue = thread == self._relay  # its caller has gone on already
        active = {} if is_overdue else self._faults.active_faults()
        if active and (delays := {name: fault.delay_s for name, fault in active.items() if fault.delay_s}):
            for name in delays:
                self._faults.count_fault_hit(name)
            due = time.monotonic() + sum(delays.values())
            self._delayed.append(
                _DelayedSync(due, unique, None if is_relayed else inode, is_data_only, frozenset(delays))
            )
        else:
            self._finish_sync(unique, None if is_relayed else inode, is_data_only=is_data_only)

    def _finish_sync(self, unique: int, inode: Inode | None, *, is_data_only: bool) -> None:
        try:
            if inode is None:
                self._folder.sync_all()
            else:
                self._folder.sync(inode, is_data_only=is_data_only)
        except OSError as error:
            self._send_reply(unique, error=error.errno or errno.EIO)
        else:
            self._send_reply(unique)

    def _finish_delayed_syncs(self) -> bool:
        """Complete the fsync calls that a slow-disk fault no longer needs to delay.

        If no call is ready to complete, wait briefly for a new FUSE request, and return True if one arrives.
        """
        self._faults.active_faults()
        now, known = time.monotonic(), self._faults.known
        if over := [sync for sync in self._delayed if sync.due <= now or sync.faults.isdisjoint(known)]:
            for sync in over:
                self._delayed.remove(sync)
                self._finish_sync(sync.unique, sync.inode, is_data_only=sync.is_data_only)
            return False
        wait_s = min(HEAL_S, *(sync.due - now for sync in self._delayed))
        return bool(select.select([self._device], [], [], wait_s)[0])
