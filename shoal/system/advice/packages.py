"""Builds the apt, dnf or pacman command that installs a missing program on the user's Linux distribution.

Callers pass Debian 13 package names, which are translated for the distribution in os-release(5). This module
needs no installed package.
"""

import os
import platform
import shlex
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, NamedTuple

from shoal.system.linux.root_advice import is_in_image
from shoal.system.machine.installation import IS_CLONE

PIPX_RECEIPT, UV_RECEIPT = "pipx_metadata.json", "uv-receipt.toml"
"""With these files, pipx and uv mark an environment that they have made for one tool."""
Family = Literal["debian", "ubuntu", "fedora", "arch", ""]


class PackageNames(NamedTuple):
    """The program that a Debian package provides, and its package elsewhere; "" if none is known."""

    program: str
    fedora: str
    arch: str


SAME_EVERYWHERE = (
    "bc", "bison", "catatonit", "coreutils", "crun", "curl", "dash", "docker-compose", "flex", "gcc", "git",
    "iperf3", "make", "nginx", "socat", "tcpdump",
)  # fmt: skip
PACKAGES: Mapping[str, PackageNames] = {
    **{name: PackageNames(name, name, name) for name in SAME_EVERYWHERE},
    "bind9-dnsutils": PackageNames("dig", "bind-utils", "bind"),
    "busybox-static": PackageNames("busybox", "busybox", "busybox"),
    "default-jdk-headless": PackageNames("javac", "java-latest-openjdk-devel", "jdk-openjdk"),
    "docker-cli": PackageNames("docker", "docker-cli", "docker"),
    "etcd-client": PackageNames("etcdctl", "etcd", ""),
    "etcd-server": PackageNames("etcd", "etcd", ""),
    "conntrack": PackageNames("conntrack", "conntrack-tools", "conntrack-tools"),
    "iptables": PackageNames("iptables", "iptables-nft", "iptables-nft"),
    "iproute2": PackageNames("ip", "iproute", "iproute2"),
    "iputils-ping": PackageNames("ping", "iputils", "iputils"),
    "libc6-dev": PackageNames("the C library's headers", "glibc-devel", "glibc"),
    "libnginx-mod-stream": PackageNames("nginx's module stream", "nginx-mod-stream", "nginx-mod-stream"),
    "netcat-openbsd": PackageNames("nc", "netcat", "openbsd-netcat"),
    "nftables": PackageNames("nft", "nftables", "nftables"),
    "nginx-common": PackageNames("nginx", "nginx", "nginx"),
    "procps": PackageNames("ps", "procps-ng", "procps-ng"),
    "python3-venv": PackageNames("python3", "python3", "python"),
    "redis-tools": PackageNames("redis-server", "valkey-compat-redis", "valkey"),
    "rustc": PackageNames("rustc", "rust", "rust"),
    "uidmap": PackageNames("newuidmap", "shadow-utils", "shadow"),
    "xz-utils": PackageNames("xz", "xz", "xz"),
}
"""Every package that Shoal advises, by its name in Debian."""
ON_FEDORA = {package: names.fedora for package, names in PACKAGES.items()}
ON_ARCH = {package: names.arch for package, names in PACKAGES.items()}
PROGRAMS = {package: names.program for package, names in PACKAGES.items()}
"""The program to look for, by its package."""
WITHOUT_DOCKER_CLI = ("bullseye", "bookworm")
"""Debian 11 and 12 have the docker command only in docker.io, as Ubuntu does."""


