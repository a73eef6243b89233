"""The in-memory file system of an emulated container.

It has three layers, as in overlayfs. From top to bottom, they hold the changes that programs have made, the
files that Docker generates (such as /etc/hosts), and the image. Volumes are mounted over them.
"""

import errno
import posixpath
from collections.abc import Callable, Mapping, MutableMapping, Sequence
from dataclasses import dataclass
from enum import Enum

from ..model.mount import MountPoint

FILES_BYTES_MAX = 1_048_576
"""The most that the programs of one container may write altogether."""
FILES_MAX = 1_000
"""The most files and directories that the programs of one container may create."""
DIRECTORIES = (
    *("/", "/bin", "/dev", "/etc", "/home", "/lib", "/media", "/mnt", "/opt", "/proc", "/root", "/run"),
    *("/sbin", "/srv", "/sys", "/tmp", "/usr", "/usr/bin", "/usr/lib", "/usr/local", "/usr/sbin"),  # noqa: S108
    *("/usr/share", "/var", "/var/cache", "/var/lib", "/var/log", "/var/opt", "/var/tmp"),  # noqa: S108
)
"""The directories that every image has."""


class NoSpaceLeftError(Exception):
    """The container's files have reached their size or count limit (ENOSPC)."""


class DirectoryOrWhiteoutMarker(Enum):
    """Marks a path in a file system layer as a directory, or as absent (like an overlayfs whiteout)."""

    DIRECTORY = "directory"
    NOTHING = "removed"


@dataclass(frozen=True, slots=True)
class InMemoryMount:
    """Files that are mounted at a path of the container."""

    destination: str
    files: InMemoryFileSystem
    is_read_only: bool


