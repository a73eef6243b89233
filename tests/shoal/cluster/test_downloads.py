"""A missing etcd or Compose comes from the distribution: the real apt, with an archive in a folder."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.cli.doctor import CHECKS
from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.live import prefetch
from shoal.cluster.live.etcd_binary import EtcdFailed, find_binary
from shoal.docker import downloads
from shoal.docker.compose.program import compose_binary
from shoal.system.advice.packages import LinuxDistribution
from tests.support.apt_archive import use_archive, write_package
from tests.support.stand_ins import stand_in

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def archive(tmp_path, monkeypatch):
    """The archive of a Debian 13 with an empty cache, and an empty folder "bin" as its PATH."""
    folder = tmp_path / "archive"
    entries = [
        write_package(folder, "etcd-server", "usr/bin/etcd", "echo etcd Version: 3.5.16"),
        write_package(folder, "etcd-client", "usr/bin/etcdctl", "echo the client"),
        write_package(folder, "docker-compose", compose_binary.IN_PACKAGE, "echo 2.26.1-4"),
    ]
    use_archive(folder, entries, monkeypatch)
    monkeypatch.setattr(LinuxDistribution, "current", lambda: LinuxDistribution("debian", "trixie"))
    for name, place in (("PATH", "bin"), ("XDG_CACHE_HOME", "cache"), ("DOCKER_CONFIG", "docker")):
        monkeypatch.setenv(name, str(tmp_path / place))
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "true")
    return folder


@pytest.mark.parametrize(("check", "version", "packages"), [("etcd", "3.5.16", 2), ("compose", "2.26.1", 1)])
def test_it_is_downloaded_once_into_the_cache(check, version, packages, archive, tmp_path, capsys):
    found = CHECKS[check]()
    assert (found.level, found.text[:6]) == ("ok", version)
    assert f"{tmp_path}/cache/shoal/programs/" in found.text
    shutil.rmtree(archive)
    assert CHECKS[check]() == found
    assert capsys.readouterr().err.count("Downloading the package") == packages


def test_installed_programs_need_no_download(tmp_path):
    etcd = stand_in(tmp_path / "bin", "etcd", "3.4.23")
    compose = stand_in(tmp_path / "bin", "docker-compose", "2.19.0")
    assert (find_binary(), compose_binary.compose_executable()) == (etcd, compose)
    assert not (tmp_path / "cache").exists()


def test_the_doctors_command_turns_the_download_into_a_plugin(tmp_path):
    stand_in(tmp_path / "bin", "docker-compose", "1.29.2")
    command = CHECKS["compose"]().text.partition("first run: ")[2]
    subprocess.run(["/bin/sh", "-c", command], env={"PATH": "/usr/bin:/bin"}, check=True)
    assert subprocess.check_output(tmp_path / "docker/cli-plugins/docker-compose") == b"2.26.1-4\n"


def test_without_the_internet_only_the_set_up_downloads(monkeypatch, tmp_path):
    monkeypatch.setattr(prefetch, "IMAGES_CACHE", tmp_path / "images")
    monkeypatch.setattr(prefetch, "PROGRAMS", tmp_path)
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
    for check in ("etcd", "compose"):
        assert "SHOAL_NODE_INTERNET=false or --no-internet forbids it" in CHECKS[check]().text
    prefetch.main()
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
    assert [CHECKS[check]().level for check in ("etcd", "compose")] == ["ok", "ok"]
    assert subprocess.check_output(tmp_path / "etcdctl") == b"the client\n"


@pytest.mark.parametrize("internet", ["true", "false"])
def test_the_first_cluster_with_the_internet_downloads_etcd(internet, monkeypatch, tmp_path_factory, capsys):
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("h")))
    monkeypatch.setattr(lifecycle, "start_supervisor", lambda cluster, *_, owner: cluster)
    lifecycle.start(ClusterOptions(settings={"internet": internet}, temporary=True), lambda _: None)
    assert ("Downloading the package etcd-server" in capsys.readouterr().err) == (internet == "true")


@pytest.mark.parametrize("retry", ["doctor", "next day"])
def test_a_failed_download_is_not_repeated_at_each_start(retry, archive, capsys, monkeypatch):
    away = archive.rename(archive.with_name("away"))
    with pytest.raises(EtcdFailed, match="sudo apt install etcd-server"):
        find_binary()
    assert "The download has failed (apt-get: " in capsys.readouterr().err
    away.rename(archive)
    with pytest.raises(EtcdFailed, match='shoal doctor" tries again'):
        find_binary()
    assert capsys.readouterr().err == ""
    if retry == "doctor":
        assert CHECKS["etcd"]().level == "ok"
    else:
        monkeypatch.setattr(downloads, "RETRY_S", 0)
    assert find_binary().is_file()


def test_a_package_with_another_hash_is_refused(archive, tmp_path):
    package = archive / "etcd-server.deb"
    package.write_bytes(package.read_bytes().replace(b"100644", b"100664", 1))  # still a valid package
    found = CHECKS["etcd"]()
    assert found.level == "missing", found
    # apt 3 gives the second message if the archive is a folder.
    assert "Hash Sum mismatch" in found.text or "Undetermined Error" in found.text
    assert list(tmp_path.glob("cache/**/etcd")) == []


@pytest.mark.long
def test_a_machine_needs_no_package_lists(tmp_path):
    shutil.rmtree(lists := tmp_path / "apt/var/lib/apt/lists")
    assert CHECKS["etcd"]().level == "ok"
    assert list(lists.glob("*Packages*")) == []


def test_an_archive_without_a_signature_is_refused(archive, tmp_path):
    (tmp_path / "apt/etc/apt/sources.list").write_text(f"deb copy:{archive} ./\n")
    found = CHECKS["etcd"]()
    assert (found.level, "could not be authenticated" in found.text) == ("missing", True), found


def test_a_cache_that_cannot_be_written_is_named(tmp_path):
    (tmp_path / "cache").touch()
    found = CHECKS["etcd"]()
    assert (found.level, f"cannot write to {tmp_path}/cache" in found.text) == ("missing", True), found


def test_the_doctor_says_that_another_distribution_gets_no_download(monkeypatch):
    monkeypatch.setattr(LinuxDistribution, "current", lambda: LinuxDistribution("fedora", name="Fedora 42"))
    assert "Shoal can download no etcd for Fedora 42" in CHECKS["etcd"]().text
    assert "Shoal can download none for Fedora 42" in CHECKS["compose"]().text


def test_the_compose_of_the_tests_wheel_is_not_used(monkeypatch):
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent))
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
    assert "it is not installed" in CHECKS["compose"]().text
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "true")
    assert CHECKS["compose"]().text.startswith("2.26.1, as /")
