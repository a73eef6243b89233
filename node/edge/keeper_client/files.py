"""Writes the files that the keeper mounts into containers, or gives to crun."""

from pathlib import Path

from ...errors import Failed


def write(file: Path, text: str) -> None:
    """Write a world-readable file for a container, such as its /etc/hosts or config.json.

    Raises Failed if the file cannot be written, for example because the disk is full.
    """
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)  # in place: the container may have mounted it
        file.chmod(0o644)
    except OSError as error:
        raise Failed(f"cannot write {file}: {error.strerror}") from None
