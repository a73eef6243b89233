"""Runs Shoal on a copy of a project, and keeps its output."""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import msgspec

from tests.support.addresses import free_port
from tests.tools.yardstick.score import Tried, trigger_failure
from tests.tools.yardstick.table import Project

HERE = Path(__file__).parent


def folders(project: Project) -> tuple[Path, ...]:
    """Return the folders that make up a project when they are copied over each other."""
    return HERE / "common", HERE / "projects" / project.name


@dataclass(frozen=True)
class Run:
    """One variant of a project. Its output goes to files in ``kept`` that begin with its name."""

    name: str
    project: Project
    variant: str
    kept: Path
    one_copy: bool = False

    def __str__(self) -> str:
        return f"{self.name}.{self.variant}"

    def file(self, suffix: str) -> Path:
        return self.kept / f"{self}.{suffix}"

    def try_project(self) -> Tried:
        """Run the whole `shoal try`."""
        copies = ("--copies", "1") if self.one_copy else ()
        code = self._shoal("try", "--json", *copies, "--", sys.executable, "smoke.py", self.project.tests)
        try:
            return msgspec.json.decode(self.file("json").read_bytes(), type=Tried)
        except msgspec.DecodeError as error:
            return Tried(
                (), f"Shoal exited with {code}, and gave no result ({error}): see {self.file('log')}"
            )

    def play(self, trigger: str) -> str:
        """Play a trigger, and return "passed", "failed" or why it has shown nothing."""
        code = self._shoal("play", trigger, "--json", "--allow-local")
        if code == 3:
            return (
                f"undecided ({'; '.join(msgspec.json.decode(self.file('json').read_bytes())['undecided'])})"
            )
        if code not in (0, 1) or not (output := self.file("json").read_bytes()):
            return f"exit code {code}"
        return "passed" if code == 0 else trigger_failure(msgspec.json.decode(output)["steps"])

    def _shoal(self, *arguments: str) -> int:
        with (
            tempfile.TemporaryDirectory(prefix="yardstick-") as scratch,
            self.file("json").open("w") as output,
            self.file("log").open("w") as log,
        ):
            Path(scratch).chmod(0o755)
            copy = Path(scratch, self.project.name)
            for part in folders(self.project):
                shutil.copytree(part, copy, dirs_exist_ok=True)
            variables = self.project.variables(self.variant)
            variables["PORT"] = str(free_port("127.0.0.1", socket.SOCK_STREAM))
            (copy / ".env").write_text("".join(f"{name}='{value}'\n" for name, value in variables.items()))
            command = [sys.executable, "-m", "shoal", *arguments]
            done = subprocess.run(
                command, cwd=copy, env=_environment() | variables, stdout=output, stderr=log
            )
            if self.file("project").exists():
                shutil.rmtree(self.file("project"))
            shutil.copytree(copy, self.file("project"))
        return done.returncode


def _environment() -> dict[str, str]:
    """Return the environment, with a PYTHONPATH that also holds in another folder."""
    paths = [os.path.abspath(path) for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(paths), "SHOAL_NODE_INTERNET": "false"}
