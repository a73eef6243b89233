"""Reads the commands that the README gives a new user."""

import re
from pathlib import Path

README = Path(__file__).resolve().parents[2] / "README.md"
KV_PAGE = "examples/own-program/README.md"
"""The example with a program of the user's, which every kind of cluster must run as printed."""


def packages(page: Path = README, manager: str = "apt") -> list[str]:
    """Return the packages of the first install command of a page."""
    found = re.search(rf"sudo {manager} install ([^#&`\n]+)", page.read_text())
    assert found, f"{page.name} has no command `sudo {manager} install`"
    return found[1].split()
