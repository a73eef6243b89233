"""Opens the files of a folder by their inode, and keeps removed ones in a trash folder.

No path is ever resolved. Each step is one name in an open directory, and follows no symlink. So nothing that
a container writes or asks for leads out of the folder.
"""

import errno
import os
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from weakref import WeakValueDictionary

from shoal.system.linux import syscalls

OPEN_MAX = 256
"""How many files stay open between requests. Others are opened again by their name."""
_OPEN_FLAGS = {stat.S_IFREG: os.O_RDWR | os.O_NONBLOCK, stat.S_IFDIR: os.O_RDONLY | os.O_DIRECTORY}


@dataclass(slots=True, weakref_slot=True, eq=False)
class Inode:
    """A file, directory or other inode of a volume, with a parent directory and name by which to open it."""

    number: int
    kind: int
    """The file type bits of the mode, such as S_IFREG or S_IFDIR."""
    parent: Inode | None = None
    name: bytes = b""
    lookups: int = 0
    """The number of references that the kernel holds to this inode."""

    @property
    def is_directory(self) -> bool:
        """Whether it is a directory."""
        return self.kind == stat.S_IFDIR


class VolumeInodeManager:
    """Finds, opens, links and removes the inodes of a volume. All methods raise OSError.

    ``root`` and ``trash`` are file descriptors of the volume's directory and of a folder that keeps removed
    files. Keeping a file lets a power failure restore it, lets programs go on using it, and prevents the
    reuse of its inode number.
    """

    def __init__(self, root: int, trash: int) -> None:
        self.root, self.trash = (Inode(os.fstat(fd).st_ino, stat.S_IFDIR) for fd in (root, trash))
        self.trashed: dict[int, Inode] = {}
        self._tops = {self.root.number: root, self.trash.number: trash}
        self._open: dict[int, int] = {}
        self._known: WeakValueDictionary[int, Inode] = WeakValueDictionary()

    def file_descriptor_for(self, inode: Inode) -> int:
        """Return a file descriptor for an inode, from a cache of open files.

        The caller must not keep the descriptor: ``close_oldest_descriptors`` trims the cache between FUSE
        requests.
        """
        if opened := self._open.get(inode.number) or self._tops.get(inode.number):
            return opened
        closed: list[Inode] = []
        while not (start := self._open.get(inode.number) or self._tops.get(inode.number)):
            if inode.parent is None or len(closed) > len(self._known):
                raise _stale_inode_error()
            closed.append(inode)
            inode = inode.parent
        opened = start
        for child in reversed(closed):
            directory = opened
            try:
                opened = _open(directory, child)
            finally:
                if directory != start:
                    os.close(directory)
        self._open[closed[0].number] = opened
        return opened

    def close_oldest_descriptors(self, keep: int = OPEN_MAX) -> None:
        """Shrink the cache of open file descriptors to at most ``keep`` entries, closing the oldest first."""
        while len(self._open) > keep:
            os.close(self._open.pop(next(iter(self._open))))

    def close(self, inode: Inode) -> None:
        """Close the cached file descriptor of an inode, if there is one."""
        if opened := self._open.pop(inode.number, 0):
            os.close(opened)

    def find(self, directory: Inode, name: bytes) -> Inode | None:
        """Look up ``name`` in a directory, and return its inode; None if there is no such entry."""
        if name in (b"", b".", b"..") or b"/" in name or b"\0" in name:
            raise OSError(errno.EINVAL, "that is no name of a directory entry")
        try:
            found = os.stat(name, dir_fd=self.file_descriptor_for(directory), follow_symlinks=False)
        except FileNotFoundError:
            return None
        inode = self._known.get(found.st_ino)
        if inode is None or inode.kind != stat.S_IFMT(found.st_mode):
            inode = self._known[found.st_ino] = Inode(found.st_ino, stat.S_IFMT(found.st_mode))
        if inode.number not in self.trashed:
            inode.parent, inode.name = directory, name
        return inode

    def relative_path_of(self, inode: Inode, *below: bytes) -> str | None:
        """Return an inode's path relative to the volume's root, or None if the inode was removed.

        To get the path of a file in a directory, pass the directory's inode and the file's name as ``below``.
        """
        names = list(below)
        while inode.parent is not None:
            names.append(inode.name)
            inode = inode.parent
        return b"/".join(reversed(names)).decode(errors="replace") if inode is self.root else None

    def walk(self, top: Inode) -> Iterator[tuple[Inode, bytes, Inode]]:
        """Yield (directory, name, inode) for all entries below a directory, parents first."""
        directories = [top]
        while directories:
            self.close_oldest_descriptors()
            directory = directories.pop()
            for name in map(os.fsencode, os.listdir(self.file_descriptor_for(directory))):
                if (inode := self.find(directory, name)) is not None:
                    yield directory, name, inode
                    if inode.is_directory:
                        directories.append(inode)

    def put_in_trash(self, inode: Inode) -> None:
        """Keep an inode in the trash folder, so that its removal can be undone.

        A file is hard-linked there, and a directory is moved there.
        """
        if inode.number not in self.trashed:
            self.link_into_directory(inode, self.trash, b"%d" % inode.number)
            self.trashed[inode.number] = inode

    def link_into_directory(self, inode: Inode, directory: Inode, name: bytes) -> None:
        """Hard-link an inode into ``directory`` as ``name``. If the inode is a directory, move it instead."""
        assert inode.parent is not None, "the root has no name"
        source, target = self.file_descriptor_for(inode.parent), self.file_descriptor_for(directory)
        if inode.is_directory:
            syscalls.rename(source, inode.name, target, name, syscalls.RENAME_NOREPLACE)
            self.trashed.pop(inode.number, None)
        else:
            os.link(inode.name, name, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)
        if inode.number not in self.trashed:
            inode.parent, inode.name = directory, name

    def unlink_and_keep_in_trash(self, inode: Inode, directory: Inode, name: bytes) -> None:
        """Remove a directory entry, but keep its inode in the trash folder, so that it can be restored."""
        self.put_in_trash(inode)
        if not inode.is_directory:
            os.unlink(name, dir_fd=self.file_descriptor_for(directory))

    def delete_entry(self, inode: Inode, directory: Inode, name: bytes) -> None:
        """Remove a directory entry permanently, and forget the cached Inode object.

        If the file has other hard links, the caller must look it up again by one of them.
        """
        self.close(inode)
        (os.rmdir if inode.is_directory else os.unlink)(name, dir_fd=self.file_descriptor_for(directory))
        self.trashed.pop(inode.number, None)
        self._known.pop(inode.number, None)


