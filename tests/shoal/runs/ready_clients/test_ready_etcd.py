"""The ready client of etcd against a real server: its outcomes, its keys and its credentials."""

import json
import shutil

import pytest

import shoal
from shoal.cluster.live.etcd_binary import find_binary
from shoal.runs.ready_clients import preparation
from shoal.scripting.session import Refused

pytestmark = pytest.mark.slow


@pytest.fixture
def live(crun, namespaces):
    with shoal.live(nodes=1) as swarm:
        swarm.create_network("net", driver="bridge")
        yield swarm


@pytest.fixture
def start_etcd(live, tmp_path):
    shutil.copy(find_binary(), tmp_path / "etcd")
    tmp_path.chmod(0o755)

    def start(address="0.0.0.0:2379", first="true"):
        urls = f"--listen-client-urls http://{address} --advertise-client-urls http://{address}"
        command = f"{first}; exec /app/etcd --data-dir /tmp/data --bcrypt-cost 4 {urls}"
        return live.run("db", "sh", "-c", command, image="host", files=tmp_path, network="net")

    return start


def outcomes_between(result, began, ended):
    return {call.outcome for call in result.operations if began < call.began and call.ended < ended}


@pytest.mark.long
def test_a_write_is_unknown_in_a_pause_and_fails_while_the_server_is_down(live, start_etcd):
    server = start_etcd()
    load = live.workload("set", [server], system="etcd", timeout="500ms")
    live.do("wait", until="write")
    server.pause(seconds=2)
    paused_at = live.now
    live.sleep(2)
    server.kill()
    killed_at = live.now
    live.sleep(1.5)
    started_at = live.now
    server.start()
    live.do("wait", until="write")
    result = load.finish()

    assert result.verdict, result.sentence
    assert outcomes_between(result, paused_at, paused_at + 1.6) == {"unknown"}
    assert outcomes_between(result, killed_at + 0.5, started_at) == {"failed"}


@pytest.mark.long
def test_a_server_without_a_disk_loses_the_writes_of_another_container(live, start_etcd):
    server = start_etcd("0.0.0.0:4001", first="rm -rf /tmp/data")  # its log would fill /dev/shm
    app = live.run("app", image="host", network="net")
    load = live.workload("set", [app], system="etcd", to="db", port=4001, settle="2s")
    live.do("wait", until="write")
    server.restart()
    live.do("wait", until="write")
    assert load.finish().lost


@pytest.mark.long
def test_each_workload_gets_new_keys_from_a_server_that_does_not_listen_on_loopback(live, start_etcd):
    server = start_etcd("$(hostname -i):2379")
    for _ in range(2):
        load = live.workload("set", [server], system="etcd")
        live.do("wait", until="write")
        result = load.finish()
        assert result.verdict, result.sentence


@pytest.mark.long
def test_only_the_right_password_is_accepted(live, start_etcd, monkeypatch):
    monkeypatch.setattr(preparation, "DENIED_S", 1.0)
    server = start_etcd()
    server.wait_for_log("serving (client traffic|insecure client)")
    for path, body in {
        "user/add": {"name": "root", "password": "marmalade7"},
        "user/grant": {"user": "root", "role": "root"},
        "enable": {},
    }.items():
        server.execute(
            "busybox", "wget", "-O-", f"--post-data={json.dumps(body)}", f"127.0.0.1:2379/v3/auth/{path}"
        )

    with pytest.raises(Refused, match=r"etcd rejects its client .* set the workload's `user` or `password`"):
        live.workload("set", [server], system="etcd", password="another7")
    load = live.workload("set", [server], system="etcd", password="marmalade7")
    live.do("wait", until="write")
    assert load.finish().verdict
