"""Decides which mounted paths hold the data of a database or broker, and which may hold it.

A server changes its files as soon as it starts, so its packets would tell too late. The evidence is what the
service and its image declare, and the files that the folder already has. Shoal does not read scripts.

A folder that may be a database's is never mounted as the real folder. Only files that are known to be a
database's data are deleted.
"""

from __future__ import annotations

import collections
import fnmatch
import itertools
import os
import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from shoal.node.model.access import is_path_in_folders
from shoal.scenario.compose.binds import Bind
from shoal.scenario.compose.databases import DATA_FOLDERS
from shoal.scenario.compose.server_settings import Mark
from shoal.scenario.compose.service_facts import NOT_DATA, ServiceFacts

DATA_FILES = ("PG_VERSION", "WiredTiger", "appendonlydir", "ibdata1", "mnesia")
"""Names that mark a server's own folder. dump.rdb does not: Redis leaves it wherever it was once started."""
ENTRIES_MAX = 20_000
"""How many names a search for a server's files reads, beginning at the top of a folder."""


@dataclass(frozen=True, slots=True)
class DataMount:
    """A mount that needs a private copy."""

    bind: Bind
    copied: Path
    """The source of the mount, or a folder in it."""
    data: Path | None = None
    """A data folder of a server, in or at ``copied``. None if Shoal cannot tell whether the mount has any."""
    own_files: tuple[str, ...] = ()
    """Patterns for all that the server writes into ``data``; empty if they are not known."""
    marks: tuple[Mark, ...] = ()
    """Any further data comes with a file that has one of these marks. Empty if no mark can tell."""
    is_whole: bool = False
    """Whether all that this mount's service writes into ``data`` is known to be data."""


def find_data_mounts(binds: Mapping[Bind, ServiceFacts]) -> list[DataMount]:
    """Return those of a project's writable binds that need a copy. The others keep the user's real files."""
    found = [mount for bind, facts in binds.items() for mount in _mounts_of_data(bind, facts)]
    known = [mount.data for mount in found if mount.data]
    with_data = {mount.bind for mount in found if mount.data == mount.bind.source}
    for bind, facts in binds.items():
        if bind not in with_data and _may_hold_data(bind, facts, known):
            found.append(DataMount(bind, bind.source, marks=_telling_marks(bind, facts, known)))
    return found


def _mounts_of_data(bind: Bind, facts: ServiceFacts) -> list[DataMount]:
    """Return the folders and files in a bind in which a server is known to run."""
    if not facts.runs_server:
        return []
    if facts.data_directory and _is_own_part(bind, facts):
        return [DataMount(bind, bind.source, bind.source, is_whole=True)]
    mounts = []
    marks = facts.kind.marks if facts.kind.is_self_contained else ()
    for folder in _data_folders_in(bind, facts):
        if (data := _known_source(bind, folder, facts)) is None:
            continue
        is_whole = folder == facts.data_directory and not _has_other_files(data, facts.own_files)
        # A mount of a missing folder would create it among her files.
        copied = data if os.path.isdir(data) else bind.source
        mounts.append(DataMount(bind, copied, data, facts.own_files, marks, is_whole))
    return mounts


def _may_hold_data(bind: Bind, facts: ServiceFacts, known: Collection[Path]) -> bool:
    """Return whether a bind may hold data apart from the folders ``known``, which get a copy anyway."""
    inside = _data_folders_in(bind, facts)
    if any(os.path.exists(bind.source / name) for name in DATA_FILES):
        return True
    if facts.is_client:
        return bool(inside) and _has_server_files(bind, facts, known)
    if not (facts.runs_server or facts.is_server_image):
        return is_path_in_folders(bind.target, *DATA_FOLDERS)
    if facts.data_directory and facts.kind.is_self_contained:
        return any(_known_source(bind, folder, facts) is None for folder in inside)
    if is_path_in_folders(bind.target, *NOT_DATA):
        return bool(inside)
    if inside or _part_of_data_folder(bind, facts):
        return True
    if os.path.isfile(bind.source):
        return False
    if facts.mounts_its_data and any(bind.source.glob("*compose.y*ml")):  # the project itself
        return False
    return not facts.serves_nobody or _has_server_files(bind, facts, known)


