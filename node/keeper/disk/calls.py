"""Handles the FUSE requests that disk faults do not affect. server.py handles writes and syncs.

The kernel checks permissions, and does locks and mmap. It has no write-back cache here, so each write(2)
arrives at once; it turns O_SYNC, O_DSYNC, RWF_SYNC and msync into FSYNC.

Sources: Linux include/uapi/linux/fuse.h (protocol 7.33), fuse(4).
"""

import errno
import os
import stat
import time
from collections.abc import Callable
from struct import Struct, pack, unpack_from
from typing import NamedTuple

from ...disk_faults.crash_points import Call
from ...disk_faults.torn_files import BLOCK_BYTES
from .folder import UndoableFolder
from .inodes import Inode

ROOT = 1
"""The FUSE node id of the root directory. Every other node id is the inode number."""
WRITE_BYTES_MAX = 1 << 20
CACHE_S = 3600
"""How long the kernel may cache names and attributes: all changes pass through it."""
LISTINGS_MAX = 1024
"""The most open directories whose entries are cached. Other directories are read again."""

_BIG_WRITES, _MAX_PAGES, _HANDLE_KILLPRIV_V2 = 1 << 5, 1 << 22, 1 << 28
"""FUSE_INIT flags. Without _HANDLE_KILLPRIV_V2, the kernel reads security.capability before each write."""
_KEEP_CACHE = 2
_MODE, _UID, _GID, _SIZE, _ATIME, _MTIME, _ATIME_NOW, _MTIME_NOW = 1, 2, 4, 8, 16, 32, 128, 256
_ATTRIBUTES, _SETATTR = Struct("=3Q3q10I"), Struct("=16xQ8xqq8xII4xI4xII")
_NS = 10**9
SETATTR = 4
_NAME_CALLS: dict[int, tuple[Call, int]] = {
    6: ("create", 0),
    8: ("create", 16),
    9: ("create", 8),
    10: ("remove", 0),
    11: ("remove", 0),
    12: ("rename", 8),
    13: ("create", 8),
    35: ("create", 16),
    45: ("rename", 16),
}
"""By opcode: the call, and the offset of its names in the request."""


class FuseRequest(NamedTuple):
    """A FUSE request: the inode that it concerns, the caller's uid and gid, and the raw arguments."""

    inode: Inode
    uid: int
    gid: int
    body: bytes

    def parse_file_names(self, start: int = 0) -> list[bytes]:
        """Return the NUL-separated file names in the request's body, beginning at the offset ``start``."""
        return self.body[start:].split(b"\0")


Handler = Callable[[FuseRequest], bytes]


