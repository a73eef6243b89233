"""Keeps a snapshot of the project's folder, and makes from it a view for the tests of each further copy."""

import os
import socket
import tempfile
import threading
from collections.abc import Collection
from contextlib import AbstractContextManager
from pathlib import Path

from shoal.cluster.directories import mountable_directory_of
from shoal.system.linux.private_view import Layout
from shoal.system.machine.cache import cache_folder
from shoal.trial.live.folder_copy import copy_folder
from shoal.trial.live.isolated_tests import isolated_tests
from shoal.trial.live.tests_engine import engine_folder_of
from shoal.trial.stage.stage import TestsPlace


class Views:
    """The views of one run. The methods raise OSError.

    A view has a plain copy of the snapshot, because an overlay cannot rename folders, and breaks hard links.
    The home and the temporary folders are too large for that, so they get overlays of the real folders.
    """

    def __init__(self, project: Path, working_directory: Path) -> None:
        self._working_directory = working_directory.resolve()
        folders = {project.resolve(), self._working_directory}
        self.copied = sorted(folder for folder in folders if folders.isdisjoint(folder.parents))
        self._overlaid = [folder for folder in _common_folders() if not _is_within(folder, self.copied)]
        self._snapshots: dict[Path, Path] = {}
        self.cancelled = threading.Event()
        """Once another thread sets this, copying stops."""

    @property
    def private_folders(self) -> list[Path]:
        """The folders to which the tests in a view can write."""
        return [*self.copied, *self._overlaid]

    def take_snapshot(self, cluster_directory: Path) -> None:
        """Copy the folders as they are now into the directory of a cluster, which must outlast the views."""
        own_folders = cluster_directory.parent.resolve(), cache_folder().resolve()
        for number, folder in enumerate(self.copied):
            self._snapshots[folder] = cluster_directory / "snapshot" / str(number)
            copy_folder(folder, self._snapshots[folder], own_folders, self.cancelled)

    def copies_in(self, cluster_directory: Path) -> dict[Path, Path]:
        """Return for each copied folder where the view of a cluster has its copy."""
        mountable = mountable_directory_of(cluster_directory.resolve())
        return {folder: mountable / f"copy-{number}" for number, folder in enumerate(self.copied)}

    def open_view(
        self, cluster_directory: Path, ports: list[int]
    ) -> AbstractContextManager[tuple[TestsPlace, list[socket.socket]]]:
        """Return the context of a new view, whose files lie in or beside the directory of a cluster."""
        directory = cluster_directory.resolve()
        mountable_directory_of(directory).mkdir(0o700, parents=True)
        shared = [engine_folder_of(directory), plugins_folder_of_view(directory)]
        copies = {str(folder): str(folder) for folder in shared}
        for folder in shared:
            folder.mkdir(0o700, parents=True, exist_ok=True)
        for folder, copy in self.copies_in(directory).items():
            copy_folder(self._snapshots[folder], copy, (), self.cancelled)
            copies[str(folder)] = str(copy)
            for path in shared:
                if path.is_relative_to(folder):  # the snapshot lacks Shoal's own folders
                    (copy / path.relative_to(folder)).mkdir(parents=True, exist_ok=True)
        overlaid, scratch = [*map(str, self._overlaid)], str(directory / "view")
        return isolated_tests(Layout(str(self._working_directory), copies, overlaid, scratch, ports))


def plugins_folder_of_view(cluster_directory: Path) -> Path:
    """Return a folder that is the same inside a view and outside, and that containers can mount."""
    return mountable_directory_of(cluster_directory.resolve()) / "plugins"


def _common_folders() -> list[Path]:
    """Return the folders beside the project to which tests commonly write."""
    folders = [Path.home(), Path("/tmp"), Path(tempfile.gettempdir())]  # noqa: S108 - used whatever TMPDIR says
    # No socket works through an overlay, so the user's daemons there do no work for a view in her folders.
    if runtime := os.environ.get("XDG_RUNTIME_DIR"):
        folders.append(Path(runtime))
    return [folder.resolve() for folder in folders]


def _is_within(path: Path, folders: Collection[Path]) -> bool:
    return any(map(path.is_relative_to, folders))
