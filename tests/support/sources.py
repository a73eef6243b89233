"""Copies what the build of Shoal reads, so that a test can build without writing into the repository."""

import shutil
from pathlib import Path
from typing import Literal

ROOT = Path(__file__).parents[2]
PAGES = ("README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "LICENSE")
SETTINGS = (".gitattributes", ".python-version")
FILES = ("pyproject.toml", "setup.py", "MANIFEST.in", "Makefile", "compose.yaml", *SETTINGS, *PAGES)
FOLDERS = ("shoal", "node", "kvstore", "labs", "deploy", "requirements", "examples", "docs")

Links = Literal["kept", "text", "missing"]
"""What becomes of symbolic links. "text" is what pip makes of a zip, and Git with core.symlinks=false."""


def copy_sources(target: Path, links: Links = "kept") -> Path:
    """Copy the sources into a new folder, and return it."""
    target.mkdir()
    for name in FILES:
        shutil.copy(ROOT / name, target)
    for name in FOLDERS:
        shutil.copytree(
            ROOT / name, target / name, symlinks=True, ignore=shutil.ignore_patterns("__pycache__")
        )
    if links != "kept":
        for link in [path for path in target.rglob("*") if path.is_symlink()]:
            text = str(link.readlink())
            link.unlink()
            if links == "text":
                link.write_text(text)
    return target
