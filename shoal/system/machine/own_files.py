"""Writes files whose names Shoal chooses, without replacing one that a person has written or changed."""

import hashlib
import itertools
import os
from collections.abc import Iterator
from pathlib import Path

MARK = "# Shoal may replace this file until you edit it: "


def write_unless_edited(file: Path, text: str) -> Path:
    """Write a YAML text to ``file``, or beside it if that is hers, and return the path. Raises OSError.

    The last line is a comment with the digest of the others, which later shows whether they have changed.
    """
    free = next(candidate for candidate in _candidates(file) if _is_replaceable(candidate))
    free.write_text(_with_digest(text), "utf-8")
    return free


def _candidates(file: Path) -> Iterator[Path]:
    yield file
    for number in itertools.count(2):
        yield file.with_name(f"{file.stem}-{number}{file.suffix}")


def _with_digest(text: str) -> str:
    return f"{text}{MARK}{hashlib.sha256(text.encode()).hexdigest()[:8]}\n"


def _is_replaceable(file: Path) -> bool:
    if not os.path.lexists(file):
        return True
    if file.is_symlink() or not file.is_file():
        return False
    content = file.read_text("utf-8", errors="replace")
    return content == _with_digest(content.rpartition(MARK)[0])
