"""requirements/setup.sh says how far it is, and knows when .venv is stale. Python and pip are mocks."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

SETUP = Path(__file__).resolve().parents[2] / "requirements" / "setup.sh"
PLAYED = """#!/bin/sh
case "$*" in
*"-m venv "*)
    mkdir -p .venv/bin .venv/lib
    cp "$0" .venv/bin/python
    echo "command = python -m venv $PWD/.venv" >.venv/pyvenv.cfg ;;
*"pip install"*"runtime.lock") {install} ;;
*"-m pip"* | *.prefetch) ;;
*_base_executable*) echo {name} ;;
*) exec {python} "$@" ;;
esac
"""
ONE_OF_TWO = (
    "echo Collecting one; sleep 0.1; mkdir .venv/lib/one.dist-info; until [ -e seen ]; do sleep 0.05; done"
)
NO_NETWORK = "echo 'NewConnectionError: no route'; exit 1"


def project(directory: Path) -> None:
    """The files that the script reads."""
    for name in ("requirements", "shoal"):
        (directory / name).mkdir()
    shutil.copy(SETUP, directory / "requirements")
    shutil.copy(SETUP.parents[1] / ".python-version", directory)
    for name in ("pyproject.toml", "setup.py"):
        (directory / name).touch()
    (directory / "requirements" / "runtime.lock").write_text(
        "one==1 \\\n    --hash=x\ntwo==2 \\\n    --hash=y\n"
    )


def mock_python(path: Path, install: str = "true") -> Path:
    path.write_text(PLAYED.format(install=install, python=sys.executable, name=path.name))
    path.chmod(0o700)
    return path


def run_script(directory: Path, target: str = "runtime", **variables: str) -> tuple[int, str]:
    """Exit code and output, without a terminal."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHON"}
    done = subprocess.run(
        ["sh", "requirements/setup.sh", target],
        cwd=directory,
        env=environment | variables,
        capture_output=True,
        text=True,
    )
    return done.returncode, done.stdout + done.stderr


def set_up(directory: Path, install: str, until: str) -> tuple[int, str]:
    """Exit code, and what a terminal shows; the file `seen` is made when it has shown this."""
    project(directory)
    python = mock_python(directory / "python", install)
    ours, theirs = os.openpty()
    with subprocess.Popen(
        ["sh", "requirements/setup.sh", "runtime"],
        cwd=directory,
        env={**os.environ, "PYTHON": str(python)},
        stdout=theirs,
        stderr=theirs,
    ) as running:
        os.close(theirs)
        said = ""
        while not re.search(until, said):
            said += os.read(ours, 65_536).decode()
        (directory / "seen").touch()
    os.close(ours)
    return running.returncode, said


def test_it_counts_packages_and_reckons_the_rest(tmp_path: Path) -> None:
    code, said = set_up(tmp_path, ONE_OF_TWO, r"1 of 2 packages fetched, 1 installed, about \d+ s left")
    assert code == 0
    assert "Setting up .venv, this once: 2 packages from PyPI ..." in said
    assert run_script(tmp_path) == (0, ""), "what is ready is left alone"


def test_without_a_network_it_says_so(tmp_path: Path) -> None:
    code, said = set_up(tmp_path, NO_NETWORK, "PyPI does not answer.*\n")
    assert code == 1, said


def test_another_python_gets_a_new_environment(tmp_path: Path) -> None:
    project(tmp_path)
    first, second = mock_python(tmp_path / "first"), mock_python(tmp_path / "second")
    assert run_script(tmp_path, PYTHON=str(first))[0] == 0
    assert run_script(tmp_path, PYTHON=str(first)) == (0, "")
    assert run_script(tmp_path, PYTHON=str(second)) == (0, f"Updating .venv for {second} ...\n")
    assert (tmp_path / ".venv/bin/python").read_text() == second.read_text()
    assert run_script(tmp_path) == (0, ""), "without PYTHON, the last choice stays"


def test_a_mistyped_python_leaves_the_environment_alone(tmp_path: Path) -> None:
    project(tmp_path)
    run_script(tmp_path, PYTHON=str(mock_python(tmp_path / "python")))
    code, said = run_script(tmp_path, PYTHON="pyhton")
    assert (code, "PYTHON names pyhton, which does not run" in said) == (1, True)
    assert run_script(tmp_path) == (0, "")


def test_a_link_that_became_a_text_file_is_noticed(tmp_path: Path) -> None:
    project(tmp_path)
    link = tmp_path / "shoal/node"
    link.symlink_to("../node")
    run_script(tmp_path, PYTHON=str(mock_python(tmp_path / "python")))
    link.unlink()
    link.write_text("../node")
    assert run_script(tmp_path) == (0, "Updating .venv ...\n")


OLD = """#!/bin/sh
case "$2" in *print*) echo 3.13 ;; *) exit 1 ;; esac
"""


@pytest.mark.parametrize("script", [OLD, "#!/bin/sh\nexit 127"], ids=["old", "none"])
def test_without_the_python_one_line_says_how_to_get_it(script: str, tmp_path: Path) -> None:
    project(tmp_path)
    for name in ("python3", "python3.15"):
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o700)
    code, said = run_script(tmp_path, "find-python", PATH=f"{tmp_path}:{os.environ['PATH']}")
    [line] = said.splitlines()
    assert (code, line.endswith(": uv python install 3.15")) == (1, True)


def test_the_environment_of_an_older_python_is_replaced(tmp_path: Path) -> None:
    project(tmp_path)
    python = mock_python(tmp_path / "python3.15")
    path = f"{tmp_path}:{os.environ['PATH']}"
    run_script(tmp_path, PATH=path)
    (tmp_path / ".venv/bin/python").write_text('#!/bin/sh\ntest "$1" = -m\n')  # only its pip works
    (tmp_path / "pyproject.toml").write_text("# as after git pull")
    assert run_script(tmp_path, PATH=path)[0] == 0
    assert (tmp_path / ".venv/bin/python").read_text() == python.read_text()


def test_the_newest_python_is_found(tmp_path: Path) -> None:
    project(tmp_path)
    python = tmp_path / "python3.15"
    python.write_text("#!/bin/sh\n")  # it passes every check
    python.chmod(0o700)
    assert run_script(tmp_path, "find-python", PATH=f"{tmp_path}:{os.environ['PATH']}") == (0, f"{python}\n")
