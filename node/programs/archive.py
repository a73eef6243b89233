"""Gives `docker cp`, `diff` and `export` access to the in-memory files of emulated containers and volumes.

Source: moby daemon/archive_unix.go.
"""

import bz2
import gzip
import io
import lzma
import posixpath
import stat
import tarfile
import zlib
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping

from ..errors import InvalidParameter, NotFound
from ..interfaces import Clock
from ..model.access import is_path_in_folders
from ..model.container import ContainerRecord
from ..model.mount import OUT_FOLDER, VolumeRecord
from ..model.processes import UnwatchedFiles
from ..model.times import parse_rfc3339
from ..runtime.runtime import Change, PathStat
from .files import FILES_BYTES_MAX, DirectoryOrWhiteoutMarker, InMemoryFileSystem, NoSpaceLeftError

MEMBERS_MAX = 10_000
DIRECTORY_MODE = 0o755
FILE_MODE = 0o644
ARCHIVE_BYTES_MAX = 4 * 1024 * 1024
NO_SPACE = "no space left on device: an emulated container keeps small files"


class InMemoryContainerFileSystem(InMemoryFileSystem):
    """In-memory files with tar import and export.

    Implements ContainerFileSystem (node/runtime/runtime.py).
    """

    async def stat(self, path: str) -> PathStat | None:
        name, wants_directory, path = _base_name(path), path.endswith(("/", "/.")), _normalize_path(path)
        data = None if wants_directory else self.read(path)
        if data is None and not self.is_directory(path):
            return None
        mode = stat.S_IFREG | FILE_MODE if data is not None else stat.S_IFDIR | DIRECTORY_MODE
        return PathStat(name, len(data or b""), mode, self.mtime_s(path))

    async def written_byte_count(self) -> int:
        return self.written_bytes

    async def changes_from_image(self) -> Mapping[str, Change]:
        found: dict[str, Change] = {}
        for path, now in self._changes.items():
            if path not in self.given:
                if now is DirectoryOrWhiteoutMarker.NOTHING:
                    found[path] = "deleted"
                else:
                    found[path] = "changed" if path in self._image else "added"
        for path in list(found):
            while (path := posixpath.dirname(path)) != "/":
                found.setdefault(path, "changed")
        return dict(sorted(found.items()))

    async def list_unwatched_files(self, container: ContainerRecord) -> UnwatchedFiles:
        now = self._now()
        tmpfs = [mount.destination for mount in container.mounts if mount.type == "tmpfs"]
        kept = [path for path in self.files_of_stubs() if not is_path_in_folders(path, *tmpfs)]
        return UnwatchedFiles(
            ages_s={path: now - self.mtime_s(path) for path in kept},
            started_ago_s=now - parse_rfc3339(container.state.started),
            is_of_stubs=True,
        )

    async def delete_container_directory(self) -> None:
        self.writable_layer.clear()

    async def stream_tar_archive(self, path: str) -> AsyncGenerator[bytes]:
        yield self._build_tar(path)

    async def stream_out_folder(self) -> AsyncGenerator[bytes]:
        if self.list_recursively(OUT_FOLDER):
            yield self._build_tar(f"{OUT_FOLDER}/.")

    def _build_tar(self, path: str) -> bytes:
        name, path = _base_name(path), _normalize_path(path)
        with io.BytesIO() as written:
            with tarfile.open(fileobj=written, mode="w") as tar:
                self._add_to_tar(tar, path, name or ".")
                for child in self.list_recursively(path):
                    self._add_to_tar(tar, child, posixpath.join(name, posixpath.relpath(child, path)))
            return written.getvalue()

    def _add_to_tar(self, tar: tarfile.TarFile, path: str, name: str) -> None:
        data = self.read(path)
        entry = tarfile.TarInfo(name)
        entry.type = tarfile.DIRTYPE if data is None else tarfile.REGTYPE
        entry.mode = DIRECTORY_MODE if data is None else FILE_MODE
        entry.size, entry.mtime = len(data or b""), int(self.mtime_s(path))
        tar.addfile(entry, io.BytesIO(data or b""))

    async def extract_archive(self, path: str, archive: AsyncIterator[bytes], user: str = "") -> None:
        del user  # emulated files have no owners
        data = bytearray()
        async for piece in archive:
            data += piece
            if len(data) > ARCHIVE_BYTES_MAX:
                raise InvalidParameter(NO_SPACE)
        self._unpack_tar_bytes(path, bytes(data))

    def _unpack_tar_bytes(self, path: str, archive: bytes) -> None:
        path = _normalize_path(path)
        if not self.is_directory(path):
            if self.read(path) is not None:
                raise InvalidParameter("extraction point is not a directory")
            raise NotFound(f"Could not find the file {path}")
        if not archive:
            return
        try:
            with tarfile.open(fileobj=io.BytesIO(_decompress(archive)), mode="r:") as tar:
                for number, entry in enumerate(tar):
                    if number >= MEMBERS_MAX:
                        raise InvalidParameter(f"the archive has more than {MEMBERS_MAX} files: send less")
                    self._extract_tar_entry(posixpath.join(path, entry.name.lstrip("/")), tar, entry)
        except NoSpaceLeftError:
            raise InvalidParameter(NO_SPACE) from None
        except (tarfile.TarError, ValueError, EOFError, OSError, zlib.error, lzma.LZMAError) as error:
            raise InvalidParameter(f"the body is not a tar archive: {error}") from None

    def _extract_tar_entry(self, path: str, tar: tarfile.TarFile, entry: tarfile.TarInfo) -> None:
        path = _normalize_path(path)
        if entry.isdir():
            if self.read(path) is not None:
                raise InvalidParameter(
                    f'cannot overwrite non-directory "{path}" with directory "{entry.name}"'
                )
            self.make_directory(path)
            return
        if not entry.isreg():
            raise InvalidParameter(f"{entry.name} is neither a file nor a directory: leave it out")
        if self.is_directory(path):
            raise InvalidParameter(f'cannot overwrite directory "{path}" with non-directory "{entry.name}"')
        if entry.size > FILES_BYTES_MAX:
            raise NoSpaceLeftError  # check before reading: a small archive may hold a sparse file of any size
        content = tar.extractfile(entry)
        assert content is not None, "a regular file has content"
        self.write(path, content.read(), is_by_stub=False)