def _telling_marks(bind: Bind, facts: ServiceFacts, known: Collection[Path]) -> tuple[Mark, ...]:
    """Return the marks by which the files written to a bind will show whether a server has used it.

    There are none if the server's files are already there, or if its marked files would lie outside the bind.
    """
    is_part = _is_own_part(bind, facts) or (_part_of_data_folder(bind, facts) and not facts.kind.own_files)
    if is_part or os.path.isfile(bind.source) or _has_server_files(bind, facts, known):
        return ()
    return facts.kind.marks


def _has_server_files(bind: Bind, facts: ServiceFacts, known: Collection[Path]) -> bool:
    return has_marked_files(bind.source, (*DATA_FILES, *facts.kind.marks), known)


def _has_other_files(data: Path, own_files: Sequence[str]) -> bool:
    """Return whether a data directory is seen to have another use too, as a project's folder has."""
    expected = (*own_files, ".gitignore", ".gitkeep", "lost+found")
    try:
        return bool(own_files) and not all(matches_any(name, expected) for name in os.listdir(data))
    except OSError:  # it is missing, or the server has closed it
        return False


def _data_folders_in(bind: Bind, facts: ServiceFacts) -> list[str]:
    """Return the data folders that lie in a bind, and in no further mount within it."""
    inner = [path for path in facts.targets if path != bind.target and is_path_in_folders(path, bind.target)]
    return [
        folder
        for folder in dict.fromkeys(facts.data_folders)
        if is_path_in_folders(folder, bind.target) and not is_path_in_folders(folder, *inner)
    ]


def _known_source(bind: Bind, folder: str, facts: ServiceFacts) -> Path | None:
    """Return the user's path for a data folder in a bind; None if it is uncertain, or behind a symlink."""
    source = bind.source / posixpath.relpath(folder, bind.target)
    return source if os.path.realpath(source) == str(source) and facts.is_certain(folder) else None


def _is_own_part(bind: Bind, facts: ServiceFacts) -> bool:
    """Return whether a bind is mounted at one of the server's own files or folders in a data folder."""
    return matches_any(_part_of_data_folder(bind, facts), facts.own_files)


def _part_of_data_folder(bind: Bind, facts: ServiceFacts) -> str:
    """Return the entry of a data folder in which a bind is mounted; "" if it lies in no data folder."""
    around = [folder for folder in facts.data_folders if is_path_in_folders(bind.target, folder)]
    if bind.target in around:
        return ""
    return posixpath.relpath(bind.target, max(around, key=len)).partition("/")[0] if around else ""


def has_marked_files(top: Path, marks: Sequence[Mark], left_out: Collection[Path] = ()) -> bool:
    """Return whether a file in a folder has a mark. A folder that is closed to the user counts too."""
    patterns = [mark for mark in marks if isinstance(mark, str)]
    beginnings = tuple(mark for mark in marks if isinstance(mark, bytes))
    entries = itertools.islice(_entries_in(top, left_out), ENTRIES_MAX)
    try:
        return any(matches_any(entry.name, patterns) or _begins_with(entry, beginnings) for entry in entries)
    except PermissionError:
        return True


def _begins_with(entry: os.DirEntry[str], beginnings: tuple[bytes, ...]) -> bool:
    if not (beginnings and entry.is_file(follow_symlinks=False)):
        return False
    try:
        with Path(entry).open("rb") as file:
            return file.read(max(map(len, beginnings))).startswith(beginnings)
    except FileNotFoundError:
        return False


def _entries_in(top: Path, left_out: Collection[Path]) -> Iterator[os.DirEntry[str]]:
    """Yield the entries in a folder and below it, level by level."""
    folders = collections.deque([top])
    while folders:
        folder = folders.popleft()
        try:
            entries = [*os.scandir(folder)]
        except (FileNotFoundError, NotADirectoryError):
            continue
        for entry in entries:
            yield entry
            if entry.is_dir(follow_symlinks=False) and Path(entry) not in left_out:
                folders.append(Path(entry))


def matches_any(name: str, patterns: Sequence[str]) -> bool:
    """Return whether a file's name matches one of some shell patterns."""
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)
