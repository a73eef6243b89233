"""Stores the files of simulated containers in real directories, where users' Python programs can open them.

A simulated container starts with its files in memory (node/programs/files.py). When its first Python program
starts, the files move to a real directory, and each volume to a directory of its own. `docker cp`, `docker
diff` and stub programs then use the same directories.

The directories survive a crash of the simulated host, except for unsynced changes.
"""

import errno
import os
import random
import shutil
import stat
from collections.abc import Callable, Collection, Iterator, Mapping, MutableMapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, unquote

from shoal.engines.simulator.kernel.durability import UndoneChanges
from shoal.engines.simulator.kernel.durable_folder import FolderSyncTracker
from shoal.engines.simulator.kernel.fd_in_root import ChrootedFileDescriptor
from shoal.engines.simulator.kernel.folders import chown_to_program_user
from shoal.node.disk_faults.torn_files import FileSizesSinceSync
from shoal.node.model.mount import MountPoint
from shoal.node.programs.files import DirectoryOrWhiteoutMarker, InMemoryFileSystem
from shoal.system.linux import syscalls

FOLDER_BYTES_MAX = 64 << 20
"""The limit on what simulated programs may write to a container that is backed by a real directory."""


class DirectoryBackedFiles(MutableMapping[str, bytes | DirectoryOrWhiteoutMarker]):
    """A container's real directory, viewed as a mapping from path to content.

    The mapping contains only the paths that differ from the container's image. Symlinks are resolved inside
    the directory, and cannot escape it.
    """

    def __init__(self, folder: Path, hidden: Collection[str] = ()) -> None:
        """Wrap the real directory ``folder``.

        The paths in ``hidden`` are never listed as changed: they are the jail's mount points, such as /usr.
        """
        self.folder = folder
        self._owner = folder.stat().st_uid, folder.stat().st_gid
        self._hidden = frozenset(hidden)
        self._unchanged: dict[str, bytes | DirectoryOrWhiteoutMarker] = {}
        self.record: FolderSyncTracker | None = None
        """Tracks what is durable on the simulated disk; None for a directory of the user."""
        self.wall: Callable[[], float] | None = None
        """The clock for file timestamps; None leaves them to the machine."""
        self._syncing: set[str] = set()

    def write_initial_files(self, unchanged: Mapping[str, bytes | DirectoryOrWhiteoutMarker]) -> None:
        """Fill the container's new, empty directory with the files of its image.

        Call this only before a program has run there, because it does not guard against symlinks.
        """
        self._unchanged = dict(unchanged)
        with self._open_in_root("/", syscalls.O_PATH | os.O_DIRECTORY) as folder:
            for path, content in sorted(unchanged.items()):
                if content is DirectoryOrWhiteoutMarker.DIRECTORY and path != "/":
                    self._make_directory(path.lstrip("/"), folder)
                else:
                    self._write_entry(path, content)
            for path in [
                path for path, content in unchanged.items() if content is DirectoryOrWhiteoutMarker.DIRECTORY
            ]:
                self._set_timestamps(path.lstrip("/") or ".", folder)

    def refresh_image_files(self, unchanged: Mapping[str, bytes | DirectoryOrWhiteoutMarker]) -> None:
        """Update the files that come from the image or that Docker generates, such as /etc/hosts.

        ``unchanged`` has their new contents. Files that a program has modified are left alone.
        """
        for path in self._unchanged.keys() - unchanged.keys():
            if path not in self:
                self._write_entry(path, DirectoryOrWhiteoutMarker.NOTHING)
            del self._unchanged[path]
        new = {path for path, content in unchanged.items() if self._unchanged.get(path) != content}
        for path in sorted(new):
            is_changed = path in self
            self._unchanged[path] = unchanged[path]
            if not is_changed:
                self._write_entry(path, unchanged[path])
                if self.record is not None:
                    self.record.record_sync(path)

    def clear(self) -> None:
        """Delete the real directory that holds the container's files."""
        shutil.rmtree(self.folder)
        self.record = None  # a power failure has nothing left to undo

    def mark_always_synced(self, path: str) -> None:
        """Treat all later writes as synced, for every file whose path starts with ``path``."""
        self._syncing.add(path)

    def unsynced_files(self) -> list[str]:
        """Return the paths of the files whose content a power failure could lose."""
        paths = self.record.unsynced_files() if self.record else []
        return [path for path in paths if not path.startswith(tuple(self._syncing))]

    def simulate_power_failure(self, rng: random.Random) -> UndoneChanges:
        """Simulate a power failure, and return the unsynced changes that it has lost."""
        if self.record is None:
            return UndoneChanges()
        for path in sorted(self._syncing):
            parent, name = os.path.split(path)
            with suppress(OSError), self._open_in_root(parent, os.O_RDONLY | os.O_DIRECTORY) as directory:
                for sibling in sorted(os.listdir(directory)):
                    if sibling.startswith(name):
                        self.record.record_sync(f"{parent}/{sibling}")
        return self.record.simulate_power_failure(rng)

    def __getitem__(self, path: str) -> bytes | DirectoryOrWhiteoutMarker:
        """Return the content of a file that the container has changed.

        Raises KeyError if the file at ``path`` does not differ from the container's image.
        """
        content = self._read(path)
        if content == self._unchanged.get(path, DirectoryOrWhiteoutMarker.NOTHING) or path in self._hidden:
            raise KeyError(path)
        return content

    def __setitem__(self, path: str, content: bytes | DirectoryOrWhiteoutMarker) -> None:
        """Write or delete the file at ``path``, and mark the change as synced to disk. Raises OSError."""
        self._write_entry(path, content)
        if self.record is not None:
            self.record.record_sync(
                path if content is not DirectoryOrWhiteoutMarker.NOTHING else os.path.dirname(path)
            )

    def __delitem__(self, path: str) -> None:
        """Restore a path to its content in the image."""
        self[path] = self._unchanged.get(path, DirectoryOrWhiteoutMarker.NOTHING)

    def __iter__(self) -> Iterator[str]:
        """Iterate over the changed paths, sorted."""
        known = {*self._unchanged, *self._walk_paths()}
        return iter(sorted(path for path in known if path in self))

    def __len__(self) -> int:
        """Return the number of changed paths."""
        return sum(1 for _ in self)

    def _walk_paths(self) -> Iterator[str]:
        if not self.folder.is_dir():
            yield "/"
            return
        for parent, directories, files, _ in os.fwalk(self.folder):
            for name in (*directories, *files):
                yield f"/{os.path.relpath(os.path.join(parent, name), self.folder)}"

    def _read(self, path: str) -> bytes | DirectoryOrWhiteoutMarker:
        try:
            with self._open_in_root(path, os.O_RDONLY | os.O_NONBLOCK) as fd:
                mode = os.fstat(fd).st_mode
                if stat.S_ISDIR(mode):
                    return DirectoryOrWhiteoutMarker.DIRECTORY
                if not stat.S_ISREG(mode):
                    return b""
                with open(fd, "rb", buffering=0, closefd=False) as file:
                    return file.read()
        except OSError as error:
            return b"" if error.errno in (errno.EACCES, errno.ENXIO) else DirectoryOrWhiteoutMarker.NOTHING

    def _write_entry(self, path: str, content: bytes | DirectoryOrWhiteoutMarker) -> None:
        parent, name = os.path.split(path)
        if not name:
            return  # the folder itself
        with self._open_in_root(parent, syscalls.O_PATH | os.O_DIRECTORY) as directory:
            if content is DirectoryOrWhiteoutMarker.NOTHING:
                _remove(name, directory)
                self._set_timestamps(".", directory)
                return
            if content is DirectoryOrWhiteoutMarker.DIRECTORY:
                with suppress(FileExistsError):
                    self._make_directory(name, directory)
                    self._set_timestamps(name, directory)
                    self._set_timestamps(".", directory)
                return
        assert isinstance(content, bytes)
        flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NONBLOCK
        with self._open_in_root(path, flags) as fd, open(fd, "wb", closefd=False) as file:
            file.write(content)
            if os.geteuid() == 0:
                os.fchown(fd, *self._owner)
            if self.wall is not None:
                file.flush()
                os.utime(fd, (self.wall(), self.wall()))

    def _set_timestamps(self, name: str, directory: int) -> None:
        if self.wall is not None:
            os.utime(name, (self.wall(), self.wall()), dir_fd=directory, follow_symlinks=False)

    def _make_directory(self, name: str, parent: int) -> None:
        os.mkdir(name, 0o755, dir_fd=parent)
        if os.geteuid() == 0:
            os.chown(name, *self._owner, dir_fd=parent, follow_symlinks=False)

    def _open_in_root(self, path: str, flags: int) -> ChrootedFileDescriptor:
        return ChrootedFileDescriptor(self.folder, path, flags)


