"""Gives a test the terminal of an ordinary user, with a cluster of one host, also if root runs the test."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.deletion import delete_cluster_directory
from shoal.system.machine.cache import cache_folder
from tests.node.images.terminal import Terminal
from tests.support.session import NEEDS_ROOT, need_command
from tests.tools.machines import NOBODY

UID, GID = 4321, 4322


@contextlib.contextmanager
def ordinary_user(*, has_subordinate_ids: bool, uid: int = UID) -> Iterator[Terminal]:
    """Yield her terminal. Root makes up a user with ``uid``, who exists only in a mount namespace."""
    for command, package in {"crun": "crun", "busybox": "busybox-static", "newuidmap": "uidmap"}.items():
        need_command(command, package)
    top = Path(tempfile.mkdtemp(prefix="shoal-"))
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(delete_cluster_directory, top)
        if os.geteuid() == 0:
            terminal = _made_up_user(top, uid, has_subordinate_ids=has_subordinate_ids)
        elif uid != UID:
            pytest.skip(f"this test makes up a user: {NEEDS_ROOT}")
        else:
            alone = () if has_subordinate_ids else cleanup.enter_context(_user_without_account())
            terminal = Terminal(top / "work", alone)
        terminal("shoal up -d --hosts 1 --no-broker")
        try:
            yield terminal
            assert "node.bug" not in terminal("cat home/default/node-1/node.log")
        finally:
            terminal("shoal down --all")


@contextlib.contextmanager
def _user_without_account() -> Iterator[tuple[str, ...]]:
    """Yield the prefix of her commands. They share a user namespace, so `shoal down` finds all processes."""
    holding = ["unshare", f"--map-user={NOBODY}", f"--map-group={NOBODY}", "sh", "-c", "echo; exec cat"]
    with subprocess.Popen(holding, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout is not None
        assert holder.stdout.readline(), "unshare has failed"
        yield "nsenter", f"--target={holder.pid}", "--user", "--preserve-credentials"


def _made_up_user(top: Path, uid: int, *, has_subordinate_ids: bool) -> Terminal:
    become = f"setpriv --reuid {uid} --regid {GID} --clear-groups"
    # Through env, because setpriv still has root's capabilities when it looks for its program.
    if subprocess.run([*become.split(), "env", sys.executable, "-c", "import shoal"], cwd="/").returncode:
        pytest.skip(f"only root can use {sys.executable}: move the checkout and its Python out of /root")
    ids = "tester:700000:65536\n" if has_subordinate_ids else ""
    files = {"passwd": f"root:x:0:0::/:\ntester:x:{uid}:{GID}::{top}:\n", "subuid": ids, "subgid": ids}
    for name, text in files.items():
        (top / name).write_text(text)
    if (programs := cache_folder() / "programs").exists():
        shutil.copytree(programs, top / "shoal/programs", symlinks=True)
    mounts = "".join(f"mount --bind {top}/{name} /etc/{name}; " for name in files)
    inside = ["unshare", "--mount", "sh", "-ec", f'{mounts}exec {become} "$@"', "sh"]
    terminal = Terminal(top / "work", inside, HOME=str(top), XDG_CACHE_HOME=str(top))
    subprocess.run(["chown", "-hR", f"{uid}:{GID}", top], check=True)
    return terminal
