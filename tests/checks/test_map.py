"""ARCHITECTURE.md is the map of the code: it is short, complete and true."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
MAP = (ROOT / "ARCHITECTURE.md").read_text()
ENTRY = re.compile(r"^(|  )((?:\w+/ )+) +\S", re.MULTILINE)


def drawn() -> list[str]:
    """Every path in the tree of folders."""
    tree = MAP.partition("## Folders")[2].split("```")[1]
    found, parent = [], ""
    for indent, names in ENTRY.findall(tree):
        if indent:
            found += [parent + name for name in names.split()]
        else:
            parent = names.strip()
            found.append(parent)
    return found


def test_everything_on_the_map_exists() -> None:
    assert [path for path in drawn() if not (ROOT / path).exists()] == []


def test_every_package_is_on_the_map() -> None:
    packages = {
        f"{package}/{entry.name}/"
        for package in ("node", "shoal")
        for entry in (ROOT / package).iterdir()
        if (entry / "__init__.py").exists() and not entry.is_symlink()
    }
    assert packages - set(drawn()) == set()


def test_each_inner_folder_that_the_map_names_exists() -> None:
    described = re.findall(r"^  (\w+)/ {2,}(.*(?:\n {17}.*)*)", MAP.partition("## Folders")[2], re.MULTILINE)
    missing = [
        f"{outer}/{inner}"
        for outer, words in described
        for inner in re.findall(r"\b(\w+)/(?!\w)", words)
        if not any((ROOT / package / outer / inner).is_dir() for package in ("shoal", "node"))
    ]
    assert described
    assert missing == []
