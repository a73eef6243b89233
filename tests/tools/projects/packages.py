"""Installs packages of conda-forge into the cache, and runs scripts with them."""

import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from shoal.machine import xdg


class NotPrepared(Exception):
    """A project or an image cannot be prepared. The message says why."""


def cache() -> Path:
    """Return the folder of checkouts, tools and images. No container may mount Shoal's own cache."""
    return xdg.cache_home() / "shoal-projects"


def digest(*parts: object) -> str:
    """Return a short name for what is made from these parts."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:12]


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def run(*command: str | Path, folder: Path | None = None, variables: Mapping[str, str] | None = None) -> None:
    """Run a command, and show the end of its output only if it fails. Raises NotPrepared."""
    try:
        done = subprocess.run(
            command,
            cwd=folder,
            env={**os.environ, **(variables or {})},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            umask=0o022,
        )
    except FileNotFoundError:
        raise NotPrepared(f"the command {command[0]} is missing: install it") from None
    if done.returncode:
        raise NotPrepared(f"{command[0]} has failed:\n{done.stdout[-3000:].decode(errors='replace')}")


def install(packages: Sequence[str], folder: Path, *options: str) -> None:
    """Install packages into a new folder. Raises NotPrepared."""
    say(f"installing {', '.join(packages)} from conda-forge")
    channel = "--override-channels", "--channel", "conda-forge"
    run("micromamba", "create", "--yes", "--prefix", folder, *channel, *options, *packages)


def path_with(packages: Sequence[str]) -> str:
    """Return a PATH that begins with the programs of these packages. Raises NotPrepared."""
    if not packages:
        return os.environ["PATH"]
    folder = cache() / "tools" / digest(*packages)
    if not (folder / "ready").exists():
        shutil.rmtree(folder, ignore_errors=True)
        install(packages, folder)
        (folder / "ready").touch()
    return os.pathsep.join((str(folder / "bin"), os.environ["PATH"]))
