"""Runs tests again with other releases of crun, etcd and the drivers of the ready clients.

Debian 11 has the crun of Ubuntu 22.04. The packages are downloaded, not installed.
"""

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from shoal.cluster.live.etcd_data import data_directory_version
from shoal.cluster.record import require_running_cluster
from shoal.system.machine.program_versions import read_program_version
from tests.support import debian
from tests.support.real_etcd import etcdctl, running_etcd
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.release, pytest.mark.timeout(900)]

ROOT = Path(__file__).parents[2]
DRIVERS = ("kazoo", "nats-py", "pg8000", "pymongo", "pymysql", "redis")


@pytest.fixture
def first_on_path(monkeypatch):
    def put(suite, package, name, version):
        try:
            folder = debian.programs(suite, (package,), (name,), print)
        except debian.NoPackages as error:
            pytest.skip(f"the package {package} of Debian {suite} cannot be downloaded: {error}")
        assert read_program_version(folder / name)[: len(version)] == version
        monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
        return folder / name

    return put


def passes(*arguments):
    command = [sys.executable, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert " passed" in done.stdout.splitlines()[-1], done.stdout


@pytest.mark.parametrize(("suite", "version"), [("bullseye", (0, 17)), ("trixie", (1, 21))])
def test_containers_run_with_the_crun_of(suite, version, first_on_path, docker_cli, namespaces):
    first_on_path(suite, "crun", "crun", version)
    passes("tests/e2e/test_real_containers.py", "tests/e2e/test_volumes.py", "-m", "not long")


def test_the_ready_clients_work_with_their_oldest_drivers(tmp_path, monkeypatch):
    required = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    oldest = [line.replace(">=", "==") for line in required if line.partition(">=")[0] in DRIVERS]
    assert len(oldest) == len(DRIVERS)
    install = [sys.executable, "-m", "pip", "install", "--quiet", "--target", tmp_path]
    subprocess.run([*install, *oldest], check=True)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    systems = "mariadb or mongodb or mysql or nats or postgres or redis or zookeeper"
    passes("tests/shoal/databases/test_ready_servers.py", "-k", systems)


@pytest.mark.parametrize(("suite", "version"), [("bookworm", (3, 4)), ("trixie", (3, 5))])
def test_the_store_works_with_the_etcd_of(suite, version, first_on_path):
    first_on_path(suite, "etcd-server", "etcd", version)
    contract = ("tests/contract/test_store.py", "tests/contract/test_store_watch.py")
    passes("tests/kvstore", "tests/shoal/cluster/test_etcd_http.py", *contract, "-k", "etcd")


@pytest.mark.parametrize(("suite", "version"), [("bookworm", (3, 4)), ("trixie", (3, 5))])
def test_a_cluster_bears_the_loss_of_a_member_with_the_etcd_of(
    suite, version, first_on_path, docker_at, tmp_path, monkeypatch
):
    etcd = first_on_path(suite, "etcd-server", "etcd", version)
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))

    def shoal(*words):
        done = subprocess.run([sys.executable, "-m", "shoal", *words], capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def docker(node, *words):
        return docker_at(require_running_cluster("default").node_by_name(node).config.socket_path, *words)

    try:
        shoal("up", "-d", "--nodes", "2", "--etcd-members", "3")
        assert [
            Path(f"/proc/{member.pid}/exe").readlink() for member in require_running_cluster("default").etcd
        ] == [etcd] * 3
        assert docker("node-1", "network", "create", "-d", "overlay", "before").code == 0
        shoal("chaos", "store", "lose", "2", "--for", "60s")
        wait_until(lambda: "after" in docker("node-2", "network", "ls").out or create_after(docker))
        wait_until(lambda: {"before", "after"} <= {*docker("node-1", "network", "ls").out.split()})
        assert "/shoal/v1/" in shoal("etcdctl", "get", "--prefix", "--keys-only", "/shoal/v1/")
    finally:
        shoal("down")


@pytest.mark.parametrize("lost", ["snap", "wal"])
async def test_data_move_to_a_newer_etcd_and_never_back(lost, first_on_path, tmp_path):
    first_on_path("bookworm", "etcd-server", "etcd", (3, 4))
    async with running_etcd(tmp_path / "member") as etcd:
        etcdctl(etcd, "put", "color", "red")
        wait_until(lambda: data_directory_version(etcd.member.data_directory) == (3, 4))
        for suite, version in (("trixie", (3, 5)), ("bookworm", (3, 4))):
            etcd.kill()
            binary = first_on_path(suite, "etcd-server", "etcd", version)
            etcd.start(binary if version == (3, 5) else None)  # by itself, it would stay on 3.4
            await etcd.wait_ready()
            wait_until(lambda: data_directory_version(etcd.member.data_directory) == (3, 5))
            assert read_program_version(f"/proc/{etcd.pid}/exe")[:2] == (3, 5)
            assert "red" in etcdctl(etcd, "get", "color")
        etcdctl(etcd, "defrag")  # writes the database
    shutil.rmtree(etcd.member.data_directory / "member" / lost)
    assert data_directory_version(etcd.member.data_directory) == (3, 5), "each of the two records is enough"


def create_after(docker):
    """During an election, the outcome of a change may be unknown."""
    return docker("node-2", "network", "create", "-d", "overlay", "after").code == 0
