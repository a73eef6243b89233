"""Renews the files that Shoal generates in a person's folder, without losing what she has written in them."""

import hashlib
import itertools
import os
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from shoal.system.machine import durable_files

DIGESTS = ".shoal-sha256"
"""The digest of each file of its folder as Shoal last generated it, in the format of sha256sum(1)."""
EDITED = ".edited"
"""Follows the name of a person's file that had to make room for a new version."""


def write_generated_files(folder: Path, contents: Mapping[str, bytes]) -> list[Path]:
    """Write files by name, in order. Return the new paths of those that were set aside. Raises OSError.

    An edited file stays as it is while Shoal has nothing new for it. Otherwise it is set aside.
    """
    digests, kept = _read_digests(folder), []
    for name, content in contents.items():
        path = folder / name
        if os.path.lexists(path):
            found = _digest(path.read_bytes()) if path.is_file() else None
            if _digest(content) in (found, digests.get(name)):
                continue
            if found is None or found != digests.get(name):
                kept.append(set_aside(path))
        replace_content(path, content)
    _write_digests(folder, digests | {name: _digest(content) for name, content in contents.items()})
    return kept


def assume_generated(folder: Path, contents: Mapping[str, bytes]) -> None:
    """Record what an earlier release, which kept no digests, has generated in a folder. Raises OSError."""
    if not (folder / DIGESTS).exists():
        _write_digests(folder, {name: _digest(content) for name, content in contents.items()})


def set_aside(path: Path) -> Path:
    """Give a file a name that no other has, such as README.md.edited, and return its new path."""
    endings = itertools.chain([EDITED], (f"{EDITED}-{number}" for number in itertools.count(2)))
    targets = (path.with_name(path.name + ending) for ending in endings)
    return path.rename(next(target for target in targets if not os.path.lexists(target)))


def replace_content(path: Path, content: bytes, *, syncs: bool = False) -> None:
    """Replace a file atomically, through a hidden draft, whose name no file of the user has."""
    draft = path.with_name(f".{path.name}.draft")
    draft.unlink(missing_ok=True)  # in a submitted folder, it can be a link
    draft.write_bytes(content)
    with suppress(FileNotFoundError):
        shutil.copymode(path, draft)
    if syncs:
        durable_files.sync(draft)
    draft.replace(path)


def _digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def _read_digests(folder: Path) -> dict[str, str]:
    if not (folder / DIGESTS).is_file():
        return {}
    lines = (line.partition("  ") for line in (folder / DIGESTS).read_text("utf-8", "replace").splitlines())
    return {name: digest for digest, _, name in lines}


def _write_digests(folder: Path, digests: Mapping[str, str]) -> None:
    lines = (f"{digest}  {name}\n" for name, digest in sorted(digests.items()))
    replace_content(folder / DIGESTS, "".join(lines).encode())
