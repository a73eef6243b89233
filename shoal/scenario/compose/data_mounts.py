"""Decides which mounted paths hold the data of a database or broker, and which may hold it.

A server changes its files as soon as it starts, so its packets would tell too late. The evidence is what the
service and its image declare, and the files that the folder already has. Shoal does not read scripts.
"""

from __future__ import annotations

import collections
import fnmatch
import itertools
import os
import posixpath
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from shoal.node.model.access import is_path_in_folders
from shoal.scenario.compose.binds import Bind
from shoal.scenario.compose.databases import DATA_FOLDERS
from shoal.scenario.compose.server_settings import OTHER_KIND, Mark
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
    """The server's data, in or at ``copied``. None if Shoal cannot tell whether the mount has any."""
    own_files: tuple[str, ...] = ()
    """Patterns for all that the server writes into ``data``; empty if they are not known."""
    marks: tuple[Mark, ...] = ()
    """Without ``data``: if no file with one of these marks appears, no server has used the mount."""


def find_data_mounts(binds: Mapping[Bind, ServiceFacts]) -> list[DataMount]:
    """Return those of a project's writable binds that need a copy. The others keep the user's real files."""
    known = [mount.data for bind in binds for mount in _mounts_to_copy(bind, binds[bind], ()) if mount.data]
    return [mount for bind in binds for mount in _mounts_to_copy(bind, binds[bind], known)]


def _mounts_to_copy(bind: Bind, facts: ServiceFacts, known: Collection[Path]) -> list[DataMount]:
    """Decide on one bind. The data folders ``known`` get a copy anyway, also within this bind."""

    def has_files(marks: Sequence[Mark], depth_max: int = sys.maxsize) -> bool:
        return bool(marks) and has_marked_files(bind.source, marks, depth_max, known)

    marks = (*DATA_FILES, *facts.kind.marks)
    unknown, is_server = [DataMount(bind, bind.source)], facts.runs_server or facts.is_server_image
    if inside := _data_folders_in(bind, facts):
        if facts.runs_server or (is_server and facts.is_awaited and not facts.is_client):
            return [_data_mount(bind, folder, facts) for folder in inside]
        return [] if facts.is_client and not has_files(marks) else unknown
    if any(os.path.exists(bind.source / name) for name in DATA_FILES):
        return unknown
    if not is_server:
        return unknown if is_path_in_folders(bind.target, *DATA_FOLDERS) else []
    if facts.is_client:
        return []
    if part := _part_of_data_folder(bind, facts):
        is_own = matches_any(part, facts.own_files)
        if is_own and facts.runs_server:
            return [DataMount(bind, bind.source, bind.source)]
        if is_own or not facts.kind.own_files:
            return unknown
    if os.path.isfile(bind.source) or is_path_in_folders(bind.target, *NOT_DATA):
        return []
    if facts.has_known_settings:  # so the server's files at a greater depth are backups
        return unknown if has_files(facts.kind.part_marks, depth_max=2) else []
    return unknown if has_files(marks) else _folder_without_data(bind, facts)


def _folder_without_data(bind: Bind, facts: ServiceFacts) -> list[DataMount]:
    """Decide on a folder that has no files of a server yet, while a script may start a server in it."""
    if facts.serves_nobody:
        return []
    if facts.mounts_its_data:
        may_be_data = facts.kind is OTHER_KIND and facts.mentions(bind.target)
        return [DataMount(bind, bind.source)] if may_be_data else []
    return [DataMount(bind, bind.source, marks=facts.kind.marks)]


def _data_folders_in(bind: Bind, facts: ServiceFacts) -> list[str]:
    """Return the data folders that lie in a bind, and in no further mount within it."""
    inner = [path for path in facts.targets if path != bind.target and is_path_in_folders(path, bind.target)]
    return [
        folder
        for folder in dict.fromkeys(facts.data_folders)
        if is_path_in_folders(folder, bind.target) and not is_path_in_folders(folder, *inner)
    ]


def _data_mount(bind: Bind, folder: str, facts: ServiceFacts) -> DataMount:
    data = bind.source / posixpath.relpath(folder, bind.target)
    if os.path.realpath(data) != str(data) or not facts.is_certain(folder):  # a symlink may lead elsewhere
        return DataMount(bind, bind.source)
    # A mount of a missing folder would create it among her files.
    return DataMount(bind, data if os.path.isdir(data) else bind.source, data, facts.own_files)


def _part_of_data_folder(bind: Bind, facts: ServiceFacts) -> str:
    """Return the entry of a data folder in which a bind is mounted; "" if it lies in no data folder."""
    around = [folder for folder in facts.data_folders if is_path_in_folders(bind.target, folder)]
    return posixpath.relpath(bind.target, max(around, key=len)).partition("/")[0] if around else ""


def has_marked_files(
    top: Path, marks: Sequence[Mark], depth_max: int = sys.maxsize, left_out: Collection[Path] = ()
) -> bool:
    """Return whether a file in a folder has a mark. A folder that is closed to the user counts too."""
    patterns = [mark for mark in marks if isinstance(mark, str)]
    beginnings = tuple(mark for mark in marks if isinstance(mark, bytes))
    entries = itertools.islice(_entries_in(top, depth_max, left_out), ENTRIES_MAX)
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


def _entries_in(top: Path, depth_max: int, left_out: Collection[Path]) -> Iterator[os.DirEntry[str]]:
    """Yield the entries in a folder and below it, level by level."""
    folders = collections.deque([(top, 1)])
    while folders:
        folder, depth = folders.popleft()
        try:
            entries = [*os.scandir(folder)]
        except (FileNotFoundError, NotADirectoryError):
            continue
        for entry in entries:
            yield entry
            if depth < depth_max and entry.is_dir(follow_symlinks=False) and Path(entry) not in left_out:
                folders.append((Path(entry), depth + 1))


def matches_any(name: str, patterns: Sequence[str]) -> bool:
    """Return whether a file's name matches one of some shell patterns."""
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)
