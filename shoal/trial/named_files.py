"""Keeps the files that failed tests name in their output, such as traces, for the findings that quote it.

Many test runners empty their folder of results when they start, and the tests run again after each failure.
"""

import itertools
import os
import re
import stat
from collections import defaultdict, deque
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from shoal.node.text import without_terminal_codes
from shoal.system.masking.files import CannotMask, mask_file
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder

RUN_BYTES_MAX, RECENT_BYTES_MAX, KEPT_BYTES_MAX = 32 << 20, 128 << 20, 256 << 20
"""The limits for one run, for the runs that may yet be quoted, and for those that are."""
RECENT_RUNS_MAX = 200
"""A finding can quote an earlier run. Beyond this number, the files of the oldest run are given up."""
ENTRIES_MAX = 50_000
"""How many entries of folders are listed after one run. Other copies wait meanwhile."""
INSTALLED = (".git", "node_modules", "site-packages", "__pycache__")
"""No tests run in these large folders, so only a path that leads into them is followed."""
NOTES_MAX = 3
"""More saved files of one run share a note."""
CLOCK_STEP_S = 2.0
"""The coarsest file times, which are those of FAT."""
_WORD = re.compile(r"""[^\s'"`()<>\[\],;:=]+""")
_QUOTED = re.compile(r"""(['"`])(.+?)\1""")
type Contents = dict[Path, bytes | None]
"""What files held after a run; None for a file beyond the limits."""


class _Search:
    """Finds what the names in one output can mean, for tests that have started in ``folder``."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._entries_left = folder, ENTRIES_MAX
        self.is_cut = False

    def files_named(self, names: Collection[str]) -> Iterator[Path]:
        """Yield the named files and the files in named folders, also for paths relative to a subfolder."""
        paths = [Path(os.path.normpath(self._folder / name)) for name in names]
        yield from filter(os.path.isfile, paths)
        seen = set()
        for path in itertools.chain(filter(os.path.isdir, paths), self._paths_from_subfolders(names)):
            if path in seen:
                continue
            seen.add(path)
            if os.path.isfile(path):
                yield path
            elif not self._folder.is_relative_to(path):  # runners print where they run
                yield from (Path(entry) for entry in self._entries_below(path))

    def _paths_from_subfolders(self, names: Collection[str]) -> Iterator[Path]:
        rests_by_first_part: defaultdict[str, set[str]] = defaultdict(set)
        for name in names:
            first_part, _, rest = re.sub(r"^(\.\./)+", "", os.path.normpath(name)).partition("/")
            rests_by_first_part[first_part].add(rest)
        for entry in self._entries_below(self._folder):
            for rest in sorted(rests_by_first_part.get(entry.name, ())):
                yield Path(entry, rest)

    def _entries_below(self, top: Path) -> Iterator[os.DirEntry[str]]:
        """Yield the entries of a folder and of its subfolders, the nearest first. Links are not followed."""
        folders = deque([str(top)])
        while folders:
            with suppress(OSError, ValueError), os.scandir(folders.popleft()) as entries:
                for entry in entries:
                    if not self._entries_left:
                        self.is_cut = True
                        return
                    self._entries_left -= 1
                    if entry.is_dir(follow_symlinks=False) and entry.name not in INSTALLED:
                        folders.append(entry.path)
                    yield entry


class NamedFiles:
    """Holds the files of failed runs by the output of each run. ``folder`` is where the tests run."""

    def __init__(self, folder: str) -> None:
        self._folder = Path(folder).absolute()
        self._recent: dict[str, Contents] = {}
        self._kept: dict[str, Contents] = {}
        self._is_search_cut = False

    def read_after_failure(self, output: str, began: float) -> None:
        """Read the files that an output names, and that have changed since ``began`` (Unix seconds)."""
        contents: Contents = {}
        search, size = _Search(self._folder), 0
        for path in dict.fromkeys(search.files_named(dict.fromkeys(_possible_paths(output)))):
            with suppress(OSError):
                status = path.stat()
                if (
                    stat.S_ISREG(status.st_mode)
                    and status.st_ctime >= began - CLOCK_STEP_S
                    and status.st_size
                ):
                    contents[path] = path.read_bytes() if size + status.st_size <= RUN_BYTES_MAX else None
                    size += len(contents[path] or b"")
        self._is_search_cut |= search.is_cut
        if contents:
            self._recent.pop(output, None)
            self._recent[output] = contents
        while len(self._recent) > RECENT_RUNS_MAX or _size_of(*self._recent.values()) > RECENT_BYTES_MAX:
            del self._recent[next(iter(self._recent))]

    def keep(self, output: str) -> None:
        """Keep the files of the run with this output, which the result is going to quote."""
        if contents := self._recent.get(output):
            has_room = _size_of(contents, *self._kept.values()) <= KEPT_BYTES_MAX
            self._kept.setdefault(output, contents if has_room else dict.fromkeys(contents))

    def save_lost(self, output: str, target: Path, private: PrivateFolder) -> Iterator[str]:
        """Save in a folder those kept files of a run that have changed or gone, and yield notes on them."""
        saved = []
        for path, content in self._kept.get(output, {}).items():
            shown = path.relative_to(self._folder) if path.is_relative_to(self._folder) else path
            if content is None:
                if not os.path.exists(path):
                    yield f"a later run of the tests has deleted {shown}, which was too large to keep"
            elif not _has_content(path, content):
                copy = target / known_secrets.mask_text(str(shown)).lstrip("/")
                try:
                    copy = _write_masked(copy, content, private)
                except OSError as error:
                    yield f"{shown} is lost, because {copy} cannot be written: {error.strerror}"
                else:
                    saved.append(f"{shown}: see {copy}")
        if len(saved) > NOTES_MAX:
            saved = [f"{len(saved)} files: see {target}"]
        yield from (f"a later run of the tests has changed or deleted {what}" for what in saved)
        if output and self._is_search_cut:
            yield (
                f"files that the tests name may be lost, because Shoal has searched only {ENTRIES_MAX:,} "
                "entries of your folders: let the tests print the absolute path of each file"
            )


def _write_masked(file: Path, content: bytes, private: PrivateFolder) -> Path:
    """Write a file with its secrets masked, or else to the private folder. Return where it is."""
    try:
        content = mask_file(content)
    except CannotMask:
        file = private.place_for(file)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
    return file


def _possible_paths(output: str) -> Iterator[str]:
    """Yield each word, each quoted text, and the rest of a line after each word, since paths hold spaces."""
    for line in without_terminal_codes(output).splitlines():
        for word in _WORD.finditer(line):
            yield re.sub("^/+", "/", word[0]).rstrip(".")  # also from file:///path
            yield line[word.start() :].rstrip(". ")
        yield from (quoted[2] for quoted in _QUOTED.finditer(line))


def _size_of(*runs: Contents) -> int:
    return sum(len(content or b"") for contents in runs for content in contents.values())


def _has_content(path: Path, content: bytes) -> bool:
    try:
        return path.stat().st_size == len(content) and path.read_bytes() == content
    except OSError:
        return False
