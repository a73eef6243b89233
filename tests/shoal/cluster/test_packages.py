"""The advice for a missing program fits the distribution."""

import platform
import re
from pathlib import Path

import pytest

from shoal.engines.guest.kernel.build import TOOLS
from shoal.node.builtin_images.tools import NETWORK_TOOLS
from shoal.system.advice import packages
from shoal.system.advice.packages import LinuxDistribution, install_command
from tests.support.sources import ROOT

DEBIAN_12 = {"ID": "debian", "VERSION_CODENAME": "bookworm"}
DEBIAN_13 = {"ID": "debian", "VERSION_CODENAME": "trixie"}
UBUNTU_22 = {"ID": "ubuntu", "ID_LIKE": "debian", "VERSION_CODENAME": "jammy", "UBUNTU_CODENAME": "jammy"}
UBUNTU_24 = {"ID": "ubuntu", "ID_LIKE": "debian", "VERSION_CODENAME": "noble", "UBUNTU_CODENAME": "noble"}
MINT = {"ID": "linuxmint", "ID_LIKE": "ubuntu debian", "VERSION_CODENAME": "vera", "UBUNTU_CODENAME": "jammy"}
FEDORA = {"ID": "fedora", "VERSION_CODENAME": ""}
ROCKY = {"ID": "rocky", "ID_LIKE": "rhel centos fedora"}
ELSEWHERE = "install docker, newuidmap, crun with your distribution's package manager"


@pytest.mark.parametrize(
    ("os_release", "command"),
    [
        (DEBIAN_12, "sudo apt install docker.io uidmap crun"),
        (DEBIAN_13, "sudo apt install docker-cli uidmap crun"),
        (UBUNTU_22, "sudo apt install docker.io uidmap crun"),
        (UBUNTU_24, "sudo apt install docker.io uidmap crun"),
        (MINT, "sudo apt install docker.io uidmap crun"),
        (FEDORA, "sudo dnf install docker-cli shadow-utils crun"),
        (ROCKY, ELSEWHERE),
        ({"ID": "manjaro", "ID_LIKE": "arch"}, "sudo pacman -S docker shadow crun"),
        ({"ID": "gentoo"}, ELSEWHERE),
    ],
)
def test_each_distribution_gets_its_own_command(os_release, command):
    system = LinuxDistribution.from_os_release(os_release)
    assert install_command("docker-cli", "uidmap", "crun", system=system) == command


def test_a_broken_package_is_installed_again():
    debian, fedora = LinuxDistribution.from_os_release(DEBIAN_13), LinuxDistribution.from_os_release(FEDORA)
    assert install_command("crun", again=True, system=debian) == "sudo apt install --reinstall crun"
    assert install_command("crun", again=True, system=fedora) == "sudo dnf reinstall crun"


def test_a_package_with_two_programs_is_named_once():
    fedora = LinuxDistribution.from_os_release(FEDORA)
    assert install_command("etcd-server", "etcd-client", system=fedora) == "sudo dnf install etcd"


def test_a_derivative_has_the_release_that_it_is_made_from():
    assert LinuxDistribution.from_os_release(MINT).codename == "jammy"


def test_wsl_is_known_by_its_kernel():
    assert LinuxDistribution.from_os_release(UBUNTU_24, "6.6.87.2-microsoft-standard-WSL2").is_wsl
    assert not LinuxDistribution.from_os_release(UBUNTU_24, "6.8.0-51-generic").is_wsl


def test_a_machine_without_os_release_gets_the_names_of_the_programs(monkeypatch):
    def absent():
        raise FileNotFoundError

    monkeypatch.setattr(platform, "freedesktop_os_release", absent)
    assert install_command("docker-cli", "uidmap", "crun") == ELSEWHERE


@pytest.mark.parametrize(
    ("family", "names"), [("fedora", "glibc-devel xz"), ("arch", "-S glibc xz"), ("", "headers, xz with")]
)
def test_the_tools_for_the_kernel_have_the_names_of_the_distribution(family, names):
    assert names in install_command("libc6-dev", "xz-utils", system=LinuxDistribution(family))


@pytest.mark.long
def test_every_advised_package_has_its_names():
    root = Path(__file__).parents[3]
    source = "".join(file.read_text() for top in ("shoal", "node") for file in (root / top).rglob("*.py"))
    named = re.findall(r"""(?:\binstall_command\(|download_program\(\s*"[^"]+", )["']([\w.-]+)""", source)
    advised = {*named, *TOOLS.values(), *NETWORK_TOOLS.values()}
    assert advised - packages.PACKAGES.keys() == {"docker-compose-v2", "linux-source"}  # only where apt is


def test_in_shoals_image_the_advice_is_a_setting_because_there_is_no_sudo(monkeypatch):
    monkeypatch.setenv("SHOAL_IN_IMAGE", "1")
    assert install_command("rustc", "gcc") == (
        'add "rustc gcc" to APT_PACKAGES in the file .env next to Shoal\'s compose.yaml, '
        'and run "docker compose up --wait --build" on your machine'
    )
    assert "SHOAL_IN_IMAGE=1" in (ROOT / "deploy/Dockerfile").read_text()
