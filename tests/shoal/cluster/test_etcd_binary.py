"""Which etcd a cluster runs."""

import os
import subprocess
import tarfile

import pytest

from shoal.cluster.layout import ClusterOptions, build_node_entries
from shoal.cluster.live.cluster_etcd import choose_etcd_to_resume, etcd_binary_of_cluster
from shoal.cluster.live.etcd_binary import (
    EtcdFailed,
    choose_etcd_binary,
    find_binary,
    install_instructions,
)
from shoal.cluster.record import Cluster, ClusterError, EtcdProgram
from shoal.system.advice.packages import LinuxDistribution
from shoal.system.machine.program_versions import parse_version
from tests.support.real_etcd import etcdctl, running_etcd
from tests.support.stand_ins import stand_in


@pytest.fixture
def empty_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))


@pytest.fixture
def on_path(tmp_path, monkeypatch, empty_cache):
    """Put one etcd of each version on PATH, and nothing else."""

    def put(*versions):
        made = [stand_in(tmp_path / each, "etcd", f"etcd Version: {each}") for each in versions]
        monkeypatch.setenv("PATH", ":".join(str(each.parent) for each in made))
        return made

    return put


@pytest.mark.parametrize("version", ["3.4.22", "3.4.23", "3.5.6", "3.5.16", "3.6.0", "3.10.1"])
def test_a_sound_etcd_on_path_wins(on_path, version):
    (sound,) = on_path(version)
    assert find_binary() == sound


@pytest.mark.parametrize("version", ["3.3.25", "3.4.21", "3.5.0", "3.5.5"])
def test_an_unsound_one_is_never_run(on_path, version):
    (unsound,) = on_path(version)
    with pytest.raises(EtcdFailed, match=f"{unsound} has version {version}, which can lose acknowledged"):
        find_binary()


def test_the_first_sound_one_wins_also_behind_a_broken_one(on_path):
    broken, _, sound, _ = on_path("broken", "3.5.2", "3.4.23", "3.6.1")
    stand_in(broken.parent, "etcd", "no such library", code=127)
    assert find_binary() == sound


@pytest.mark.slow
@pytest.mark.long
async def test_no_other_etcd_is_started_on_the_data_of_a_real_one(tmp_path, monkeypatch):
    real, path = choose_etcd_binary(), os.environ["PATH"]
    other = stand_in(tmp_path / "other", "etcd", "etcd Version: 3.99.0")
    async with running_etcd(tmp_path / "member") as etcd:
        etcdctl(etcd, "put", "label", "clusterVersion9.9.0")
        etcd.kill()
        monkeypatch.setenv("PATH", f"{other.parent}:{path}")
        assert find_binary() == other
        etcd.start()
        await etcd.wait_ready()
        assert "clusterVersion9.9.0" in etcdctl(etcd, "get", "label")
        etcd.kill()
        monkeypatch.setenv("PATH", str(other.parent))
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
        minor = rf"3\.{real.version[1]}"
        with pytest.raises(EtcdFailed, match=rf"etcd {minor} has written .*/member/data, .*/v{minor}\."):
            etcd.start()


def test_an_etcd_in_the_working_directory_is_not_run(tmp_path, monkeypatch, empty_cache):
    monkeypatch.chdir(stand_in(tmp_path, "etcd", "etcd Version: 3.6.0").parent)
    monkeypatch.setenv("PATH", ":.")
    with pytest.raises(EtcdFailed, match="no etcd that Shoal can run"):
        find_binary()


def test_the_command_for_the_makers_build_installs_both_programs(tmp_path):
    """A mock of curl answers with an archive that is laid out as theirs."""
    command = install_instructions(LinuxDistribution(""))
    name = command.partition(".tar.gz")[0].rpartition("/")[2]
    with tarfile.open(tmp_path / "release", "w:gz") as archive:
        for program in ("etcd", "etcdctl"):
            archive.add(stand_in(tmp_path / name, program, program), f"{name}/{program}")
    script = f"curl() {{ cat ~/release; }}; {command}; etcd; etcdctl"
    environment = {"HOME": str(tmp_path), "PATH": "/usr/bin:/bin"}
    assert subprocess.check_output(["bash", "-ec", script], env=environment).split() == [b"etcd", b"etcdctl"]


