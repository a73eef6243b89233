"""Writes files so that they survive a power failure of this machine. All functions raise OSError."""

import os
from collections.abc import Callable
from pathlib import Path

from shoal.system.linux import syscalls


def replace_file(path: Path, content: bytes, *, syncs: bool = True) -> None:
    """Replace a file's content atomically. With ``syncs``, return only when the disk has it."""
    draft = path.with_suffix(".new")
    draft.write_bytes(content)
    if syncs:
        sync(draft)
    draft.replace(path)
    if syncs:
        sync(path.parent)


def sync(*paths: Path) -> None:
    """Wait until the disk has the content of these files, or the names in these folders (fsync(2))."""
    for path in paths:
        _call_with_descriptor(os.fsync, path)


def sync_file_system(path: Path) -> None:
    """Wait until the disk has all files of the file system that holds ``path`` (syncfs(2)).

    For a large tree, this is faster than a sync of each file, and it needs no right to open the files.
    """
    _call_with_descriptor(syscalls.syncfs, path)


def _call_with_descriptor(call: Callable[[int], None], path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        call(descriptor)
    finally:
        os.close(descriptor)
