"""Stores the private copies that may get more than a database's data, and hands over what was written.

Such a copy lies outside the cluster from the start, so not even a killed Shoal deletes a written file.
"""

from __future__ import annotations

import contextlib
import errno
import os
import secrets
import time
from pathlib import Path

from shoal.cluster.directories import home, make_private_directory
from shoal.cluster.testbed.compose_files import run_command
from shoal.node.edge.keeper.files import walk
from shoal.scenario.compose.data_mounts import has_marked_files
from shoal.scenario.compose.written_files import WrittenFiles

KEPT = "_kept"
"""The folder of these copies, beside the clusters. No cluster can have this name."""


class KeptCopy:
    """The folder of one copy. Its methods raise OSError."""

    def __init__(self, rules: WrittenFiles) -> None:
        self.rules, self._began_s = rules, time.time()
        self.stamp = f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}"
        self.folder = home().resolve() / KEPT / f"{rules.copy.source.name[:100]}-{self.stamp}"
        self.listing = self.folder.with_name(f"{self.folder.name}.listing")
        """The file in which the copy's files are listed before any service starts."""
        self.is_filled = False

    def create(self) -> None:
        """Create the empty folder and listing. Raises ClusterError too."""
        make_private_directory(self.folder.parent)
        self.folder.mkdir(0o755)
        self.listing.touch()

    def hand_over(self) -> tuple[int, int]:
        """Delete the servers' data, and move each other file to the user's folder if that can do no harm.

        The copy must have only written files by now. Returns how many files have moved, and how many stay.
        """
        rules = self.rules
        for file, real in self._files().items():
            if rules.is_data(real):
                file.unlink()
        self.remove_empty_folders()
        has_server_files, files = has_marked_files(self.folder, rules.marks), self._files()
        moved = 0
        for file, real in files.items():
            if rules.may_arrive(real, has_server_files) and self._move(file, real):
                moved += 1
        self.remove_empty_folders()
        return moved, len(files) - moved

    def _files(self) -> dict[Path, Path]:
        """Return the copy's files and symlinks, each with the real path for which it stands."""
        paths = (Path(entry) for entry in walk(str(self.folder)) if not entry.is_dir(follow_symlinks=False))
        return {path: self.rules.copy.root / path.relative_to(self.folder) for path in paths}

    def remove_empty_folders(self) -> None:
        """Remove the listing and all empty folders, also the copy itself if nothing is left in it."""
        self.listing.unlink(missing_ok=True)
        for folder, _, _ in os.walk(self.folder, topdown=False):
            with contextlib.suppress(OSError):  # it has files
                Path(folder).rmdir()

    def _move(self, file: Path, real: Path) -> bool:
        """Move a file to its real place. Return False if that is closed, or has changed during the run."""
        try:
            is_taken = os.path.lexists(real) and (real.is_dir() or real.lstat().st_ctime > self._began_s)
            if is_taken or real.parent.resolve() != real.parent:
                return False
            real.parent.mkdir(parents=True, exist_ok=True)
            file.replace(real)
        except OSError as error:
            return error.errno == errno.EXDEV and _move_to_other_disk(file, real)
        return True


def _move_to_other_disk(file: Path, real: Path) -> bool:
    new = real.with_name(f".shoal-{secrets.token_hex(4)}")
    if run_command("cp", "-a", "--", str(file), str(new)).returncode:
        new.unlink(missing_ok=True)
        return False
    new.replace(real)
    file.unlink()
    return True
