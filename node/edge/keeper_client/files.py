"""Writes the files that the keeper mounts into containers, or gives to crun."""

from __future__ import annotations

from pathlib import Path

from ...errors import Failed


def write(file: Path, text: str) -> None:
    """Write a file that a container sees or is made from. Raises Failed, such as for a full disk."""
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)  # in place: the container may have mounted it
        file.chmod(0o644)
    except OSError as error:
        raise Failed(f"cannot write {file}: {error.strerror}") from None
