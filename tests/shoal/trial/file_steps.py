"""Generates what tests do to their folder. As a program, it is the test command of a user.

Each step depends on the seed, on the number of the run, and on what the folder holds.
"""

import hashlib
import os
import random
import shutil
import stat
import subprocess
import sys
import urllib.request
from pathlib import Path

STEPS = ("create", "create", "folder", "append", "rename", "replace", "link", "symlink", "chmod", "delete")


def run_steps(folder, seed, count=12):
    """Change a folder as its next run of the tests does."""
    counter = folder / "runs"
    number = int(counter.read_text()) if counter.exists() else 0
    counter.write_text(str(number + 1))
    (top := folder / "files").mkdir(exist_ok=True)
    rng = random.Random(f"{seed} {number}")
    for step in range(count):
        _do_step(rng, top, f"{number}, {step}")


def _do_step(rng, top, name):
    paths = _paths_in(top)
    folders = [path for path in paths if stat.S_ISDIR(path.lstat().st_mode)]
    files = [path for path in paths if stat.S_ISREG(path.lstat().st_mode)]
    step, new = rng.choice(STEPS) if files else "create", rng.choice([top, *folders]) / name
    old, file = rng.choice(paths or [None]), rng.choice(files or [None])
    match step:
        case "create":
            new.write_text(name)
        case "folder":
            new.mkdir()
        case "append":
            with file.open("a") as opened:
                opened.write(name)
        case "rename":
            old.rename(top / name if old in new.parents else new)
        case "replace":
            new.write_text(name)
            new.replace(file)
        case "link":
            new.hardlink_to(file)
        case "symlink":
            new.symlink_to(os.path.relpath(old, new.parent))
        case "chmod":
            file.chmod(rng.choice([0o600, 0o644, 0o755]))
        case "delete":
            shutil.rmtree(old) if old in folders else old.unlink()


def _paths_in(top):
    return sorted(Path(parent, name) for parent, folders, files in os.walk(top) for name in folders + files)


def describe(folder):
    """Return each path in a folder with its mode, its content, and the first name of the same file."""
    first_names, entries = {}, {}
    for path in _paths_in(folder):
        name, status = str(path.relative_to(folder)), path.lstat()
        content = os.readlink(path) if path.is_symlink() else path.is_file() and path.read_bytes()
        entries[name] = status.st_mode, content, first_names.setdefault(status.st_ino, name)
    return entries


def digest(folder):
    return hashlib.sha256(repr(describe(folder)).encode()).hexdigest()[:16]


def main(seed, port, witness, real_network):
    """Tell the FIFO ``witness`` where this run takes place and what it has found, then act as tests do."""
    is_real = os.readlink("/proc/self/ns/net") == real_network
    with open(witness, "w") as reports:
        print("real" if is_real else "view", Path("runs").read_text(), digest(Path()), file=reports)
        if not is_real:  # a daemon, which keeps the FIFO open for as long as it lives
            subprocess.Popen(["sleep", "600"], stdout=reports, stderr=reports, start_new_session=True)
    run_steps(Path(), seed)
    for elsewhere in (Path.home(), Path(os.environ["TMPDIR"])):
        with (elsewhere / "log").open("a") as log:
            log.write("real\n" if is_real else "view\n")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
        f"http://localhost:{port}", timeout=5
    ).read()


if __name__ == "__main__":
    main(*sys.argv[1:])
