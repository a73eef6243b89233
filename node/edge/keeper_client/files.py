"""Writes the files that the keeper mounts into containers, or gives to crun."""

from __future__ import annotations

from pathlib import Path

from ...errors import Failed


def write(file: Path, text: str) -> None:
    """Write a container's /etc file or config.json, mode 0644. Raises Failed, such as on a full disk."""
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)  # in place: the container may have mounted it
        file.chmod(0o644)
    except OSError as error:
        raise Failed(f"cannot write {file}: {error.strerror}") from None
