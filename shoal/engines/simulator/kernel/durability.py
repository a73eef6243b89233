"""Decides what is left of a program's unsynced files after a power failure.

It compares two snapshots of the files: as last synced, and as they are now. Which of the differences survive
is chosen at random, by the rules in node/disk_faults/torn_files.py and changed_names.py.
"""

import random
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from shoal.node.disk_faults.changed_names import UnsyncedDirectoryChanges, describe_changed_names
from shoal.node.disk_faults.torn_files import (
    BLOCK_BYTES,
    FileSizesSinceSync,
    FileVersion,
    choose_version_after_power_failure,
)

ROOT = -1
"""The inode number of the root directory. To UnsyncedDirectoryChanges, 0 means no inode."""

Entry = tuple[int, str]
"""A directory entry: (inode of the directory, name)."""
Content = bytes | str | None
"""A file's bytes, a symlink's target, or None for a directory."""


@dataclass(frozen=True, slots=True)
class FileTree:
    """A snapshot of a file system: the inode of each directory entry, and the content of each inode."""

    names: Mapping[Entry, int]
    contents: Mapping[int, Content]

    def entries(self) -> Iterator[tuple[str, int, Content]]:
        """Yield (path, inode, content) for each file and directory, parents first."""
        return _reachable_paths(self.names, self.contents)


@dataclass(frozen=True, slots=True)
class UndoneChanges:
    """What a power failure has undone in a folder. Paths are relative to the folder."""

    paths: Sequence[str] = ()
    calls: Sequence[str] = ()
    """Phrases such as "the rename of a to b"."""


def find_undone_changes(now: FileTree, left: Sequence[tuple[str, int, Content]]) -> UndoneChanges:
    """Compare the files at a power failure with what ``files_after_power_failure`` has left of them."""
    present = {path[1:]: inode for path, inode, _ in now.entries()}
    surviving = {path[1:]: inode for path, inode, _ in left}
    paths = sorted({path for path, _ in present.items() ^ surviving.items()})
    calls = describe_changed_names(
        {path: surviving.get(path, 0) for path in paths}, {path: present.get(path, 0) for path in paths}
    )
    torn = [path[1:] for path, inode, content in left if now.contents.get(inode, content) != content]
    return UndoneChanges([*paths, *torn], [*calls, *(f"a write to {path}" for path in torn)])


def files_after_power_failure(
    durable: FileTree, now: FileTree, sizes: Mapping[int, FileSizesSinceSync], rng: random.Random
) -> list[tuple[str, int, Content]]:
    """Return (path, inode, content) for each file and directory that survives a power failure.

    ``durable`` is the synced state and ``now`` the current state; ``rng`` decides which differences survive.
    ``sizes`` maps an inode to the sizes that the file has had since its last sync.
    """
    names = apply_directory_entry_changes(
        durable.names, now.names, lambda changed: changed.choose_surviving_changes(rng)
    )
    contents: dict[int, Content] = {}
    for inode in sorted({*names.values()}):
        before = durable.contents.get(inode, b"")
        after = contents[inode] = now.contents.get(inode, before)  # without one, its removal was lost
        if isinstance(before, bytes) and isinstance(after, bytes) and inode in now.contents:
            contents[inode] = _surviving_content(before, after, sizes.get(inode), rng)
    return list(_reachable_paths(names, contents))


def apply_directory_entry_changes(
    before: Mapping[Entry, int],
    now: Mapping[Entry, int],
    choose: Callable[[UnsyncedDirectoryChanges[Entry]], Iterable[Entry]],
) -> dict[Entry, int]:
    """Return the directory entries that result if only some unsynced changes reach the disk.

    ``before`` holds the synced entries, and ``now`` the current entries. The callback ``choose`` selects
    which creations, renames and removals to apply. Any change that a selected change depends on is applied
    too.
    """
    changed = UnsyncedDirectoryChanges[Entry]()
    directories = {directory for directory, _ in (*before, *now)}  # one that was always empty makes no cycle
    for entry, _ in before.items() ^ now.items():
        changed.record_change(
            entry, before.get(entry, 0), now.get(entry, 0), is_directory=now.get(entry) in directories
        )
    names = dict(before)
    for entry in sorted(changed.with_dependencies(choose(changed))):
        names.pop(entry, None)
        if entry in now:
            names[entry] = now[entry]
    return names


def _surviving_content(
    before: bytes, now: bytes, reported: FileSizesSinceSync | None, rng: random.Random
) -> bytes:
    if reported is None and before == now:
        return now
    sizes = FileSizesSinceSync(len(before))
    if reported is not None:  # C code may have appended to the file before the first report
        for step in ((min(len(before), reported.lowest), reported.lowest), *reported.steps):
            sizes.record_write(*step)
        sizes.is_overwritten = reported.is_overwritten

    def read_block(at: int) -> bytes:
        return now[at : at + BLOCK_BYTES]

    offsets = range(0, max(len(before), len(now)), BLOCK_BYTES)
    blocks = {at: before[at : at + BLOCK_BYTES].ljust(BLOCK_BYTES, b"\0") for at in offsets}
    left = choose_version_after_power_failure(
        FileVersion(len(before), blocks), sizes, len(now), read_block, rng, must_lose=False
    )
    if left is None:
        return now
    return b"".join(left.blocks.get(at) or read_block(at).ljust(BLOCK_BYTES, b"\0") for at in offsets)[
        : left.size
    ]


def _reachable_paths(
    names: Mapping[Entry, int], contents: Mapping[int, Content]
) -> Iterator[tuple[str, int, Content]]:
    """Yield (path, inode, content) for everything reachable from the root, parents first."""
    inside: dict[int, list[tuple[str, int]]] = {}
    for (directory, name), inode in sorted(names.items()):
        inside.setdefault(directory, []).append((name, inode))
    pending = [("", ROOT)]
    while pending:
        parent, directory = pending.pop()
        for name, inode in inside.pop(directory, ()):
            path, content = f"{parent}/{name}", contents[inode]
            yield path, inode, content
            if content is None:
                pending.append((path, inode))
