"""The pages for contributors cover all code, tests and tools, and CI names only tests that exist."""

import re
from pathlib import Path

import pytest

from tests.checks.markdown import text_at

ROOT = Path(__file__).parents[2]
CODE_COLUMN, TESTS_COLUMN = 0, 1


def patterns_in(column: int) -> list[str]:
    """Return the paths and glob patterns in a column of the table of long suites."""
    rows = re.findall(r"^\|(.*)\|$", text_at(ROOT, "docs/contributing/tests.md#long-suites"), re.MULTILINE)
    cells = " ".join(row.split("|")[column] for row in rows)
    return " ".join(re.findall(r"`(.*?)`", cells)).split()


@pytest.mark.parametrize("column", [CODE_COLUMN, TESTS_COLUMN])
def test_the_paths_of_the_long_suites_exist(column: int) -> None:
    assert [pattern for pattern in patterns_in(column) if not any(ROOT.glob(pattern))] == []


@pytest.mark.parametrize(
    ("column", "files"), [(CODE_COLUMN, "shoal/*/__init__.py"), (TESTS_COLUMN, "tests/**/test_*.py")]
)
def test_each_package_and_each_test_has_a_long_suite(column: int, files: str) -> None:
    listed = {path.resolve() for pattern in patterns_in(column) for path in ROOT.glob(pattern)}
    found = [file.resolve() for file in ROOT.glob(files)]
    assert [file for file in found if listed.isdisjoint([file, *file.parents])] == []


def test_each_tool_is_listed_with_its_readme() -> None:
    tools = ROOT / "tests/tools"
    names = [f"{main.parent.name}/README.md" for main in tools.glob("*/__main__.py")]
    names += [file.name for file in tools.glob("[a-z]*.py")]
    index = (tools / "README.md").read_text()
    assert [name for name in names if name not in index or not (tools / name).exists()] == []


def test_the_real_runs_of_ci_exist() -> None:
    named = re.findall(r"(tests/\S+\.py)::(\w+)", (ROOT / ".ci/run").read_text())
    assert named
    assert [name for file, name in named if f"def {name}(" not in (ROOT / file).read_text()] == []