def _decompress(archive: bytes) -> bytes:
    """Decompress a gzip, bzip2 or xz archive; return any other data unchanged.

    Raises NoSpaceLeftError if the decompressed data is larger than ARCHIVE_BYTES_MAX.
    """
    for magic, reader in ((b"\x1f\x8b\x08", gzip.open), (b"BZh", bz2.open), (b"\xfd7zXZ\x00", lzma.open)):
        if archive.startswith(magic):
            with reader(io.BytesIO(archive)) as file:
                plain: bytes = file.read(ARCHIVE_BYTES_MAX + 1)
            if len(plain) > ARCHIVE_BYTES_MAX:
                raise NoSpaceLeftError
            return plain
    return archive


def _base_name(path: str) -> str:
    """Return the last element of a path, which may be "." or "/"."""
    return posixpath.basename(path.rstrip("/")) or path[:1]


def _normalize_path(path: str) -> str:
    """Return the absolute path without "." and ".."."""
    return "/" + posixpath.normpath("/" + path).lstrip("/")


class InMemoryVolumeStorage:
    """Holds an in-memory file system for each Docker volume of a node.

    It implements two protocols of node/runtime/runtime.py: VolumeStorage, to create and remove volumes, and
    PersistableFiles, so that the node can save their contents and restore them after a crash.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._files: dict[str, InMemoryContainerFileSystem] = {}
        self.listeners: list[Callable[[], None]] = []

    def files_of_volume(self, name: str) -> InMemoryContainerFileSystem:
        """Return the files of a volume, creating it if necessary."""
        if name not in self._files:
            files = self._files[name] = InMemoryContainerFileSystem(
                None, self._clock.wall(), self._clock.wall, ("/",)
            )
            files.listeners.append(self._notify_listeners)
        return self._files[name]

    def _notify_listeners(self) -> None:
        for listener in self.listeners:
            listener()

    async def create(self, volume: VolumeRecord) -> None:
        self.files_of_volume(volume.name)

    async def remove(self, volume: VolumeRecord) -> None:
        if (files := self._files.pop(volume.name, None)) is not None:
            files.writable_layer.clear()
            self._notify_listeners()

    async def size_in_bytes(self, volume: VolumeRecord) -> int:
        return self.files_of_volume(volume.name).written_bytes

    def files_to_save(self) -> Mapping[str, bytes]:
        """Serialize the contents of all volumes, so that the node can save them.

        Each key is "VOLUME/KIND/PATH", where KIND is "file", "directory", "removed" or "changed" (an mtime).
        """
        written = {name: files.files_to_save() for name, files in self._files.items()}
        return {f"{name}/{path}": data for name, content in written.items() for path, data in content.items()}

    def restore_saved_files(self, written: Mapping[str, bytes]) -> None:
        """Restore the contents of all volumes from the data that files_to_save() returned."""
        volumes: dict[str, dict[str, bytes]] = {}
        for text, data in written.items():
            name, _, path = text.partition("/")
            volumes.setdefault(name, {})[path] = data
        for name, content in volumes.items():
            self.files_of_volume(name).restore_saved_files(content)