class FuseInodeTable:
    """Tracks the inodes to which the kernel holds references, by their FUSE node ids."""

    def __init__(self, folder: UndoableFolder) -> None:
        self.folder = folder
        self.by_id = {ROOT: folder.inodes.root}
        self.mappable: dict[int, int] = {}
        """How many times each inode is open read-write.

        Only such files can have a writable shared mapping.
        """

    def inode_by_id(self, identity: int) -> Inode:
        """Return the inode with this FUSE node id. Raises OSError (ESTALE) if the id is unknown."""
        if (inode := self.by_id.get(identity)) is None:
            raise OSError(errno.ESTALE, os.strerror(errno.ESTALE))
        return inode

    def packed_attributes(self, inode: Inode) -> bytes:
        """Return an inode's stat data, packed as a struct fuse_attr."""
        inodes = self.folder.inodes
        status = os.fstat(inodes.file_descriptor_for(inode))
        links = status.st_nlink
        if inode.number in inodes.trashed:
            links = 0 if inode.is_directory else links - 1
        times = (
            divmod(time_ns, _NS) for time_ns in (status.st_atime_ns, status.st_mtime_ns, status.st_ctime_ns)
        )
        seconds, rests = zip(*times, strict=True)
        rest = status.st_mode, links, status.st_uid, status.st_gid, 0, BLOCK_BYTES, 0
        return _ATTRIBUTES.pack(inode.number, status.st_size, status.st_blocks, *seconds, *rests, *rest)

    def build_lookup_reply(self, inode: Inode, cache_s: int = CACHE_S) -> bytes:
        """Build the reply to a FUSE lookup that has found ``inode`` (struct fuse_entry_out).

        The reply gives the kernel a reference to the inode, so the inode's lookup count is incremented.
        """
        answer = pack("=4Q8x", inode.number, 0, cache_s, CACHE_S) + self.packed_attributes(inode)
        self.by_id[inode.number] = inode
        inode.lookups += 1
        return answer

    def drop_kernel_references(self, identity: int, count: int) -> None:
        """Drop ``count`` of the kernel's references to an inode, and release the inode when none is left."""
        if identity != ROOT and (inode := self.by_id.get(identity)) is not None:
            inode.lookups = max(0, inode.lookups - count)
            if not inode.lookups:
                del self.by_id[identity]
                self.folder.release(identity)
                self.folder.inodes.close(inode)

    def build_open_reply(self, inode: Inode, flags: int) -> bytes:
        """Build the reply to a FUSE request to open a file (struct fuse_open_out).

        Files opened read-write are tracked, because a program can change them through mmap. They get the file
        handle 1, so that they can be recognized when closed. All other files get the handle 0.
        """
        if is_mappable := flags & os.O_ACCMODE == os.O_RDWR:
            self.mappable[inode.number] = self.mappable.get(inode.number, 0) + 1
        return pack("=QI4x", is_mappable, _KEEP_CACHE)

    def release_open_file(self, request: FuseRequest) -> bytes:
        """Handle a FUSE RELEASE request, which means that an open file is now fully closed and unmapped."""
        number = request.inode.number
        self.folder.journal.before_close(number)
        if unpack_from("=Q", request.body)[0] and (left := self.mappable.pop(number, 1) - 1):
            self.mappable[number] = left
        return b""


class DirectoryEntryHandlers:
    """Handles the FUSE requests that create, link, rename or remove directory entries."""

    def __init__(self, known: FuseInodeTable) -> None:
        self._known, self._folder = known, known.folder

    def handlers_by_opcode(self) -> dict[int, Handler]:
        """Map the FUSE opcodes that change directory entries to their handlers."""
        return {
            6: self._handle_symlink,
            8: self._handle_mknod,
            9: self._handle_mkdir,
            10: self._handle_remove,
            11: self._handle_remove,
            12: lambda request: self._handle_rename(request, 8, 0),
            13: self._handle_link,
            35: self._handle_create,
            45: lambda request: self._handle_rename(request, 16, unpack_from("=8xI", request.body)[0]),
        }

    def _create_inode(self, request: FuseRequest, name: bytes, mode: int, target: bytes = b"") -> Inode:
        return self._folder.create_entry(request.inode, name, mode, (request.uid, request.gid), target)

    def _handle_symlink(self, request: FuseRequest) -> bytes:
        name, target, *_ = request.parse_file_names()
        return self._known.build_lookup_reply(self._create_inode(request, name, stat.S_IFLNK, target))

    def _handle_mknod(self, request: FuseRequest) -> bytes:
        return self._known.build_lookup_reply(
            self._create_inode(request, request.parse_file_names(16)[0], unpack_from("=I", request.body)[0])
        )

    def _handle_mkdir(self, request: FuseRequest) -> bytes:
        mode = stat.S_IFDIR | stat.S_IMODE(unpack_from("=I", request.body)[0])
        return self._known.build_lookup_reply(
            self._create_inode(request, request.parse_file_names(8)[0], mode)
        )

    def _handle_create(self, request: FuseRequest) -> bytes:
        flags, mode = unpack_from("=II", request.body)
        inode = self._create_inode(
            request, request.parse_file_names(16)[0], stat.S_IFREG | stat.S_IMODE(mode)
        )
        return self._known.build_lookup_reply(inode) + self._known.build_open_reply(inode, flags)

    def _handle_link(self, request: FuseRequest) -> bytes:
        inode = self._known.inode_by_id(unpack_from("=Q", request.body)[0])
        self._folder.create_hard_link(inode, request.inode, request.parse_file_names(8)[0])
        return self._known.build_lookup_reply(inode)

    def _handle_remove(self, request: FuseRequest) -> bytes:
        self._folder.remove_entry(request.inode, request.parse_file_names()[0])
        return b""

    def _handle_rename(self, request: FuseRequest, start: int, flags: int) -> bytes:
        old, new, *_ = request.parse_file_names(start)
        directory = self._known.inode_by_id(unpack_from("=Q", request.body)[0])
        self._folder.rename_entry((request.inode, old), (directory, new), flags)
        return b""


