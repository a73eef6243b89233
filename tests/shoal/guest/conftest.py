"""What the tests of the guest kernel share: the kernel, compiled programs, and a terminal."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from shoal.guest.kernel.build import kernel
from shoal.guest.progress import Progress
from tests.node.images.terminal import Terminal
from tests.support.compilers import go_program
from tests.support.session import need_command

PROGRAMS = Path(__file__).with_name("programs")


@pytest.fixture(scope="session")
def compiled(tmp_path_factory):
    folder = tmp_path_factory.mktemp("compiled")
    go = {**os.environ, "CGO_ENABLED": "0", "GOTOOLCHAIN": "local"}
    for command in (
        [go_program(), "build", "-o", "store", PROGRAMS / "store.go"],
        [go_program(), "build", "-o", "in-go", PROGRAMS / "probe.go"],
        [need_command("gcc", "gcc"), "-static", "-pthread", "-o", "in-c", PROGRAMS / "probe.c"],
        ["gcc", "-static", "-o", "scatter", PROGRAMS / "scatter.c"],
        [need_command("rustc", "rustc"), "-Cstrip=symbols", "-o", "in-rust", PROGRAMS / "probe.rs"],
        [need_command("javac", "default-jdk-headless"), "-d", ".", PROGRAMS / "Probe.java"],
    ):
        subprocess.run(command, cwd=folder, env=go, check=True)
    shutil.copy(PROGRAMS / "probe.js", folder)
    return folder


class User(Terminal):
    def sim(self, arguments, code=0, before=""):
        """Return the JSON of a run that must have this exit code."""
        said = self(f"{before} shoal sim {arguments} --json 2>&1 >result.json || echo exit $?")
        text = (self.folder / "result.json").read_text()
        assert said.endswith(f"exit {code}") if code else "exit " not in said, said + text[:3000]
        return json.loads(text)


@pytest.fixture
def sh(compiled, crun):
    """A terminal in a folder that has the programs in app/."""
    kernel(Progress(), downloads=True)
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        shutil.copytree(compiled, Path(name, "app"))
        yield User(Path(name))
