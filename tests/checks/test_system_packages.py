"""`make demo` and `make test` help with missing system packages. Shoal, pytest and apt are mocks."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from requirements.system import BARE, NEEDED_FOR, command_for
from shoal.system.advice.packages import PROGRAMS, LinuxDistribution, install_command
from tests.support import readme
from tests.support.sources import ROOT
from tests.support.waiting import TIMEOUT_S

INSTALL_PAGE = ROOT / "docs/reference/install.md"
DEBIAN_12 = LinuxDistribution("debian", "bookworm")
COMMAND = "sudo apt update && sudo apt install crun docker.io"
QUESTION = "Run this command now? [y/N]"
ENDING = f"""\
Left out, because system packages are missing:
  without crun: real programs in containers
  without docker: all that uses the docker command
To get them:

  {COMMAND}
"""
PYTHON = f"""#!{sys.executable}
import os, platform, runpy, sys
if "pytest" in sys.argv:
    os.execv(".venv/bin/shoal", ["shoal"])
os.geteuid = lambda: 1000
platform.freedesktop_os_release = lambda: dict(ID=os.environ["DISTRIBUTION"], VERSION_CODENAME="bookworm")
del sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
"""
both_targets = pytest.mark.parametrize("target", ["demo", "test"])


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text if text.startswith("#!") else f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A checkout with the only programs of its machine in bin/ and sbin/. It lacks crun and docker."""
    write_program(tmp_path / "requirements/setup.sh", "")
    for name in ("Makefile", "requirements/system.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    write_program(tmp_path / ".venv/bin/python", PYTHON)
    write_program(tmp_path / ".venv/bin/shoal", "echo the work")
    write_program(tmp_path / "bin/sudo", 'echo "as root: $*"; cp sbin/nft bin/crun; cp sbin/nft bin/docker')
    for package in NEEDED_FOR.keys() - {"crun", "docker-cli"}:
        write_program(tmp_path / "sbin" / PROGRAMS.get(package, package), "")
    for name in ("make", "sh", "cp"):
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    return tmp_path


def make(checkout: Path, target: str, typed: str, distribution: str = "debian") -> tuple[int, str]:
    """Run make in a terminal, and return its exit code and the screen. Without ``typed``, it has no input."""
    ours, theirs = os.openpty()
    try:
        os.write(ours, typed.encode())
        done = subprocess.run(
            ["make", *target.split()],
            cwd=checkout,
            env={"PATH": str(checkout / "bin"), "DISTRIBUTION": distribution},
            stdin=theirs if typed else subprocess.DEVNULL,
            stdout=theirs,
            stderr=theirs,
            timeout=TIMEOUT_S,
        )
        os.write(theirs, b"\0")
        screen = b""
        while not screen.endswith(b"\0"):
            screen += os.read(ours, 4096)
    finally:
        os.close(ours)
        os.close(theirs)
    return done.returncode, screen[:-1].decode().replace("\r", "")


@both_targets
@pytest.mark.parametrize("typed", ["n\n", "\n", "\x04", ""], ids=["no", "Enter", "Ctrl-D", "no terminal"])
def test_without_consent_it_goes_on_and_says_what_was_left_out(checkout: Path, target: str, typed: str):
    code, screen = make(checkout, target, typed)
    before, _, after = screen.rpartition("the work\n")
    assert code == 0
    assert before.count(COMMAND) == 1
    assert (QUESTION in before) == bool(typed)
    assert "as root" not in screen
    assert after.strip() == ENDING.strip()


@both_targets
def test_with_consent_it_installs_first_and_never_asks_again(checkout: Path, target: str):
    code, screen = make(checkout, target, "y\n")
    assert code == 0
    assert "as root: apt update\nas root: apt install crun docker.io\nthe work\n" in screen
    assert "Left out" not in screen
    assert set(make(checkout, target, "")[1].splitlines()) == {"the work"}


def test_it_goes_on_after_a_failed_installation(checkout: Path):
    write_program(checkout / "bin/sudo", "exit 100")
    code, screen = make(checkout, "demo", "y\n")
    assert code == 0
    assert "The command has failed with exit code 100." in screen
    assert ENDING in screen.partition("the work")[2]


@both_targets
def test_a_failure_stays_a_failure(checkout: Path, target: str):
    write_program(checkout / ".venv/bin/shoal", "exit 1")
    code, screen = make(checkout, target, "")
    assert code != 0
    assert ENDING in screen


@pytest.mark.parametrize(
    ("first", "second", "passes"),
    [(0, 0, True), (0, 5, True), (5, 0, True), (5, 5, False), (1, 0, False), (1, 5, False), (0, 1, False)],
)
def test_one_phase_may_be_empty_and_none_may_fail(checkout: Path, first, second, passes):
    phases = f"echo a phase; [ -e begun ] && exit {second}; : >begun; exit {first}"
    write_program(checkout / ".venv/bin/shoal", phases)
    code, screen = make(checkout, "test-all ONLY=tests/node", "")
    assert (code == 0, screen.count("a phase")) == (passes, 2)


def test_an_unknown_distribution_gets_a_hint_and_no_question(checkout: Path):
    code, screen = make(checkout, "demo", "y\n", distribution="gentoo")
    assert code == 0
    assert "install crun, docker with your distribution's package manager" in screen
    assert QUESTION not in screen


@pytest.mark.parametrize(
    ("user", "system", "command"),
    [
        (0, DEBIAN_12, "apt update && apt install uidmap"),
        (0, LinuxDistribution("fedora"), "dnf install shadow-utils"),
        (1000, DEBIAN_12, "su - -c 'apt update && apt install uidmap'"),
    ],
)
def test_the_command_does_without_sudo(user: int, system: LinuxDistribution, command: str, monkeypatch):
    monkeypatch.setenv("PATH", "/nowhere")
    monkeypatch.setattr(os, "geteuid", lambda: user)
    assert command_for(["uidmap"], system) == command


@pytest.mark.parametrize(
    ("page", "system"),
    [(readme.README, DEBIAN_12), (INSTALL_PAGE, DEBIAN_12), (INSTALL_PAGE, LinuxDistribution("fedora"))],
)
def test_the_pages_name_the_same_packages(page: Path, system: LinuxDistribution):
    _, manager, _, *packages = install_command(*BARE, *NEEDED_FOR, system=system).split()
    assert readme.packages(page, manager) == packages
