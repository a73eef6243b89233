"""The parts of `make explore PROJECTS=...` that need no packages."""

import re
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from tests.tools import projects
from tests.tools.projects.__main__ import main
from tests.tools.projects.checkout import Checkout
from tests.tools.projects.packages import NotPrepared
from tests.tools.projects.score import Found, Tried, finding_of
from tests.tools.projects.table import Bug, read_table

BUG = Bug(file="app.py", old="save()", new="save_twice()", kinds=("unsafe-retry",), callee="db")
RETRY = Found("unsafe-retry:web:db:INSERT", "unsafe-retry", "error", "db")


@pytest.fixture
def table(tmp_path: Path) -> Path:
    """The example of the README."""
    readme = Path(projects.__file__).with_name("README.md").read_text()
    file = tmp_path / "projects.toml"
    file.write_text(re.findall(r"```toml\n(.*?)```", readme, re.DOTALL)[0])
    return file


def test_the_example_is_a_table(table: Path) -> None:
    assert read_table(table)["shop"].command == ("make", "test")


def test_an_unknown_project_is_refused(table: Path) -> None:
    result = CliRunner().invoke(main, ["blog", "--table", str(table)])
    assert result.exit_code == 2
    assert 'there is no project "blog"' in result.output


def test_a_bug_replaces_its_text(tmp_path: Path) -> None:
    (tmp_path / "app.py").write_text("load()\nsave()\n")
    BUG.plant(tmp_path)
    assert (tmp_path / "app.py").read_text() == "load()\nsave_twice()\n"


@pytest.mark.parametrize("count", [0, 2])
def test_a_bug_needs_exactly_one_place(tmp_path: Path, count: int) -> None:
    (tmp_path / "app.py").write_text("save()\n" * count)
    with pytest.raises(NotPrepared, match=f"has it {count} times"):
        BUG.plant(tmp_path)


def test_a_finding_counts_only_if_the_unchanged_project_lacks_it() -> None:
    planted = Tried(findings=(RETRY,))
    assert finding_of(BUG, planted, Tried()) == RETRY
    assert finding_of(BUG, planted, planted) is None


@pytest.mark.parametrize("other", [{"kind": "crash"}, {"callee": "cache"}])
def test_a_finding_must_fit_the_bug(other: dict[str, str]) -> None:
    assert finding_of(BUG, Tried(findings=(msgspec.structs.replace(RETRY, **other),)), Tried()) is None


def test_two_runs_do_not_share_a_copy(table: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(table.parent))
    checkout = Checkout("shop", read_table(table)["shop"])
    with checkout.reserved(), pytest.raises(NotPrepared, match="another run"), checkout.reserved():
        pass
