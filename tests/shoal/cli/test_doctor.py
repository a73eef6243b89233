"""`shoal doctor` tries what this machine can do."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.cli import doctor
from shoal.engines.guest.kernel import build
from shoal.node.builtin_images import programs
from shoal.system.advice.packages import LinuxDistribution, install_command
from tests.support.session import need_command
from tests.support.stand_ins import stand_in

pytestmark = pytest.mark.slow

IMAGES_S = 100.0
"""How long it may take to make all images; some packages may have to be downloaded."""


@pytest.mark.long
def test_it_names_what_is_missing_and_leaves_nothing_behind(tmp_path: Path) -> None:
    commands, home = tmp_path / "bin", tmp_path / "home"
    commands.mkdir()
    (commands / "docker").write_text("#!/bin/sh\necho Docker version 19.03.1, build 74b1e89\n")
    (commands / "docker").chmod(0o755)
    done = subprocess.run(
        [sys.executable, "-c", "from shoal.cli.main import main; main()", "doctor", "--json"],
        capture_output=True,
        text=True,
        env={**os.environ, "PATH": f"{commands}:{os.environ['PATH']}", "SHOAL_HOME": str(home)},
        timeout=IMAGES_S,
    )
    found = {check["check"]: check for check in json.loads(done.stdout)}
    assert done.returncode == 1
    assert found["docker command"]["level"] == "missing"
    install = install_command("docker-cli")
    assert found["docker command"]["text"].endswith(f"version 19.03.1, and Shoal needs 20.10: {install}")
    assert found["python"]["level"] == "ok"
    assert {tuple(check) for check in found.values()} == {("check", "level", "text")}
    for check in ("etcd", "crun", "jails", "node.js"):
        assert found[check]["level"] in ("ok", "warning"), found[check]["text"]
    assert found["real programs"]["level"] in ("ok", "warning"), found["real programs"]["text"]
    assert list(home.iterdir()) == []


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A Debian 13 with nothing on PATH but what a test puts into this folder."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(LinuxDistribution, "current", lambda: LinuxDistribution("debian", "trixie"))
    return tmp_path


@pytest.mark.parametrize(
    ("check", "says", "level", "words"),
    [
        ("crun", None, "missing", "not installed: sudo apt install crun"),
        ("crun", "crun version 0.12.2", "warning", "older than any tested, 0.17"),
        ("crun", "crun version 0.17", "warning", "runs containers, but may ignore --domainname"),
        ("crun", "crun version 1.21", "ok", "1.21 at /"),
        ("crun", "nothing", "missing", "prints no version: sudo apt install --reinstall crun"),
        ("etcd", None, "missing", "sudo apt install etcd-server etcd-client && sudo systemctl disable"),
        ("etcd", "etcd Version: 3.5.1", "missing", "version 3.5.1, which can lose acknowledged writes"),
        ("etcd", "etcd Version: 3.4.23", "ok", "3.4.23 at /"),
        ("node.js", None, "warning", "not installed: get it from https://nodejs.org"),
        ("node.js", "v24.21.0", "warning", "version 24.21.0, and Shoal needs 26"),
        ("java", None, "warning", "not installed: sudo apt install default-jdk-headless"),
        ("rust", None, "warning", "not installed: sudo apt install rustc"),
        ("node.js", "v26.1.0", "ok", "26.1.0 at /"),
    ],
)
def test_it_checks_versions(machine, check, says, level, words):
    stand_in(machine, "etcdctl", "")
    if says is not None:
        stand_in(machine, check.removesuffix(".js"), says)
    found = doctor.CHECKS[check]()
    assert (found.level, words in found.text) == (level, True), found


def test_the_remedy_is_that_of_the_distribution(machine, monkeypatch):
    monkeypatch.setattr(LinuxDistribution, "current", lambda: LinuxDistribution("fedora"))
    for check, package in (("crun", "crun"), ("etcd", "etcd"), ("docker command", "docker-cli")):
        assert doctor.CHECKS[check]().text.endswith(f": sudo dnf install {package}")


@pytest.mark.parametrize(
    ("reason", "is_wsl", "words"),
    [
        ("libnftables.so.1: cannot open shared object file", True, "sudo apt install nftables"),
        ("Error: Could not process rule", True, "WSL 2 lacks CONFIG_NFT_FWD_NETDEV (Error: Could not"),
        ("Error: Could not process rule", False, "CONFIG_NF_TABLES_NETDEV and CONFIG_NFT_FWD_NETDEV (Err"),
        ("Error: Could not process rule: no\ntable netdev a {\n      ^^^^^^\n", False, "process rule: no)"),
    ],
)
def test_it_says_why_traffic_is_slow(monkeypatch, reason, is_wsl, words):
    monkeypatch.setattr(
        LinuxDistribution, "current", lambda: LinuxDistribution("ubuntu", "noble", is_wsl=is_wsl)
    )
    monkeypatch.setattr(doctor.fast_path, "describe_fast_path_limits", lambda folder: reason)
    assert words in doctor.CHECKS["traffic"]().text


@pytest.mark.slow
@pytest.mark.long
def test_it_says_that_a_kernel_without_nat_makes_services_slow(namespaces):
    need_command("nft", "nftables")
    check = (
        "from shoal.node.edge.fast_path import nat; nat._RULES = 'add rule ip absent absent accept';"
        "from shoal.cli.doctor import CHECKS; found = CHECKS['traffic'](); print(found.level, found.text)"
    )
    done = subprocess.run([sys.executable, "-c", check], capture_output=True, text=True)
    assert done.stdout.startswith("warning the fast path does not carry traffic to services, which"), done


@pytest.mark.long
def test_it_finds_that_a_machine_permits_no_jails(namespaces):
    """In a user namespace whose own limits forbid further namespaces. No program runs there."""
    forbid = 'for kind in user mnt pid; do echo 0 >/proc/sys/user/max_${kind}_namespaces; done; exec "$@"'
    check = "from shoal.cli.doctor import CHECKS; found = CHECKS['jails'](); print(found.level, found.text)"
    command = ["unshare", "--map-root-user", "sh", "-ec", forbid, "sh", sys.executable, "-c", check]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.stdout.startswith("missing "), done
    assert "only with --trust" in done.stdout
    assert done.stderr == ""


@pytest.mark.parametrize(
    ("internet", "source", "level", "words"),
    [
        ("true", "", "ok", "it is built when real programs first need it"),
        ("false", "", "warning", "which SHOAL_NODE_INTERNET forbids: set SHOAL_KERNEL_SOURCE"),
        ("false", ".", "ok", "it is built when real programs first need it"),
        ("true", "linux.tar.xz", "warning", "linux.tar.xz does not exist"),
    ],
)
def test_a_guest_kernel_is_promised_only_if_its_source_can_be_had(
    machine, monkeypatch, internet, source, level, words
):
    monkeypatch.chdir(machine)
    monkeypatch.setenv("SHOAL_NODE_INTERNET", internet)
    monkeypatch.setenv("SHOAL_KERNEL_SOURCE", source)
    monkeypatch.setattr(build, "CACHE", machine / "cache")
    monkeypatch.setattr(doctor, "why_no_guest_kernel", lambda: "")
    monkeypatch.setattr(doctor, "check_kernel_can_be_built", lambda: None)
    result = doctor.CHECKS["guest kernel"]()
    assert (result.level, words in result.text) == (level, True), result.text


@pytest.mark.long
def test_it_downloads_no_program_of_an_image_if_the_internet_is_off(machine, monkeypatch):
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
    monkeypatch.setattr(doctor, "IMAGES_CACHE", machine / "images")
    monkeypatch.setattr(programs, "SYSTEM_PATH", str(machine))
    monkeypatch.setattr(
        programs, "_unpack_with_dependencies", lambda names, _: pytest.fail(f"fetched {names}")
    )
    result = doctor.CHECKS["images"]()
    assert (result.level, "SHOAL_NODE_INTERNET forbids downloads" in result.text) == ("warning", True), result
