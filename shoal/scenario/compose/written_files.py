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
        self._data = [(mount.data, mount.own_files) for mount in within if mount.data]
        self.unknown = [mount for mount in within if mount.data is None]
        """The mounts of which Shoal cannot tell whether they hold data."""
        of_servers = [mount.bind for mount in within if mount.data]
        self._others = [bind.source for bind in binds if bind.is_writable and bind not in of_servers]
        self.is_only_data = any(data == copy.source and not self._is_shared(data) for data, _ in self._data)
        """Whether only servers write to the copy, and only their data."""

    def _is_shared(self, data: Path) -> bool:
        """Return whether other containers can write into a data folder. They see a missing folder as real."""
        return any(
            other.is_relative_to(data)
            or (
                data.is_relative_to(other) and (other == self.copy.source or os.path.exists(self.copy.source))
            )
            for other in self._others
        )

    def folders_told_by_owner(self) -> list[Path]:
        """Return the shared data folders in which only their owner tells the server's files from others."""
        return [data for data, own_files in self._data if not own_files and self._is_shared(data)]

    def is_data(self, path: Path) -> bool:
        """Return whether a file is known to be a server's data, which is deleted with the copy."""
        return any(
            not self._is_shared(data) or (path != data and matches_any(path.relative_to(data).parts[0], own))
            for data, own in self._data
            if path.is_relative_to(data)
        )

    def may_arrive(self, path: Path, has_server_files: bool) -> bool:
        """Return whether a file that is not known to be data can go to the user's folder without harm.

        ``has_server_files`` says whether any written file has one of the marks of the unknown mounts.
        """
        for mount in self.unknown:
            if path.is_relative_to(mount.copied) and (has_server_files or not mount.marks):
                return False
        return all(
            own_files and self._is_in_mounted_part(path, data)
            for data, own_files in self._data
            if path.is_relative_to(data)
        )

    def _is_in_mounted_part(self, path: Path, data: Path) -> bool:
        """Return whether a file lies in a part of a data folder that is mounted by itself, as for backups."""
        return any(data in other.parents and path.is_relative_to(other) for other in self._others)