def _remove(name: str, directory: int) -> None:
    """Remove a file or a directory tree, if it exists."""
    try:
        os.unlink(name, dir_fd=directory)
    except FileNotFoundError:
        return
    except IsADirectoryError:
        shutil.rmtree(name, dir_fd=directory)


@dataclass(frozen=True, slots=True)
class BindMount:
    """A bind mount that makes the real file or folder ``source`` appear at ``target`` in a container."""

    source: str
    target: str
    is_read_only: bool


class ContainerDirectoryManager:
    """The container and volume directories of one simulated host. ``folder`` should be on a tmpfs."""

    def __init__(self, folder: Path, hidden: Collection[str] = ()) -> None:
        """Keep the host's container and volume directories under ``folder``.

        The paths in ``hidden`` are never listed as changed: they are the jail's mount points, such as /usr.
        """
        self._folder = folder
        self._hidden = hidden
        self._wall: Callable[[], float] | None = None
        self._known: dict[str, DirectoryBackedFiles] = {}
        self._sizes: dict[int, FileSizesSinceSync] = {}

    def has_container_files(self, identity: str) -> bool:
        """Return whether the container with this ID has a real directory for its files.

        A container gets that directory when a user's program first runs in it.
        """
        return f"containers/{identity}" in self._known

    def move_files_to_disk(
        self,
        identity: str,
        mounts: Sequence[MountPoint],
        files: InMemoryFileSystem,
        wall: Callable[[], float] | None = None,
    ) -> tuple[Path, list[BindMount]]:
        """Move a container's files from memory to real directories. Return its root and its bind mounts.

        Call this before every program start, because it also updates generated files such as /etc/hosts.
        ``wall`` is the clock for file timestamps.
        """
        self._wall = wall
        bind_mounts = []
        for number, (mount, mounted) in enumerate(zip(mounts, files.mounted, strict=True)):
            if mount.type == "bind":
                layer = mounted.files.writable_layer
                assert isinstance(layer, DirectoryBackedFiles), "see file_system_from_real_path"
                source = str(layer.folder)
            else:
                name = f"volumes/{quote(mount.name, '')}" if mount.name else f"tmpfs/{identity}.{number}"
                source = str(
                    self._store_in_directory(name, mounted.files, is_new=mount.type == "tmpfs").folder
                )
            bind_mounts.append(BindMount(source, mount.destination, mounted.is_read_only))
        return self._store_in_directory(f"containers/{identity}", files).folder, bind_mounts

    def _store_in_directory(
        self, name: str, files: InMemoryFileSystem, *, is_new: bool = False
    ) -> DirectoryBackedFiles:
        """Make the in-memory file system ``files`` store its content in the real directory ``name``.

        A new directory is filled from ``files``. An existing directory keeps its own content.
        """
        folder = self._folder / name
        if is_new and files.writable_layer is not self._known.get(name):
            self.remove(name)
        changes = self._known.get(name)
        if changes is None or not folder.is_dir():
            folder.mkdir(parents=True)
            chown_to_program_user(folder)
            changes = self._known[name] = DirectoryBackedFiles(folder, self._hidden)
            changes.wall = self._wall
            changes.write_initial_files(files.read_only_layers)
            changes.update(sorted(files.writable_layer.items()))
            changes.record = FolderSyncTracker(folder, self._sizes)
        else:
            changes.wall = self._wall
            changes.refresh_image_files(files.read_only_layers)
        if files.writable_layer is not changes:
            files.set_writable_layer_storage(changes, FOLDER_BYTES_MAX)
        return changes

    def remove(self, name: str) -> None:
        """Delete the directory "containers/ID" or "volumes/NAME", if it exists."""
        if (changes := self._known.pop(name, None)) is not None:
            shutil.rmtree(changes.folder)

    def volume(self, name: str) -> DirectoryBackedFiles:
        """Return the files of a volume that has been moved to its directory."""
        return self._known[f"volumes/{quote(name, '')}"]

    def write_back(self) -> None:
        """Make the changes of all containers and volumes durable."""
        for changes in self._known.values():
            if changes.record is not None:
                changes.record.record_full_sync()

    def simulate_power_failure(self, rng: random.Random) -> dict[str, UndoneChanges]:
        """Simulate a power failure of the host: delete tmpfs mounts, and lose unsynced changes at random.

        Return what was lost, by the name of each volume and the id of each container.
        """
        undone = {}
        for name, changes in sorted(self._known.items()):
            if name.startswith("tmpfs/"):
                self.remove(name)
            else:
                undone[unquote(name.partition("/")[2])] = changes.simulate_power_failure(rng)
        self._sizes.clear()
        return undone


