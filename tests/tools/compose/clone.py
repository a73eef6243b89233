"""Copies the work tree as Git checks it out on Windows: symbolic links become text files."""

import os
import subprocess
from pathlib import Path

from tests.tools.compose.images import ROOT
from tests.tools.differential.hosts import Host

WINDOWS = ("-c", "core.symlinks=false", "-c", "core.autocrlf=true")


def beside(host: Host) -> Path:
    """Make the copy at a path that is the same for this process and for the engine, which mounts from it."""
    shared = host.socket.parent
    inside = Path(f"/proc/{host.pid}/root{shared}")
    inside.parent.mkdir(parents=True, exist_ok=True)
    inside.symlink_to("/shared")  # see real-host.sh
    clone = shared / "clone"
    # A repository of its own takes uncommitted changes along, and leaves the real one alone.
    environment = {"PATH": os.environ["PATH"], "GIT_DIR": str(shared / "git"), "GIT_WORK_TREE": str(ROOT)}
    for arguments in (
        ("init", "--quiet"),
        ("add", "--all"),
        (*WINDOWS, "checkout-index", "--all", f"--prefix={clone}/"),
    ):
        subprocess.run(["git", *arguments], cwd=ROOT, env=environment, check=True, umask=0o022)
    return clone
