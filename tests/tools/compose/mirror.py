"""What deploy/Dockerfile needs of Debian, without a registry: a base image, and a package mirror.

    essential packages --> a folder, configured by dpkg --> docker import: like debian:13-slim
    the packages that the Dockerfile installs --> a flat repository, which only containers reach

Both are kept in the cache.
"""

import hashlib
import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from tests.support import debian
from tests.support.debian import NoPackages, Release, Say

DOCKERFILE = Path(__file__).parents[3] / "deploy" / "Dockerfile"
SUITE = "trixie"
ESSENTIAL = ("?essential", "apt", "mawk", "passwd", "ca-certificates", "netbase", "tzdata")
"""The last three are those that the image python:3.15-slim adds to Debian's."""
OF_RELEASES = ("python3", "python3-venv", "nodejs")
"""What only the Dockerfiles of earlier releases install."""
LEFT_OUT = ("/usr/share/doc/*", "/usr/share/locale/*", "/usr/share/man/*")
FILES = {
    "etc/dpkg/dpkg.cfg.d/docker": "force-unsafe-io\n"
    + "".join(f"path-exclude {pattern}\n" for pattern in LEFT_OUT),
    "usr/sbin/policy-rc.d": "#!/bin/sh\nexit 101\n",
    "var/lib/dpkg/status": "",
}
"""As in Debian's slim image: dpkg does not sync, leaves out manuals, and starts no daemon."""
CONFIGURE = """
mount --rbind /dev "$1/dev"
exec chroot "$1" sh -ec '
    rm /etc/passwd /etc/group
    dpkg --force-depends --install /packages/base-passwd_*.deb /packages/mawk_*.deb
    dpkg --force-depends --unpack /packages/*.deb
    dpkg --configure --pending
    rm -r /packages'
"""


def packages() -> Sequence[str]:
    """The packages that the Dockerfile installs, or has installed in a release."""
    lists = re.findall(r"--no-install-recommends(.*?)&&", DOCKERFILE.read_text(), re.DOTALL)
    return [*(word for listed in lists for word in listed.split() if word[0].isalpha()), *OF_RELEASES]


def prepare(say: Say) -> tuple[Path, Path]:
    """Return the root folder of the base image, and the repository. Raises NoPackages."""
    folder = debian.cache() / "mirror" / hashlib.sha256(" ".join(packages()).encode()).hexdigest()[:16]
    base, repository = folder / "base", folder / "repository"
    if not repository.exists():
        say(f"downloading a minimal Debian {SUITE}, and {len(packages())} packages for it")
        shutil.rmtree(folder.parent, ignore_errors=True)  # those of an older Dockerfile
        release = Release(folder / "apt", SUITE)
        archives = release.folder / "cache/archives"
        release.download(
            ESSENTIAL, base, lambda root: _configure(root, archives), [f".{pattern}" for pattern in LEFT_OUT]
        )
        release.apt.run(
            "apt-get", "install", "--yes", "--no-install-recommends", "--download-only", *packages()
        )
        _write_index(archives)
        archives.rename(repository)
        shutil.rmtree(release.folder)
    return base, repository


def _configure(root: Path, archives: Path) -> None:
    """Install the unpacked packages properly, so that apt knows them. Raises NoPackages."""
    for path, text in FILES.items():
        (root / path).write_text(text)
    (root / "usr/sbin/policy-rc.d").chmod(0o755)
    shutil.copytree(archives, root / "packages")
    done = subprocess.run(
        ["unshare", "--mount", "--net", "--pid", "--fork", "sh", "-ec", CONFIGURE, "sh", str(root)],
        env={"PATH": "/usr/bin:/usr/sbin", "DEBIAN_FRONTEND": "noninteractive"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode != 0:
        raise NoPackages(f"dpkg cannot configure a minimal Debian: {done.stderr[-2000:]}")


def _write_index(folder: Path) -> None:
    """Write the file Packages of a flat repository."""
    entries = []
    for number, downloaded in enumerate(sorted(folder.glob("*.deb"))):
        package = downloaded.rename(folder / f"{number}.deb")  # its own name would need quoting in a URL
        control = subprocess.check_output(["dpkg-deb", "--field", str(package)], text=True)
        content = package.read_bytes()
        digest = hashlib.sha256(content).hexdigest()
        entries.append(f"{control}Filename: {package.name}\nSize: {len(content)}\nSHA256: {digest}\n")
    (folder / "Packages").write_text("\n".join(entries))