class InodeRequestHandlers:
    """Handles the FUSE requests that open and read files and directories, or get and set attributes."""

    def __init__(self, known: FuseInodeTable) -> None:
        self._known, self._folder, self._fd = known, known.folder, known.folder.inodes.file_descriptor_for
        self._listings: dict[int, list[tuple[bytes, int, int]]] = {}
        self._handles = 0

    def handlers_by_opcode(self) -> dict[int, Handler]:
        """Map the FUSE opcodes for opening, reading and attributes to their handlers."""
        return {
            3: self._getattr,
            SETATTR: self._setattr,
            5: lambda request: os.readlink(b"", dir_fd=self._fd(request.inode)),
            14: lambda request: self._known.build_open_reply(
                request.inode, unpack_from("=I", request.body)[0]
            ),
            15: self._read,
            18: self._known.release_open_file,
            21: self._setxattr,
            22: self._getxattr,
            23: self._listxattr,
            24: self._removexattr,
            26: _answer_fuse_init,
            27: self._opendir,
            28: self._readdir,
            29: self._releasedir,
        }

    def _getattr(self, request: FuseRequest) -> bytes:
        return pack("=Q8x", CACHE_S) + self._known.packed_attributes(request.inode)

    def _setattr(self, request: FuseRequest) -> bytes:
        inode, (valid,) = request.inode, unpack_from("=I", request.body)
        size, atime, mtime, atime_ns, mtime_ns, mode, uid, gid = _SETATTR.unpack_from(request.body)
        if valid & _SIZE:
            self._folder.truncate_file(inode, size)
        if valid & (_MODE | _UID | _GID):
            mode = stat.S_IMODE(mode) if valid & _MODE else -1
            self._folder.set_owner(inode, mode, uid if valid & _UID else -1, gid if valid & _GID else -1)
        if valid & (_ATIME | _MTIME):
            status, now = os.fstat(self._fd(inode)), time.time_ns()
            atime = atime * _NS + atime_ns if valid & _ATIME else status.st_atime_ns
            mtime = mtime * _NS + mtime_ns if valid & _MTIME else status.st_mtime_ns
            times = now if valid & _ATIME_NOW else atime, now if valid & _MTIME_NOW else mtime
            os.utime(f"/proc/self/fd/{self._fd(inode)}", ns=times)
        return self._getattr(request)

    def _read(self, request: FuseRequest) -> bytes:
        offset, size = unpack_from("=8xQI", request.body)
        return os.pread(self._fd(request.inode), size, offset)

    def _setxattr(self, request: FuseRequest) -> bytes:
        size, flags = unpack_from("=II", request.body)
        name, _, value = request.body[8:].partition(b"\0")
        os.setxattr(self._fd(request.inode), _require_user_xattr(name, errno.EOPNOTSUPP), value[:size], flags)
        return b""

    def _getxattr(self, request: FuseRequest) -> bytes:
        name = _require_user_xattr(request.parse_file_names(8)[0], errno.ENODATA)
        return _xattr_reply(request, os.getxattr(self._fd(request.inode), name))

    def _listxattr(self, request: FuseRequest) -> bytes:
        inode = request.inode
        names = os.listxattr(self._fd(inode)) if inode.kind in (stat.S_IFREG, stat.S_IFDIR) else []
        return _xattr_reply(
            request, b"".join(os.fsencode(f"{name}\0") for name in names if name.startswith("user."))
        )

    def _removexattr(self, request: FuseRequest) -> bytes:
        os.removexattr(
            self._fd(request.inode), _require_user_xattr(request.parse_file_names()[0], errno.ENODATA)
        )
        return b""

    def _opendir(self, _request: FuseRequest) -> bytes:
        self._handles += 1
        return pack("=Q8x", self._handles)

    def _readdir(self, request: FuseRequest) -> bytes:
        handle, offset, size = unpack_from("=QQI", request.body)
        inode, listing = request.inode, self._listings.pop(handle, None)
        if listing is None or not offset:
            with os.scandir(self._fd(inode)) as entries:
                listing = sorted(
                    (os.fsencode(entry.name), entry.inode(), _file_type(entry)) for entry in entries
                )
            listing[:0] = (
                (b".", inode.number, inode.kind),
                (b"..", (inode.parent or inode).number, inode.kind),
            )
        self._listings[handle] = listing
        if len(self._listings) > LISTINGS_MAX:
            del self._listings[next(iter(self._listings))]
        answer = bytearray()
        for index in range(offset, len(listing)):
            name, number, kind = listing[index]
            dirent = pack("=QQII", number, index + 1, len(name), kind >> 12) + name + bytes(-len(name) % 8)
            if len(answer) + len(dirent) > size:
                break
            answer += dirent
        return bytes(answer)

    def _releasedir(self, request: FuseRequest) -> bytes:
        self._listings.pop(unpack_from("=Q", request.body)[0], None)
        return b""


