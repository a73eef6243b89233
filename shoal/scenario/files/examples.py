"""Leads to the examples, which help texts name as they are in the repository."""

from __future__ import annotations

import shlex
from pathlib import Path

_SHOAL = Path(__file__).parents[2]
FOLDERS = (_SHOAL / "examples", _SHOAL.parent / "examples")
"""Where setup.py installs them, and where the repository has them."""


def example_hint(missing: Path) -> str:
    """Return what to add to "no such file" if the path is that of an example; else ""."""
    for folder in FOLDERS if missing.parts[:1] == ("examples",) else ():
        if (folder.parent / missing).is_file():
            return f". It is one of Shoal's examples. Copy them here: cp -r {shlex.quote(str(folder))} ."
    return ""
