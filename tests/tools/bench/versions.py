"""The two versions of Shoal that rows compare: this checkout, and an earlier release in a cache."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from shoal.system.machine.xdg import cache_home
from tests.tools.bench import cpu
from tests.tools.bench.figures import Figures, Ways

RELEASE_VERSION, RELEASE_COMMIT = "0.8.0", "2cfe2c9f4"
PACKAGES = "shoal", "node", "kvstore"
HERE = Path(__file__).resolve().parent
CACHE = cache_home() / "shoal-bench"


def run(*command: str | Path, **options: object) -> str:
    """Run a command that must succeed, and return its standard output."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, **options)
    said = (done.stdout + done.stderr)[-2000:]
    assert done.returncode == 0, f"{Path(command[0]).name} exits with {done.returncode}\n{command}\n{said}"
    return done.stdout


@dataclass(frozen=True)
class Version:
    """A tree of Shoal with its .venv."""

    root: Path

    @property
    def programs(self) -> Path:
        return self.root / ".venv/bin"

    def run(self, program: str, *words: str | Path) -> str:
        """Run a program of the .venv in an empty folder, where no other version can be imported."""
        environment = os.environ | {"PATH": f"{self.programs}:{os.environ['PATH']}"}
        with tempfile.TemporaryDirectory() as folder:
            return run(self.programs / program, *words, cwd=folder, env=environment)

    def cpu_s(self, *words: str | Path) -> float:
        """Return the CPU time of a `shoal` command, with all processes that it starts."""
        cpu.adopt_orphans()
        return cpu.spent_s(lambda: self.run("shoal", *words))

    def script(self, name: str, *words: str | Path) -> Figures:
        """Run a script of this folder, and return the figures that it prints."""
        return json.loads(self.run("python", HERE / name, *words))

    def run_code(self, code: str, *words: str | Path) -> None:
        """Run Python code that may import moved.py."""
        self.run("python", "-c", f"import sys; sys.path.append({str(HERE)!r})\n{code}", *words)

    def build_guest_kernel(self) -> None:
        """Build the guest kernel unless it is cached, so that no measurement pays for the build."""
        call = "build.find_or_build_kernel(build.Progress(), downloads=True)"
        self.run_code(f"from moved import build; {call}")

    def compile(self) -> None:
        """Cache the bytecode, so that no round pays for it."""
        self.run("python", "-m", "compileall", "-q", *(self.root / top for top in PACKAGES))
        self.run(
            "shoal", "sim", self.root / "examples/partition.yaml"
        )  # it imports the packages of the .venv


CHECKOUT, RELEASE = Version(HERE.parents[2]), Version(CACHE / RELEASE_COMMIT)


def last_source_commit() -> str:
    """Return the last commit that changed the checkout's source, with a mark if it has changed since."""
    commit = run("git", "log", "-1", "--format=%h", "--", *PACKAGES, cwd=CHECKOUT.root).strip()
    has_changed = run("git", "status", "--porcelain", "--", *PACKAGES, cwd=CHECKOUT.root)
    return f"{commit} (modified)" if has_changed else commit


def prepare(version: Version) -> None:
    """Take a version from git, and give it its own locked packages on the checkout's interpreter."""
    if not version.root.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as folder:
            run(
                "git",
                "archive",
                "--prefix=tree/",
                "-o",
                f"{folder}/tar",
                version.root.name,
                cwd=CHECKOUT.root,
            )
            run("tar", "-xf", "tar", cwd=folder)
            shutil.move(f"{folder}/tree", version.root)
    environment = os.environ | {"PYTHON": os.path.realpath(sys._base_executable)}
    run("sh", version.root / "requirements/setup.sh", "runtime", env=environment)
    version.compile()


def both(measure: Callable[[Version], Figures]) -> Ways:
    """Return the same measurement as the ways "checkout" and "release"."""
    return {"checkout": partial(measure, CHECKOUT), "release": partial(measure, RELEASE)}


def both_in_guest(script: str, *words: str | Path) -> Ways:
    """Build the guest kernels of both versions, and return the ways that run a script on them."""
    for version in CHECKOUT, RELEASE:
        version.build_guest_kernel()
    return both(lambda version: version.script(script, *words))