def request_operation_and_paths(
    known: FuseInodeTable, opcode: int, request: FuseRequest
) -> tuple[Call, list[str | None]] | None:
    """Return the operation, such as "rename", and the paths of a FUSE request, to match crash points against.

    Returns None if this kind of request cannot be a crash point.
    """
    path = known.folder.inodes.relative_path_of
    if opcode == SETATTR and unpack_from("=I", request.body)[0] & _SIZE:
        return "truncate", [path(request.inode)]
    if opcode not in _NAME_CALLS:
        return None
    call, start = _NAME_CALLS[opcode]
    names = request.parse_file_names(start)
    paths = [path(request.inode, names[0])]
    if call == "rename":
        paths.append(path(known.inode_by_id(unpack_from("=Q", request.body)[0]), names[1]))
    return call, paths


def _answer_fuse_init(request: FuseRequest) -> bytes:
    readahead, offered = unpack_from("=8xII", request.body)
    flags = offered & (_BIG_WRITES | _MAX_PAGES | _HANDLE_KILLPRIV_V2)
    pages = WRITE_BYTES_MAX // os.sysconf("SC_PAGE_SIZE")
    return pack("=4I2H2IH34x", 7, 33, readahead, flags, 16, 12, WRITE_BYTES_MAX, 1, pages)


def _file_type(entry: os.DirEntry[str]) -> int:
    if entry.is_file(follow_symlinks=False):
        return stat.S_IFREG
    return stat.S_IFMT(entry.stat(follow_symlinks=False).st_mode)


def _require_user_xattr(name: bytes, error: int) -> bytes:
    """Return the name of an extended attribute if it starts with "user.", and raise OSError otherwise.

    Other attributes are refused so that programs cannot take advantage of the FUSE server's privileges.
    """
    if not name.startswith(b"user."):
        raise OSError(error, os.strerror(error))
    return name


def _xattr_reply(request: FuseRequest, value: bytes) -> bytes:
    """Return the reply to getxattr or listxattr: the value, or its size if the request has no buffer."""
    (size,) = unpack_from("=I", request.body)
    if size and len(value) > size:
        raise OSError(errno.ERANGE, os.strerror(errno.ERANGE))
    return value if size else pack("=I4x", len(value))