def file_system_from_real_path(source: Path) -> InMemoryFileSystem:
    """Wrap a real directory or file as a simulated file system, so that a container can bind-mount it."""
    files = InMemoryFileSystem(directories=())
    files.set_writable_layer_storage(DirectoryBackedFiles(source), FOLDER_BYTES_MAX)
    return files


def _backing_directory_of(files: InMemoryFileSystem, path: str) -> tuple[DirectoryBackedFiles | None, str]:
    """Return the real directory that stores a container's ``path``, and the path relative to it.

    The directory is None if the file is stored in memory.
    """
    there, location, _ = files.resolve_mount(path)
    return (
        there.writable_layer if isinstance(there.writable_layer, DirectoryBackedFiles) else None
    ), location


def record_sync(files: InMemoryFileSystem, path: str) -> None:
    """Record an fsync of ``path``, or a sync of everything if the path is empty."""
    if path:
        changes, location = _backing_directory_of(files, path)
        if changes is not None and changes.record is not None:
            changes.record.record_sync(location)
        return
    for file_system in (files, *(mounted.files for mounted in files.mounted)):
        if (
            isinstance(file_system.writable_layer, DirectoryBackedFiles)
            and file_system.writable_layer.record is not None
        ):
            file_system.writable_layer.record.record_full_sync()


def record_resize(files: InMemoryFileSystem, inode: int, before: int, start: int, size: int) -> None:
    """Record that a program has written to a file or truncated it, at the offset ``start``."""
    if isinstance(files.writable_layer, DirectoryBackedFiles) and files.writable_layer.record is not None:
        files.writable_layer.record.record_resize(inode, before, start, size)


def record_unlink(files: InMemoryFileSystem, path: str) -> None:
    """Record that a program has deleted a file, in such a way that a power failure cannot bring it back."""
    changes, location = _backing_directory_of(files, path)
    if changes is not None and changes.record is not None:
        changes.record.record_unlink(location)


def mark_always_synced(files: InMemoryFileSystem, path: str) -> None:
    """Treat all future writes to a file as synced, so that they survive a simulated power failure.

    This is for files that are synced after every write, such as SQLite databases.
    """
    changes, location = _backing_directory_of(files, path)
    if changes is not None:
        changes.mark_always_synced(location)
