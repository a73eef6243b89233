"""Installs a minimal Debian with debootstrap, and caches it, for `make fresh` and tests/tools/stock."""

import contextlib
import fcntl
import hashlib
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from shoal.system.advice.packages import install_command
from tests.support import debian

FUNCTIONS = Path(__file__).with_suffix(".sh")
CHECKOUT = Path(__file__).resolve().parents[2]


class NoMachine(Exception):
    """The machine cannot be built or does not answer; the message says why."""


def require(commands: Mapping[str, str]) -> None:
    """Raise NoMachine if debootstrap, git or one of these commands is missing. The values are packages."""
    needed = {"debootstrap": "debootstrap", "git": "git", **commands}
    if missing := [package for command, package in needed.items() if not shutil.which(command)]:
        raise NoMachine(f"packages are missing: {install_command(*missing)}")


@dataclass(frozen=True, slots=True)
class Installation:
    """A folder with a Debian in root/, and the script that works on it: `sh SCRIPT FOLDER STEP ...`."""

    folder: Path
    script: Path

    @contextlib.contextmanager
    def reserved(self, suite: str, packages: Sequence[str], say: debian.Say) -> Iterator[None]:
        """Lock the folder, and run the step `system` unless its result is cached. Raises NoMachine."""
        self.folder.parent.mkdir(parents=True, exist_ok=True)
        with self.folder.with_suffix(".lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise NoMachine(f"another run uses {self.folder}: wait until it ends") from None
            scripts = (*sorted(self.script.parent.glob("*.sh")), FUNCTIONS)
            recipe = " ".join((*(script.read_text() for script in scripts), suite, *packages))
            ready = self.folder / f"ready-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
            if not ready.exists():
                say(f"installing Debian into {self.folder}, this once")
                if self.folder.exists():
                    shutil.rmtree(self.folder)
                self.folder.mkdir(mode=0o700)  # it has setuid programs that get no updates
                self.build("system", suite, debian.mirror()[0], *packages)
                ready.touch()
            yield

    def command(self, step: str, *arguments: str) -> list[str]:
        """Return the command that runs a step in namespaces, so that no mount or process outlives it."""
        unshare = ["unshare", "--mount", "--pid", "--kill-child"]
        return [*unshare, "sh", str(self.script), str(self.folder), step, *arguments]

    def build(self, step: str, *arguments: str) -> None:
        """Run a step with its output in a log. Raises NoMachine."""
        log, command = self.folder / f"{step}.log", self.command(step, *arguments)
        with log.open("w") as file:
            done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, umask=0o022)
        if done.returncode != 0:
            end = "\n".join(log.read_text(errors="replace").splitlines()[-5:])
            raise NoMachine(f"building it has failed: see {log}, which ends with\n{end}")
