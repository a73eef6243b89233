"""Announces each change of a data folder to the simulation, which can crash the program there.

The simulation sees syncs anyway. It stops a program *after* a call by not answering its next message.
"""

from __future__ import annotations

import json
import os
import posix
import sys
from collections.abc import Sequence
from typing import Any

from ..link import simulation
from .file_times import WRITING, ModifiedPaths, absolute_path

_prefixes: tuple[str, ...] = ()
"""The paths of the data folders, each with a trailing slash."""


def _is_in_data_folder(path: str) -> bool:
    return simulation.connection >= 0 and path.startswith(_prefixes)


def _normal_path(file: Any, dir_fd: int | None = None) -> str:
    return os.path.normpath(absolute_path(file, dir_fd))


def _exists(path: str) -> bool:
    return posix.access(path, os.F_OK)


def _announce(call: str, *paths: str) -> None:
    if _is_in_data_folder(paths[-1]):
        simulation.settle()  # an earlier write with O_SYNC must be durable if the program crashes here
        simulation.send_syscall_and_wait("disk_call", call, [simulation.encode_path(path) for path in paths])


def before_change(call: str, file: Any) -> None:
    """Announce a write to, or the truncation of, a path or file descriptor."""
    if _prefixes:
        _announce(call, _normal_path(file))


def before_open(file: Any, flags: int, dir_fd: int | None = None) -> None:
    """Announce the creation or the truncation that opening a file is about to do."""
    if not _prefixes or isinstance(file, int) or not flags & (os.O_CREAT | os.O_TRUNC):
        return
    path = _normal_path(file, dir_fd)
    if not _exists(path):
        if flags & os.O_CREAT:
            _announce("create", path)
    elif flags & os.O_TRUNC and flags & WRITING:
        _announce("truncate", path)


def _audit_hook(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "open":
        file, mode, flags = arguments
        if mode is not None:  # the event of os.open lacks dir_fd: see durability.py
            before_open(file, flags)
    elif event == "os.rename":
        source, target, source_dir, target_dir = arguments
        _announce("rename", _normal_path(source, source_dir), _normal_path(target, target_dir))
    elif event in ("os.remove", "os.rmdir"):
        if _exists(path := _normal_path(*arguments)):
            _announce("remove", path)
    elif event == "os.mkdir":
        before_open(arguments[0], os.O_CREAT, arguments[-1])
    elif event in ("os.link", "os.symlink"):
        before_open(arguments[1], os.O_CREAT, arguments[-1])


def _report_known_file(path: str) -> None:
    if path:
        name = simulation.encode_path(os.path.basename(path))[:255]
        simulation.queue_syscall(json.dumps(["opened", name]), len(name))


def watch_data_folders(folders: Sequence[str]) -> None:
    """Begin to announce the changes below these absolute paths."""
    global _prefixes
    _prefixes = tuple(f"{folder}/" for folder in folders)
    if folders:
        ModifiedPaths.on_open = _report_known_file
        sys.addaudithook(_audit_hook)
