"""A user's scripts and tests in the clone, which is the working directory of the console."""

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from tests.support.choice import one_in
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[4]
SCRIPT = "import neighbour, shoal.node; print(shoal.ORIGIN)"
TEST = """
import sys, warnings, neighbour, pytest, shoal.node

class TestMine:
    @pytest.mark.mine
    def test(self):
        warnings.warn("this is no error")
        assert shoal.ORIGIN == "installed" and "tests.support.session" not in sys.modules
"""


@pytest.fixture(params=["Windows", "Linux"])
def clone(request, tmp_path, monkeypatch) -> Path:
    """The files of a clone that Python and pytest find by themselves, with an installed package behind."""
    clone, installed = tmp_path / "files", tmp_path / "installed"
    found_by_pytest = (
        "pyproject.toml",
        "*.ini",
        "*.py",
        "tests/*.*",
        "tests/shoal/*.py",
        "examples/shop/*.py",
    )
    for pattern in (*found_by_pytest, "shoal/__init__.py", "node/__init__.py"):
        for source in filter(Path.is_file, ROOT.glob(pattern)):
            (copy := clone / source.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, copy)
    if request.param == "Windows":
        (clone / "shoal/node").write_text("../node")
    else:
        (clone / "shoal/node").symlink_to("../node")
        monkeypatch.setenv("SHOAL_IN_IMAGE", "1")
    (installed / "shoal/node").mkdir(parents=True)
    (installed / "shoal/__init__.py").write_text("ORIGIN = 'installed'")
    monkeypatch.setenv("PYTHONPATH", f"{installed}{os.pathsep}{sysconfig.get_path('purelib')}")
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return clone


def python(folder: Path, *arguments: str) -> str:
    command = [sys.executable, "-S", *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=TIMEOUT_S)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_script_imports_the_installed_shoal_and_its_own_neighbour(clone):
    (clone / "neighbour.py").touch()
    (clone / "mine.py").write_text(SCRIPT)
    assert python(clone, "mine.py") == python(clone, "-c", SCRIPT) == "installed\n"


@pytest.mark.long
@pytest.mark.parametrize(
    ("folder", "typed_in"), one_in(3, [(".", "."), ("mine/tests", "."), ("examples/a", "examples/a")])
)
def test_pytest_runs_only_the_users_test_with_its_usual_settings(clone, folder, typed_in):
    (clone / folder).mkdir(parents=True, exist_ok=True)
    (clone / folder / "neighbour.py").touch()
    (clone / folder / "test_mine.py").write_text(TEST)
    assert "= 1 passed, 2 warnings" in python(clone / typed_in, "-m", "pytest")


def test_our_own_tests_do_not_become_modules_of_the_package_shoal():
    assert __name__.startswith("tests.")
