"""Lets a simulated program read the private files in its source directory, such as a key with mode 600.

This matters only if root runs the simulation. Programs then run as an unprivileged user, so readable copies
are mounted over the files that this user cannot read.
"""

import os
import shutil
import stat
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path

from shoal.engines.simulator.kernel.container_files import BindMount
from shoal.engines.simulator.kernel.folders import chown_to_program_user
from shoal.node.errors import InvalidParameter

PROGRAM_FOLDER = "/app"
MOUNTS_MAX, COPY_BYTES_MAX = 256, 128 << 20
FILE_BYTES = 4096
"""The overhead that each file counts toward COPY_BYTES_MAX."""


def _root_only_paths(folder: Path) -> Iterator[Path]:
    """Yield the files and directories under ``folder`` that are not world-readable.

    Yield nothing unless Shoal runs as root. Symlinks are skipped. An unreadable directory is yielded as a
    whole, without listing its contents.
    """
    if os.geteuid() != 0:
        return
    paths = [folder]
    for path in paths:
        try:
            mode = (path.stat() if path is folder else path.lstat()).st_mode
        except FileNotFoundError:
            continue  # it was removed concurrently
        if stat.S_ISREG(mode) and not mode & stat.S_IROTH:
            yield path
        elif stat.S_ISDIR(mode) and (path is folder or not _is_hidden_or_dependency_dir(path)):
            if mode & 5 == 5:
                paths += sorted(path.iterdir())
            else:
                yield path


def _is_hidden_or_dependency_dir(folder: Path) -> bool:
    """Return whether a directory belongs to a tool, not the program: .git, .ssh, a virtual environment."""
    name = folder.name
    return name.startswith(".") or name in ("node_modules", "__pycache__") or (folder / "pyvenv.cfg").exists()


def _list_tree_within_limit(private: Path, room: int) -> tuple[list[tuple[Path, os.stat_result]], int]:
    """List the file or directory ``private`` recursively, unless it takes more than ``room`` bytes.

    Return a list of (path, stat result) and the total size in bytes, or ([], 0) if the tree is too large.
    """
    paths, size = [(private, private.stat())], 0
    for location, status in paths:
        if (size := size + status.st_size + FILE_BYTES) > room:
            return [], 0
        if stat.S_ISDIR(status.st_mode):
            for path in sorted(location.iterdir()):
                child_status = path.lstat()
                if not (stat.S_ISDIR(child_status.st_mode) and _is_hidden_or_dependency_dir(path)):
                    paths.append((path, child_status))
    return paths, size


class RootOnlyFileCopier:
    """Makes copies of files that only root can read, for a simulated host's unprivileged programs.

    It also provides the bind mounts that put the copies in place of the originals.
    """

    def __init__(self) -> None:
        self._mounts: dict[str, list[BindMount]] = {}
        self._versions: dict[str, list[tuple[Path, int, int]]] = {}

    def refresh_readable_copies(self, source: str, new_folder: Callable[[], Path]) -> None:
        """Make readable copies of the root-only files in ``source``, unless the copies are up to date.

        Files beyond the limits on number and size are skipped. Raises InvalidParameter if ``source`` itself
        is root-only and too large to copy, and OSError if copying fails.
        """
        folder, room = Path(source), COPY_BYTES_MAX
        trees: dict[Path, list[tuple[Path, os.stat_result]]] = {}
        for private in islice(_root_only_paths(folder), MOUNTS_MAX):
            contents, size = _list_tree_within_limit(private, room)
            if contents:
                trees[private], room = contents, room - size
            elif private is folder:
                raise InvalidParameter(
                    f"you are root, but programs in a simulation are not, and cannot read {source}. "
                    f"It is too large to give them a copy: chmod o+rX {source}"
                )
        version = [
            (path, status.st_ctime_ns, status.st_size) for tree in trees.values() for path, status in tree
        ]
        if version == self._versions.get(source, []):
            return
        copies, mounts = new_folder(), []
        for number, (private, contents) in enumerate(trees.items()):
            for path, status in contents:
                _copy_file_system_entry(
                    path, status.st_mode, copies / str(number) / path.relative_to(private)
                )
            target = str(PROGRAM_FOLDER / private.relative_to(folder))
            mounts.append(BindMount(str(copies / str(number)), target, is_read_only=True))
        self._mounts[source], self._versions[source] = mounts, version

    def has_copies_from(self, source: str) -> bool:
        """Return whether any files of the directory ``source`` have been copied."""
        return bool(self._mounts.get(source))

    def mounts_with_readable_copies(self, mount: BindMount) -> list[BindMount]:
        """Return ``mount``, plus the bind mounts that cover its root-only files with readable copies."""
        if not is_program_folder(mount.target, mount.is_read_only):
            return [mount]
        copies = self._mounts.get(mount.source, [])
        return copies if copies and copies[0].target == mount.target else [mount, *copies]


def is_program_folder(target: str, is_read_only: bool) -> bool:
    """Return whether a bind mount holds a container's program files, which are read-only at /app."""
    return is_read_only and target == PROGRAM_FOLDER


def _copy_file_system_entry(path: Path, mode: int, target: Path) -> None:
    if stat.S_ISLNK(mode):
        target.symlink_to(path.readlink())
        return
    if stat.S_ISDIR(mode):
        target.mkdir()
    elif stat.S_ISREG(mode):
        shutil.copyfile(path, target)
    else:
        return  # a socket or device would be a way out of the jail
    target.chmod(mode & 0o777)
    chown_to_program_user(target)
