"""Gets builds of systems from Debian, conda-forge and PyPI. They stay in the cache; nothing is installed."""

import fcntl
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.support.debian import NoPackages, Release, cache


@dataclass(frozen=True)
class Build:
    """One version of a system. Its Compose file finds it in the variable BUILD."""

    version: str
    source: str
    """conda-forge, PyPI, or a release of Debian."""
    packages: tuple[str, ...]
    """The first is the system itself."""
    files: tuple[str, ...] = ()
    """Patterns for the files that are put into one folder. Without any, all files stay in their places."""
    setting: str = ""
    """NAME=VALUE for the Compose file, which turns on a fix or a wrong configuration."""

    def __str__(self) -> str:
        return f"{self.version} {self.setting}".strip()

    def variables(self) -> dict[str, str]:
        """Return the variables for its Compose file. Raises NoPackages."""
        variables = {"BUILD": str(self.folder())}
        if self.setting:
            name, value = self.setting.split("=")
            variables[name] = value
        return variables

    def folder(self) -> Path:
        """Return the folder of the build, and download it first if necessary. Raises NoPackages."""
        folder = cache() / "builds" / f"{self.packages[0]}-{self.version}"
        if not (folder / "ready").exists():
            folder.parent.mkdir(parents=True, exist_ok=True)
            with Path(f"{folder}.lock").open("w") as lock:  # tests run side by side
                fcntl.flock(lock, fcntl.LOCK_EX)
                if not (folder / "ready").exists():
                    self._download(folder)
        return folder

    def _download(self, folder: Path) -> None:
        print(f"downloading {self.packages[0]} {self.version} from {self.source}", file=sys.stderr)
        shutil.rmtree(folder, ignore_errors=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
            root = Path(scratch, "root") if self.files else folder
            self._unpack(root, Path(scratch))
            folder.mkdir(exist_ok=True)
            for pattern in self.files:
                if not (found := list(root.glob(pattern))):
                    raise NoPackages(f"{self.packages[0]} {self.version} has no file {pattern}")
                for path in (*found, *self._libraries_of(found, root)):
                    Path(shutil.copy(path, folder)).chmod(0o755)
        (folder / "ready").touch()

    def _libraries_of(self, programs: list[Path], root: Path) -> list[str]:
        """Return the libraries that conda-forge has brought along for these programs."""
        if self.source != "conda-forge":
            return []
        listed = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
        return re.findall(rf"=> ({re.escape(str(root))}\S+)", listed)

    def _unpack(self, root: Path, scratch: Path) -> None:
        name = self.packages[0]
        if self.source == "PyPI":
            wanted = f"{name}=={self.version}", *self.packages[1:]
            _run(sys.executable, "-m", "pip", "install", "--no-deps", "--target", root, *wanted)
        elif self.source == "conda-forge":
            channel = "--override-channels", "--channel", "conda-forge"
            _run("micromamba", "create", "--yes", "--prefix", root, *channel, f"{name}={self.version}")
        else:
            Release(scratch, self.source).apt.run("apt-get", "download", *self.packages, folder=scratch)
            if not any(scratch.glob(f"{name}_*{self.version}*.deb")):
                raise NoPackages(f"Debian {self.source} has another version of {name} than {self.version}")
            for package in scratch.glob("*.deb"):
                _run("dpkg-deb", "--extract", package, root)


def _run(program: str, *arguments: str | Path) -> None:
    if shutil.which(program) is None:
        raise NoPackages(f"the command {program} is missing: install it")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, check=False)
    if done.returncode:
        raise NoPackages(f"{Path(program).name} has failed: {done.stderr[-500:]}")
