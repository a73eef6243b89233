"""Decides what becomes of the files that containers have written into a private copy."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from shoal.scenario.compose.binds import Bind, PrivateCopy
from shoal.scenario.compose.data_mounts import DataMount, matches_any


class WrittenFiles:
    """The rules for one copy. Paths are those of the user's files for which the copy's files stand."""

    def __init__(self, copy: PrivateCopy, mounts: Sequence[DataMount], binds: Sequence[Bind]) -> None:
        """``mounts`` and ``binds`` are those of the whole project."""
        self.copy = copy
        within = [mount for mount in mounts if mount.copied.is_relative_to(copy.source)]
        self._data = [(mount.data, mount) for mount in within if mount.data]
        self.unknown = [mount for mount in within if mount.data is None]
        """The mounts of which Shoal cannot tell whether they hold data."""
        self.marks = [mark for mount in within for mark in mount.marks]
        of_servers = [mount.bind for mount in within if mount.is_whole]
        writable = [bind.source for bind in binds if bind.is_writable and bind not in of_servers]
        # A mount around the copy shows the copy only if the original exists.
        self._others = [
            source
            for source in writable
            if source.is_relative_to(copy.source)
            or (copy.source.is_relative_to(source) and os.path.exists(copy.source))
        ]
        """The paths through which more than data may be written to the copy."""
        self.is_only_data = not self._others and any(
            data == copy.source and mount.is_whole for data, mount in self._data
        )
        """Whether only servers write to the copy, and only their data."""

    def is_data(self, path: Path) -> bool:
        """Return whether a file is known to be a server's data, which is deleted with the copy."""
        is_shared = any(map(path.is_relative_to, self._others))
        return any(
            (mount.is_whole and not is_shared)
            or (path != data and matches_any(path.relative_to(data).parts[0], mount.own_files))
            for data, mount in self._data
            if path.is_relative_to(data)
        )

    def may_arrive(self, path: Path, has_server_files: bool) -> bool:
        """Return whether a file that is not known to be data can go to the user's folder without harm.

        ``has_server_files`` says whether any such file has one of the ``marks``.
        """
        in_doubt = [mount for mount in self.unknown if path.is_relative_to(mount.copied)]
        for data, mount in self._data:
            if path.is_relative_to(data) and not (mount.own_files and self._is_in_mounted_part(path, data)):
                in_doubt.append(mount)
        return all(mount.marks and not has_server_files for mount in in_doubt)

    def _is_in_mounted_part(self, path: Path, data: Path) -> bool:
        """Return whether a file lies in a part of a data folder that is mounted by itself, as for backups."""
        return any(data in other.parents and path.is_relative_to(other) for other in self._others)