@pytest.mark.parametrize(
    ("system", "words"),
    [
        (
            LinuxDistribution("debian", "bookworm"),
            "sudo apt install etcd-server etcd-client && sudo systemctl disable --now etcd",
        ),
        (LinuxDistribution("ubuntu", "noble"), "sudo apt install etcd-server"),
        (
            LinuxDistribution("ubuntu", "jammy"),
            "curl -fsSL https://github.com/etcd-io/etcd/releases/download",
        ),
        (LinuxDistribution("fedora"), "sudo dnf install etcd"),
        (LinuxDistribution("arch"), "tar -xz -C ~/.local/bin"),
    ],
)
def test_the_remedy_names_no_package_that_is_too_old(system, words):
    assert words in install_instructions(system)


@pytest.fixture
def stopped(tmp_path, empty_cache):
    """Give a function that returns a stopped cluster, on whose data this version of etcd has run."""

    def make(text):
        version = parse_version(text)
        (database := tmp_path / "etcd/data/member/snap/db").parent.mkdir(parents=True)
        database.write_bytes(b"\0\0\0clusterVersion%d.%d.0" % version[:2])
        nodes = build_node_entries(ClusterOptions(settings={"internet": "false"}), 0)
        program = EtcdProgram(tmp_path / "last/etcd", version)
        return Cluster(
            name="mine", directory=tmp_path, block=0, swarm=True, nodes=nodes, etcd_program=program
        )

    return make


@pytest.mark.parametrize(
    ("last", "installed", "chosen", "words"),
    [
        ("3.4.23", "3.5.16 3.4.23", "3.4.23", ""),
        ("3.5.1", "3.6.5 3.5.1 3.5.16", "3.5.16", "it ran on etcd 3.5.1 before."),
        ("3.4.23", "3.4.30", "3.4.30", "it ran on etcd 3.4.23 before."),
        ("3.4.23", "3.7.1 3.6.5 3.5.16", "3.5.16", "etcd 3.4 can no longer open its data"),
        ("3.5.32", "3.7.1 3.6.5", "3.6.5", "etcd 3.5 can no longer open its data"),
    ],
)
def test_a_resume_takes_an_etcd_that_supports_the_data_and_names_a_change(
    last, installed, chosen, words, stopped, on_path
):
    on_path(*installed.split())
    program, notice = choose_etcd_to_resume(stopped(last))
    assert program.version == parse_version(chosen)
    assert words in notice
    assert (f"gets etcd {chosen} " in notice) == (chosen != last)


@pytest.mark.parametrize(
    ("last", "installed"),
    [("3.4.23", "3.6.5"), ("3.4.23", "3.5.2"), ("3.5.1", "3.5.1"), ("3.6.5", "3.7.1"), ("3.6.11", "3.8.0")],
)
def test_a_resume_is_refused_without_a_safe_etcd(last, installed, stopped, on_path):
    on_path(installed)
    with pytest.raises(ClusterError, match=f"curl .*/download/v{last[:3]}"):
        choose_etcd_to_resume(stopped(last))


def test_a_cluster_finds_its_etcd_from_another_shell_unless_a_stranger_has_put_it_there(
    stopped, on_path, monkeypatch
):
    on_path()
    cluster = stopped("3.5.16")
    own = stand_in(cluster.etcd_program.path.parent, "etcd", "etcd Version: 3.5.16")
    assert choose_etcd_to_resume(cluster) == (cluster.etcd_program, "")
    if os.getuid():
        monkeypatch.setattr(os, "getuid", lambda: 0)
    else:
        os.chown(own.parent, 1, 1)
    with pytest.raises(ClusterError, match="no etcd here is safe"):
        choose_etcd_to_resume(cluster)


def test_a_running_cluster_starts_no_member_with_a_replaced_etcd(stopped):
    cluster = stopped("3.4.23")
    stand_in(cluster.etcd_program.path.parent, "etcd", "etcd Version: 3.6.5")
    with pytest.raises(EtcdFailed, match=r"runs etcd 3\.4\.23, but .* has version 3\.6\.5 now"):
        etcd_binary_of_cluster(cluster)
