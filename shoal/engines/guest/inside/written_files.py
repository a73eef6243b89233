"""Finds the files that containers have written to the guest's copies of the user's mounts."""

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from shoal.docker.compose.binds import binds_of, plan_copies
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.engines.guest.messages import WRITTEN_BYTES_MAX, WRITTEN_FILES_MAX, WrittenFiles


class MountWatcher:
    """Remembers the files of a project's writable mounts. Create it before any container starts."""

    def __init__(self, project: ComposeProjectOnHosts | None) -> None:
        writable = [bind.source for bind in binds_of(project) if bind.is_writable] if project else []
        self._tops = [copy.source for copy in plan_copies(writable)]
        self._before = dict(self._files())

    def _files(self) -> Iterator[tuple[Path, tuple[int, int, int]]]:
        for top in self._tops:
            below = (Path(folder, name) for folder, _, names in os.walk(top) for name in names)
            for path in (top, *sorted(below)):
                with suppress(FileNotFoundError):
                    if stat.S_ISREG((status := path.lstat()).st_mode):
                        yield path, (status.st_size, status.st_mtime_ns, status.st_ino)

    def written_files(self) -> WrittenFiles:
        """Return the new and the changed files. Within the limits, the small ones come first."""
        written = sorted((state[0], path) for path, state in self._files() if self._before.get(path) != state)
        files: list[tuple[bytes, bytes]] = []
        room = WRITTEN_BYTES_MAX
        for size, path in written[:WRITTEN_FILES_MAX]:
            if (room := room - size) >= 0:
                with suppress(OSError):
                    files.append((bytes(path), path.read_bytes()))
        return WrittenFiles(tuple(files), len(written) - len(files))