class InMemoryFileSystem:
    """An in-memory file system, keyed by absolute path, in which other such file systems can be mounted."""

    def __init__(
        self,
        image: Mapping[str, str] | None = None,
        made_s: float = 0.0,
        now: Callable[[], float] = lambda: 0.0,
        directories: Sequence[str] = DIRECTORIES,
    ) -> None:
        """Create a file system with the files of an image.

        ``made_s`` is the mtime of those files, and ``now()`` returns the time, both in seconds since the
        epoch.
        """
        self._image: dict[str, bytes | DirectoryOrWhiteoutMarker] = dict.fromkeys(
            directories, DirectoryOrWhiteoutMarker.DIRECTORY
        )
        self._image |= {path: text.encode() for path, text in (image or {}).items()}
        self.given: Mapping[str, str] = {}
        """Files that the engine provides. They are looked up on each read, so /etc/hosts stays current."""
        self.private: Mapping[str, bytes] = {}
        """Secrets and configs. Programs can only read them."""
        self._changes: MutableMapping[str, bytes | DirectoryOrWhiteoutMarker] = {}
        self._bytes_max = FILES_BYTES_MAX
        self._mounts: tuple[InMemoryMount, ...] = ()
        """The mounts, the innermost first."""
        self._made_s = made_s
        self._now = now
        self._changed_s: dict[str, float] = {}
        self._of_stubs: set[str] = set()
        """The files that stubs have written, as opposed to Docker and Python programs."""
        self.listeners: list[Callable[[], None]] = []
        """Called after each change, except for changes in volumes."""

    def mount(
        self, mounts: Sequence[MountPoint], files_of: Callable[[MountPoint], InMemoryFileSystem]
    ) -> None:
        """Replace all mounts with ``mounts``, which must list outer mount points before nested ones.

        ``files_of`` returns the file system for a mount point. As in Docker, an empty volume is first filled
        with the image's files under its mount point.
        """
        self._mounts = ()
        for mount in mounts:
            parent, inner_path, _ = self.resolve_mount(mount.destination)
            parent.make_directory(inner_path)
            files = files_of(mount)
            if mount.copy_up and not files.list_recursively("/"):
                for path, data in self._image.items():
                    if path.startswith(f"{mount.destination}/") and isinstance(data, bytes):
                        files.write(path.removeprefix(mount.destination), data, is_by_stub=False)
            self._mounts = (InMemoryMount(mount.destination, files, mount.read_only), *self._mounts)

    def resolve_mount(self, path: str) -> tuple[InMemoryFileSystem, str, bool]:
        """Find the file system that holds a path: either a mounted file system or this one.

        Return that file system, the path within it, and whether it is mounted read-only.
        """
        path = path.rstrip("/") or "/"
        if path in self.given:
            return self, path, False
        for mount in self._mounts:
            if path == mount.destination or path.startswith(f"{mount.destination}/"):
                return mount.files, path.removeprefix(mount.destination) or "/", mount.is_read_only
        return self, path, False

    def _entry_at(self, path: str) -> bytes | DirectoryOrWhiteoutMarker:
        if path in self.private:
            return self.private[path]
        files, inner_path, _ = self.resolve_mount(path)
        if inner_path in files._changes:
            return files._changes[inner_path]
        if inner_path in files.given:
            return files.given[inner_path].encode()
        return files._image.get(inner_path, DirectoryOrWhiteoutMarker.NOTHING)

    # -- reading ----------------------------------------------------------------------------------

    def read(self, path: str) -> bytes | None:
        """Return a file's bytes, or None if it does not exist."""
        found = self._entry_at(path)
        return found if isinstance(found, bytes) else None

    def read_text(self, path: str) -> str:
        """Return a file's text, with invalid UTF-8 replaced; "" if there is no such file."""
        return (self.read(path) or b"").decode(errors="replace")

    def is_directory(self, path: str) -> bool:
        """Whether a path is a directory."""
        return self._entry_at(path) is DirectoryOrWhiteoutMarker.DIRECTORY

    def mtime_s(self, path: str) -> float:
        """Return the mtime of a file or directory, in seconds since the epoch."""
        files, inner_path, _ = self.resolve_mount(path)
        return files._changed_s.get(inner_path, files._made_s)

    def list_recursively(self, path: str) -> list[str]:
        """Return all paths under a directory, recursively, sorted."""
        known = {*self._image, *self.given, *self.private, *self._changes} - {"/"}
        inside = path.rstrip("/") + "/"
        known |= {
            mount.destination + inner_path
            for mount in self._mounts
            if inside.startswith(f"{mount.destination}/") or mount.destination.startswith(inside)
            for inner_path in mount.files.list_recursively("/")
        }
        return sorted(
            candidate
            for candidate in known
            if candidate.startswith(inside)
            and self._entry_at(candidate) is not DirectoryOrWhiteoutMarker.NOTHING
        )

    # -- changing ---------------------------------------------------------------------------------

    def _set_entry(self, path: str, to: bytes | DirectoryOrWhiteoutMarker) -> None:
        """Store a file, a directory or a deletion marker in the writable layer.

        Raises NoSpaceLeftError, OSError.
        """
        files, inner_path, is_read_only = self.resolve_mount(path)
        if is_read_only or path in self.private:
            raise OSError(errno.EROFS, "Read-only file system")
        now, is_gone = files._now(), to is DirectoryOrWhiteoutMarker.NOTHING
        if is_gone and inner_path == "/":
            raise OSError(errno.EBUSY, "Device or resource busy")
        if is_gone != (self._entry_at(path) is DirectoryOrWhiteoutMarker.NOTHING):
            files._changed_s[posixpath.dirname(inner_path)] = now
        if not is_gone and inner_path not in files._changes and len(files._changes) >= FILES_MAX:
            raise NoSpaceLeftError
        files._changes[inner_path] = to
        files._changed_s[inner_path] = now
        if is_gone:
            files._of_stubs.discard(inner_path)
            del files._changed_s[inner_path]
            if inner_path not in files._image and inner_path not in files.given:
                del files._changes[inner_path]
        for listener in files.listeners:
            listener()

    def write(self, path: str, data: bytes, *, is_by_stub: bool = True) -> None:
        """Create or replace a file. Raises NoSpaceLeftError, OSError."""
        files, inner_path, is_read_only = self.resolve_mount(path)
        before = files._changes.get(inner_path)
        others = files.written_bytes - (len(before) if isinstance(before, bytes) else 0)
        if others + len(data) > self._bytes_max:
            raise NoSpaceLeftError
        self.make_directory(posixpath.dirname(path))
        if is_by_stub and not is_read_only:
            files._of_stubs.add(inner_path)  # before the listeners save the files
        self._set_entry(path, data)

    def make_directory(self, path: str) -> None:
        """Create a directory and its parents. Raises NoSpaceLeftError, OSError."""
        if self._entry_at(path) is DirectoryOrWhiteoutMarker.NOTHING:
            self.make_directory(posixpath.dirname(path))
            self._set_entry(path, DirectoryOrWhiteoutMarker.DIRECTORY)

    def remove(self, path: str) -> None:
        """Remove a file, or a directory with all that is in it. Raises OSError."""
        for removed_path in [*reversed(self.list_recursively(path)), path]:
            self._set_entry(removed_path, DirectoryOrWhiteoutMarker.NOTHING)

    # -- layers and storage -----------------------------------------------------------------------

    @property
    def mounted(self) -> Sequence[InMemoryMount]:
        """The mounts of this file system, with outer mount points before nested ones."""
        return self._mounts[::-1]

    @property
    def read_only_layers(self) -> Mapping[str, bytes | DirectoryOrWhiteoutMarker]:
        """The container's original files and directories, keyed by path, before any program changed them.

        They come from the image, from Docker (such as /etc/hosts), and from secrets and configs.
        """
        given = {path: text.encode() for path, text in self.given.items()}
        return {**self._image, **given, **self.private}

    @property
    def writable_layer(self) -> MutableMapping[str, bytes | DirectoryOrWhiteoutMarker]:
        """The writable layer: the mapping that holds all changes."""
        return self._changes

    def set_writable_layer_storage(
        self, storage: MutableMapping[str, bytes | DirectoryOrWhiteoutMarker], bytes_max: int
    ) -> None:
        """Use ``storage`` as the container's writable layer, which holds the files that programs change.

        ``storage`` may be backed by a folder on disk, in which case the node does not save its contents with
        the container's state. ``bytes_max`` is the new limit on the total size of the written files.
        """
        self._changes, self._bytes_max = storage, bytes_max
        for listener in self.listeners:
            listener()

    # -- what has changed -------------------------------------------------------------------------

    @property
    def written_bytes(self) -> int:
        """The total size in bytes of the files that programs have created or changed."""
        return sum(len(data) for data in self._changes.values() if isinstance(data, bytes))

    def files_of_stubs(self) -> list[str]:
        """Return the files that stubs have written, also in mounts."""
        mounted = (mount.destination + path for mount in self._mounts for path in mount.files._of_stubs)
        return sorted(path for path in {*self._of_stubs, *mounted} if self.read(path) is not None)

    def files_to_save(self) -> dict[str, bytes]:
        """Serialize the changes that programs have made to the files, so that the node can save them.

        Each key is "KIND/PATH", where KIND is "file", "directory", "removed", "changed" (an mtime) or "stub"
        (its writer). The result is empty if the changes are kept on disk instead of in memory.
        """
        if not isinstance(self._changes, dict):
            return {}
        written = {
            f"changed{path}": f"{timestamp:.3f}".encode() for path, timestamp in self._changed_s.items()
        }
        written |= {f"stub{path}": b"" for path in sorted(self._of_stubs)}
        for path, now in self._changes.items():
            if isinstance(now, DirectoryOrWhiteoutMarker):
                written[f"{now.value}{path}"] = b""
            else:
                written[f"file{path}"] = now
        return written

    def restore_saved_files(self, written: Mapping[str, bytes]) -> None:
        """Restore the changes that programs made to files, from the data that files_to_save() returned."""
        for name, data in written.items():
            kind, slash, rest = name.partition("/")
            if kind == "changed":
                self._changed_s[slash + rest] = float(data)
            elif kind == "stub":
                self._of_stubs.add(slash + rest)
            elif kind == "file":
                self._changes[slash + rest] = data
            else:
                self._changes[slash + rest] = (
                    DirectoryOrWhiteoutMarker.DIRECTORY
                    if kind == "directory"
                    else DirectoryOrWhiteoutMarker.NOTHING
                )