def check_empty(inodes: VolumeInodeManager, inode: Inode) -> None:
    """Raise OSError if an inode is a directory with entries."""
    if inode.is_directory and os.listdir(inodes.file_descriptor_for(inode)):
        raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY))


def set_owner(inodes: VolumeInodeManager, inode: Inode, mode: int, uid: int, gid: int) -> None:
    """Change an inode's mode, uid and gid, without recording that in the undo log.

    A value of -1 leaves the attribute unchanged. For a symlink, ``mode`` is ignored.
    """
    itself = f"/proc/self/fd/{inodes.file_descriptor_for(inode)}"  # a symlink itself, not its target
    if (uid, gid) != (-1, -1):
        os.chown(itself, uid, gid)
    if mode >= 0 and inode.kind != stat.S_IFLNK:
        os.chmod(itself, mode)


def _open(directory: int, inode: Inode) -> int:
    flags = _OPEN_FLAGS.get(inode.kind, syscalls.O_PATH) | os.O_NOFOLLOW | os.O_NOCTTY
    opened = os.open(inode.name, flags, dir_fd=directory)
    found = os.fstat(opened)
    if (found.st_ino, stat.S_IFMT(found.st_mode)) != (inode.number, inode.kind):
        os.close(opened)
        raise _stale_inode_error()
    return opened


def _stale_inode_error() -> OSError:
    return OSError(errno.ESTALE, "somebody has changed the folder from outside")
