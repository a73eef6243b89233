"""A real Docker engine out of Debian's packages, in a folder of its own: nothing is installed here.

28.2.2 is imitated, so the newest release of Debian is taken whose engine is no newer than 28.
"""

import fcntl
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.support import debian
from tests.support.debian import NoPackages, Release, Say

MAJOR = 28
SUITES = ("sid", "forky", "trixie")
"""Debian's releases, the newest first."""
PACKAGES = ("docker.io", "iptables", "busybox-static")
INSTALLED_NEEDS = ("dockerd", "containerd", "runc", "iptables", "busybox")

FIREWALL = (
    "iptables",
    "iptables-save",
    "iptables-restore",
    "ip6tables",
    "ip6tables-save",
    "ip6tables-restore",
)
"""Commands that Debian links to one program when the package is configured."""


class NoEngine(Exception):
    """No real engine can be had; the message says why, and what to do."""


@dataclass(frozen=True, slots=True)
class Tree:
    """A root folder with dockerd in it, and its version."""

    root: Path
    version: str
    busybox: Path


def is_imitated(version: str) -> bool:
    """Whether an engine is one that ours is meant to be like."""
    return version.partition(".")[0] == str(MAJOR)


def find(say: Say) -> Tree:
    """The engine that judges: from the cache, else from Debian, else the installed one. Raises NoEngine."""
    cache = debian.cache() / "engines"
    cache.mkdir(parents=True, exist_ok=True)
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests/tools/compose may be filling the same cache
        return _find_or_fetch(cache, say)


def _find_or_fetch(cache: Path, say: Say) -> Tree:
    kept = sorted((path for path in cache.glob("*/*") if (path / "ready").exists()), key=_order)
    if kept and is_imitated(kept[-1].name):
        return _tree(kept[-1])
    troubles = []
    for suite in SUITES:
        try:
            return _fetch(cache, suite, say)
        except (OSError, subprocess.SubprocessError, NoPackages, NoEngine) as trouble:
            troubles.append(f"{suite}: {trouble}")
            say(f"no engine from Debian {suite}: {trouble}")
    if all(shutil.which(command) for command in INSTALLED_NEEDS):
        return _installed()
    raise NoEngine(
        "no real Docker engine can be had from Debian's packages ("
        + "; ".join(troubles)
        + "): install the packages docker.io and busybox-static"
    )


def _order(path: Path) -> list[int]:
    """Trees by their version, older first."""
    return [int(number) for number in re.findall(r"\d+", path.name)]


def _tree(root: Path) -> Tree:
    return Tree(root, root.name, root / "usr/bin/busybox")


def _installed() -> Tree:
    said = subprocess.run(["dockerd", "--version"], capture_output=True, text=True, check=True).stdout
    version = re.search(r"version ([^,]+)", said)
    assert version is not None, said
    return Tree(Path("/"), version[1], Path(str(shutil.which("busybox"))))


def _fetch(cache: Path, suite: str, say: Say) -> Tree:
    """One release's engine, downloaded and unpacked."""
    say(f"asking Debian {suite} for its Docker engine")
    release = Release(cache / "apt" / suite, suite)
    policy = release.apt.run("apt-cache", "policy", PACKAGES[0])
    found = re.search(r"Candidate: (?:\d+:)?((\d+)\.\S+)", policy)
    if found is None:
        raise NoEngine(f"it has no {PACKAGES[0]}")
    if int(found[2]) > MAJOR:
        raise NoEngine(f"its engine {found[1]} is newer than {MAJOR}, which is imitated")
    root = cache / suite / found[1]
    if not (root / "ready").exists():
        say(f"downloading engine {found[1]} and its libraries")
        release.download(PACKAGES, root, _complete)
        shutil.rmtree(release.folder)
    return _tree(root)


def _complete(root: Path) -> None:
    """What configuring these packages would have made."""
    (root / "var/lib/docker").mkdir(parents=True, exist_ok=True)
    for name in FIREWALL:
        (root / "usr/sbin" / name).unlink(missing_ok=True)
        (root / "usr/sbin" / name).symlink_to("xtables-nft-multi")
    (root / "etc/group").write_text("root:x:0:\ndocker:x:999:\n")
