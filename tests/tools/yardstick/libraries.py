"""Installs the libraries of the projects into the cache, as builds."""

import hashlib
import subprocess
import sys
from pathlib import Path

from tests.tools.real_bugs.builds import Build

CONSTRAINTS = Path(__file__).with_name("constraints.txt")
HOST_PYTHON = "/usr/bin/python3"
"""The interpreter of the image `host`."""


class Libraries(Build):
    """Packages from PyPI or npm, each with its version, in one folder."""

    def _unpack(self, root: Path, scratch: Path) -> None:
        if self.source == "npm":
            command = ["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", str(root)]
        else:
            command = [sys.executable, "-m", "pip", "--python", HOST_PYTHON, "install", "--quiet"]
            command += ["--constraint", str(CONSTRAINTS), "--target", str(root)]
        subprocess.run([*command, *self.packages], stdout=sys.stderr, check=True)


def pypi(*packages: str) -> Libraries:
    """Return Python libraries, given as NAME==VERSION."""
    return Libraries(_digest(packages), "PyPI", packages)


def npm(*packages: str) -> Libraries:
    """Return libraries for Node.js, given as NAME@VERSION."""
    return Libraries(_digest(packages), "npm", packages)


def _digest(packages: tuple[str, ...]) -> str:
    return hashlib.sha256(" ".join(packages).encode()).hexdigest()[:8]
