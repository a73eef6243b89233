"""The tests of docs/reference/experiments/testing.md and of three examples fail and pass as their pages say.

A page names a file before each block of code. A block is the whole file, or a change of it.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/reference/experiments/testing.md").read_text()
FILE = re.compile(r"`(\w+\.py)`[^`]*?:\n\n```python\n(.*?)^```$", re.DOTALL | re.MULTILINE)
CHANGES = re.compile(r"`(\w+\.py)`[^`]*?:\n((?:\n```diff\n.*?^```\n)+)", re.DOTALL | re.MULTILINE)
CHANGE = re.compile(r"^```diff\n(.*?)^```$", re.DOTALL | re.MULTILINE)


def run(folder: Path, seeds: str) -> str:
    """What pytest prints in a folder; it stops at the first failure."""
    command = [sys.executable, "-m", "pytest", "-x", "-p", "no:cacheprovider", "--shoal-seeds", seeds]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False).stdout


def change(folder: Path, changes: tuple[str, str]) -> None:
    """Change a file as the page says."""
    name, blocks = changes
    text = (folder / name).read_text()
    for block in CHANGE.findall(blocks):
        lines = block.splitlines(keepends=True)
        old, new = ("".join(line[1:] for line in lines if line[0] in kinds) for kinds in (" -", " +"))
        assert text.count(old) == 1, f"{name} does not have this once:\n{old}"
        text = text.replace(old, new)
    (folder / name).write_text(text)


@pytest.mark.long
def test_the_first_test_fails_until_the_server_syncs(tmp_path: Path) -> None:
    tmp_path.chmod(0o755)  # programs are no root users
    for name, text in FILE.findall(PAGE):
        (tmp_path / name).write_text(text)
    assert re.search(r"AssertionError: assert .* == '2\\n'", run(tmp_path, "0-9"))

    (sync,) = CHANGES.findall(PAGE)
    change(tmp_path, sync)
    assert "10 passed" in run(tmp_path, "0-9")


@pytest.mark.parametrize(
    ("example", "found"),
    [
        pytest.param("election", 'printed too often: "leader of term ', marks=pytest.mark.release),
        ("shop", "Left contains one more item"),
        pytest.param("jobs", "Extra items in the right set", marks=pytest.mark.release),
    ],
)
@pytest.mark.long
def test_an_example_fails_until_it_is_changed(tmp_path: Path, example: str, found: str) -> None:
    folder = tmp_path / example
    shutil.copytree(ROOT / "examples" / example, folder)
    failure = run(folder, "0-99")
    assert found in failure
    seed = re.findall(r"--shoal-seeds (\d+-\d+)$", failure, re.MULTILINE)[0]

    for changes in CHANGES.findall((folder / "README.md").read_text()):
        change(folder, changes)
    assert "1 passed" in run(folder, seed)
