"""ARCHITECTURE.md is the map of the code: it is short, complete and true."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
MAP = (ROOT / "ARCHITECTURE.md").read_text()
ENTRY = re.compile(r"^( *)([\w.]+/?) {2,}\S", re.MULTILINE)


def drawn() -> list[str]:
    """Every path in the tree of folders."""
    tree = MAP.partition("## Folders")[2].split("```")[1]
    found, parent = [], ""
    for indent, name in ENTRY.findall(tree):
        parent = parent if indent else name
        if len(indent) <= 2:
            found.append(parent + name if indent else name)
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


def test_every_answer_is_where_the_map_says() -> None:
    answers = re.findall(r"^\|[^|]+\| (?:`(\w+)` in )?`([\w/.]+)` \|$", MAP, re.MULTILINE)
    assert len(answers) == MAP.count("\n| ") - 1, "each row below the header names one file"
    for name, path in answers:
        source = (ROOT / path).read_text()
        definition = rf"^ *(async def|def|class) {name}\b|^{name}(:| =)"
        assert not name or re.search(definition, source, re.MULTILINE), f"{path} has no {name}"