@dataclass(frozen=True, slots=True)
class LinuxDistribution:
    """Identifies a Linux distribution, and whether it runs in WSL (Windows Subsystem for Linux)."""

    family: Family
    """The distribution whose packages it uses; "" if unknown."""
    codename: str = ""
    """The codename of the Debian or Ubuntu release, such as "jammy"."""
    name: str = "Linux"
    is_wsl: bool = False

    @property
    def has_apt(self) -> bool:
        """Whether the distribution installs its packages with apt."""
        return self.family in ("debian", "ubuntu")

    @classmethod
    def current(cls) -> LinuxDistribution:
        """Detect the Linux distribution of this machine."""
        try:
            fields = platform.freedesktop_os_release()
        except OSError:  # the file is optional
            fields = {}
        return cls.from_os_release(fields, os.uname().release)

    @classmethod
    def from_os_release(cls, os_release: Mapping[str, str], kernel_release: str = "") -> LinuxDistribution:
        """Identify a Linux distribution from the fields of /etc/os-release and the output of `uname -r`."""
        own = os_release.get("ID", "")
        related = {own, *os_release.get("ID_LIKE", "").split()}
        family: Family = ""
        if "ubuntu" in related:
            family = "ubuntu"
        elif "debian" in related:
            family = "debian"
        elif own == "fedora":  # its relatives, such as RHEL, lack many of its packages
            family = "fedora"
        elif "arch" in related:
            family = "arch"
        codenames = (os_release.get(f"{whose}_CODENAME") for whose in ("UBUNTU", "DEBIAN", "VERSION"))
        return cls(
            family,
            next(filter(None, codenames), ""),
            os_release.get("PRETTY_NAME", "Linux"),
            "microsoft" in kernel_release.lower(),
        )


def install_command(*packages: str, again: bool = False, system: LinuxDistribution | None = None) -> str:
    """Return the shell command that installs ``packages``, such as "sudo apt install crun".

    If ``again`` is true, the command reinstalls them. If the distribution is unknown, or Shoal runs in its
    own image, the result is a sentence that tells the user what to do.
    """
    if is_in_image():
        if again:
            return 'run "docker compose build --no-cache" and "docker compose up --wait" on your machine'
        return (
            f'add "{" ".join(packages)}" to APT_PACKAGES in the file .env next to Shoal\'s compose.yaml, '
            'and run "docker compose up --wait --build" on your machine'
        )
    system = system or LinuxDistribution.current()
    if system.family == "fedora":
        return (
            f"sudo dnf {'reinstall' if again else 'install'} "
            f"{' '.join(_translate_package_names(packages, ON_FEDORA))}"
        )
    if system.family == "arch" and all(names := _translate_package_names(packages, ON_ARCH)):
        return f"sudo pacman -S {' '.join(names)}"  # which also reinstalls
    if system.has_apt:
        has_docker_cli = system.family == "debian" and system.codename not in WITHOUT_DOCKER_CLI
        names = _translate_package_names(packages, {} if has_docker_cli else {"docker-cli": "docker.io"})
        return f"sudo apt install {'--reinstall ' if again else ''}{' '.join(names)}"
    programs = ", ".join(_translate_package_names(packages, PROGRAMS))
    return f"{'reinstall' if again else 'install'} {programs} with your distribution's package manager"


def python_packages_advice() -> str:
    """Return a sentence on how to get the Python packages that this version of Shoal needs."""
    if is_in_image():
        return install_command(again=True)
    return 'run "make runtime" in the clone of Shoal' if IS_CLONE else "install Shoal again"


def python_install_command(package: str) -> str:
    """Return the shell command that adds a package from PyPI to the environment in which Shoal runs.

    A plain `pip` would install it elsewhere if Shoal is a tool of pipx or uv, whose environments have no pip.
    """
    if is_in_image():
        return f"pip install {package}"
    prefix, python = Path(sys.prefix), shlex.quote(sys.executable)
    if (prefix / PIPX_RECEIPT).exists():
        return f"pipx inject {shlex.quote(prefix.name)} {package}"
    if (prefix / UV_RECEIPT).exists():
        return f"uv pip install --python {python} {package}"
    return f"{python} -m pip install {package}"


def _translate_package_names(packages: tuple[str, ...], names: Mapping[str, str]) -> list[str]:
    return list(dict.fromkeys(names.get(package, package) for package in packages))
