"""Gets the versions of Python and Node.js that Debian lacks from conda-forge, with micromamba."""

import fcntl
import shutil
import subprocess
from pathlib import Path

from tests.support import debian
from tests.support.debian import NoPackages
from tests.support.sources import ROOT

PYTHON = f"python={(ROOT / '.python-version').read_text().strip()}"
NODE_JS = "nodejs=26"
OWN_PROGRAMS = ("python", "pip", "node", "npm", "npx")


def environment(package: str, *options: str) -> Path:
    """Return a folder in the cache with a package, such as "python=3.9". Raises NoPackages.

    ``options`` are those of `micromamba create`.
    """
    name = "".join((package, *options)).replace("=", "-").replace("/", "-")
    folder = debian.cache() / "conda" / name
    folder.parent.mkdir(parents=True, exist_ok=True)
    with (folder.parent / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if (folder / "conda-meta/ready").exists():
            return folder
        if not shutil.which("micromamba"):
            raise NoPackages(f"the command micromamba is missing, which installs {package}")
        shutil.rmtree(folder, ignore_errors=True)
        command = ["micromamba", "create", "--quiet", "--yes", "--prefix", folder, *options]
        command += ["--override-channels", "--channel", "conda-forge", package]
        done = subprocess.run(command, capture_output=True, text=True, umask=0o022)
        if done.returncode != 0:
            raise NoPackages(f"micromamba cannot install {package}: {done.stderr.strip()}")
        (folder / "conda-meta/ready").touch()
    return folder


def install(package: str, root: Path, *options: str) -> None:
    """Put a package into /usr/local of a root folder, as Docker's images have it. Raises NoPackages.

    The programs, headers and libraries that come along with it must not replace Debian's for others.
    """
    source = environment(package, "--relocate-prefix=/usr/local", *options)
    target = root / "usr/local"
    (target / "bin").mkdir(parents=True, exist_ok=True)
    programs = [path for path in (source / "bin").iterdir() if path.name.startswith(OWN_PROGRAMS)]
    copy = ["cp", "--archive", "--remove-destination", "--update"]
    subprocess.run([*copy, *programs, target / "bin"], check=True)
    subprocess.run([*copy, source / "lib", source / "share", source / "ssl", target], check=True)
    search_path = root / "etc/ld.so.conf.d/libc.conf"  # it names /usr/local/lib
    if search_path.exists():
        search_path.write_text("")
