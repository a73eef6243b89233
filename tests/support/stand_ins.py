"""Scripts that stand in for installed programs, and only tell a version."""

from pathlib import Path


def stand_in(folder: Path, name: str, says: str, *, code: int = 0) -> Path:
    """Write a program that prints a line: to stdout, or with an exit ``code`` to stderr."""
    folder.mkdir(parents=True, exist_ok=True)
    program = folder / name
    program.write_text(f"#!/bin/sh\necho '{says}' >&{2 if code else 1}\nexit {code}\n")
    program.chmod(0o755)
    return program
