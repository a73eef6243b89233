"""Decides which new files belong to data that a container has changed, and so must stay with the copy.

A new log or segment beside the user's unchanged data would be replayed into it at her next start. The rules
know no programs. They go by what has happened to her files, and by the names and owners of the new ones.
"""

import posixpath
import re
from collections.abc import Iterator

_NUMBER = re.compile(r"[0-9][0-9A-Fa-f]*")
_SEPARATOR = re.compile(r"[-._~]")
_JOURNAL = re.compile(r"(^|[^a-z])(wal|journal|redo|undo|segment)s?($|[^a-z])", re.IGNORECASE)


def folders_above(path: str) -> Iterator[str]:
    """Yield the folders in which a relative path lies, the innermost first."""
    while path := posixpath.dirname(path):
        yield path


def is_cache(path: str) -> bool:
    """Return whether a file lies in the folder of a tool, which copes with an outdated version of it."""
    return any(
        name in ("__pycache__", "node_modules") or name.startswith(".") for name in path.split("/")[1:-1]
    )


def _series_of(path: str) -> str:
    """Return what the paths of all files of a numbered series have in common; "" if it has no number."""
    folder, name = posixpath.split(path)
    series, count = _NUMBER.subn("#", name)
    return f"{folder}/{series}" if count else ""


class Belonging:
    """What is known about the files of one copy. Paths are relative, and begin with the copy's own name."""

    def __init__(self) -> None:
        self._her_files: set[str] = set()
        self._her_series: set[str] = set()
        self._her_foreign_folders: set[str] = set()
        self._foreign: set[str] = set()
        self._closed: set[str] = set()
        self._written: set[str] = set()
        self._written_folders: set[str] = set()
        self._stores: set[str] | None = None
        self.revision = 0
        """Grows whenever `must_stay` may have changed its mind."""

    def add_her_file(self, path: str) -> None:
        """Learn of a file that she had before the run."""
        self._her_files.add(path)
        self._her_series.add(_series_of(path))

    def add_her_foreign_folder(self, path: str) -> None:
        """Learn of a folder that has belonged to a container's user since before the run."""
        self._her_foreign_folders.add(path)

    def set_folder(self, path: str, *, is_foreign: bool, is_closed: bool) -> None:
        """Learn whether a folder of the copy belongs to a container's user, and is closed to her."""
        for folders, is_one in ((self._foreign, is_foreign), (self._closed, is_foreign and is_closed)):
            if (path in folders) != is_one:
                folders.symmetric_difference_update([path])
                self._revise()

    def set_written(self, path: str, is_written: bool = True) -> None:
        """Learn whether a container has changed or deleted one of her files, or opened it for writing."""
        if path not in self._her_files or (path in self._written) == is_written:
            return
        if is_written:
            self._written.add(path)
            self._written_folders.add(posixpath.dirname(path))
        else:
            self._written.remove(path)
            self._written_folders = set(map(posixpath.dirname, self._written))
        self._revise()

    def forget_writes(self) -> None:
        """Learn that all of her files in the copy are as she has them again."""
        self._written, self._written_folders = set(), set()
        self._revise()

    def _revise(self) -> None:
        self._stores, self.revision = None, self.revision + 1

    @property
    def stores(self) -> set[str]:
        """The folders that stay as a whole: a container's user owns them, and closes or changes a part."""
        if self._stores is None:
            self._stores = set()
            for folder in self._closed | (self._written_folders & self._her_foreign_folders):
                top = folder
                while posixpath.dirname(top) in self._foreign:
                    top = posixpath.dirname(top)
                self._stores.add(top)
        return self._stores

    def files_named_in(self, path: str) -> list[str]:
        """Return her files whose names a name extends, as app.db-wal extends app.db."""
        ends = _SEPARATOR.finditer(path, len(posixpath.dirname(path)) + 1)
        return [path[: end.start()] for end in ends if path[: end.start()] in self._her_files]

    def must_stay(self, path: str) -> bool:
        """Return whether a new file or folder must not arrive in her folder."""
        above = [*folders_above(path)]
        if not self.stores.isdisjoint((path, *above)):
            return True
        if any(not self._written.isdisjoint(self.files_named_in(part)) for part in (path, *above)):
            return True
        if self._written_folders.isdisjoint(above):
            return False
        series = _series_of(path)
        is_in_series = bool(series) and series in self._her_series
        return is_in_series or bool(_JOURNAL.search(path.partition("/")[2]))
