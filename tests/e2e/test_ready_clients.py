"""Each ready client performs each of its models and consistencies against a real cluster."""

import itertools
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from shoal.cluster.live.etcd_binary import find_binary
from shoal.databases.catalog import HTTP, SYSTEMS
from tests.support.ready_servers import BUILDS
from tests.support.warm_command import warm_shoal
from tests.tools.real_bugs.table import BUGS, CLUSTERS, SCENARIOS

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


def passing_result(folder, scenario, variables, command=("play",)):
    (folder / "s.yaml").write_text(json.dumps(scenario))
    words = [warm_shoal(), *command, "s.yaml", "--json", "--keep", "kept"]
    played = subprocess.run(words, cwd=folder, env=os.environ | variables, capture_output=True, text=True)
    assert played.stdout, played.stderr
    result = json.loads(played.stdout)
    assert not [failure["text"] for failure in result["failures"]] + result["undecided"]
    assert "Traceback" not in played.stderr
    return result


@pytest.mark.release  # in test_ready_servers.py, each client meets a single real server
@pytest.mark.parametrize(
    "system", [name for name in SYSTEMS if name != HTTP and (name in BUILDS or not SYSTEMS[name].fork_of)]
)
def test_all_workloads_pass_and_go_on_after_a_kill(system, tmp_path, further_ids, crun, fuse):
    control = BUGS["mariadb-g-single" if system == "mariadb" else f"{system}-right"]
    file, offers = SCENARIOS / control.scenario, SYSTEMS[system]
    scenario = yaml.safe_load(file.read_text())
    members = list(scenario["data"])
    options = [{"model": model} for model in offers.models]
    options += [{"model": "set", "consistency": weaker} for weaker in offers.consistencies[1:]]
    for entry in options:
        entry |= {"system": system, "from": members, "clients": 3 if entry["model"] == "list-append" else 1}
    scenario |= {
        "compose": str(file.with_name("compose.yaml")),
        "traffic": options,
        "chaos": [],
        "timeline": [
            {"at": "6s", "do": "kill", "container": members[-1], "for": "1s"},
            {"at": "8s", "do": "wait", "until": "write"},
        ],
        "lasts": "12s",
        "settle": "90s",
    }
    result = passing_result(tmp_path, scenario, control.fixed.variables())
    for workload, member in itertools.product(result["workloads"], members):
        own = [call for call in workload["operations"] if call["container"] == member]
        assert (own[-1]["phase"], own[-1]["outcome"]) == ("final", "ok"), "followers do the final read, too"
        if member == members[-1]:
            assert any(call["outcome"] == "failed" for call in own), "a dead server gets no request"


@pytest.mark.release
@pytest.mark.parametrize("engine", ["play", "sim"])
def test_three_lines_search_a_cluster_whose_image_has_no_shell(engine, tmp_path, further_ids, crun, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    project = yaml.safe_load((SCENARIOS.parent / "etcd/compose.yaml").read_text())
    services = {
        name: {"build": ".", "environment": own["environment"]} for name, own in project["services"].items()
    }
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
    (tmp_path / "Dockerfile").write_text('FROM scratch\nCOPY root /\nCMD ["/etcd"]\n')
    (tmp_path / "root").mkdir()
    program = shutil.copy(find_binary(), tmp_path / "root/etcd")
    libraries = subprocess.run(["ldd", program], capture_output=True, text=True).stdout
    for library in re.findall(r"/\S+", libraries):
        subprocess.run(["cp", "--parents", library, tmp_path / "root"], check=True)
    scenario = {
        "compose": "compose.yaml",
        "traffic": [{"system": "etcd", "model": "register", "from": list(services)}],
        "chaos": [{"containers": list(services)}],
    }
    assert passing_result(tmp_path, scenario, {}, (engine, "--seed", "2"))["workloads"][0]["confirmed"]


def test_clients_find_the_passwords_of_a_project_and_keep_them_secret(tmp_path, further_ids, crun):
    shutil.copy(Path(__file__).with_name("servers_with_passwords.yaml"), tmp_path / "compose.yaml")
    (tmp_path / "password").write_text("marmalade7\n")
    systems = "mysql", "nats", "postgres", "redis"
    scenario = {
        "compose": "compose.yaml",
        "nodes": 1,
        "traffic": [{"system": name, "model": "set", "from": "app", "to": name} for name in systems],
        "lasts": "3s",
    }
    passing_result(tmp_path, scenario, {name.upper(): str(CLUSTERS[name].folder()) for name in systems})
    kept = [file for file in (tmp_path / "kept").rglob("*") if file.is_file()]
    assert not [file.name for file in kept if b"marmalade" in file.read_bytes()]


def test_the_client_of_redis_follows_its_keys_through_a_cluster(tmp_path, further_ids, crun):
    members = ["n1", "n2", "n3"]
    server = {"image": "redis", "command": "redis-server --cluster-enabled yes --protected-mode no"}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": dict.fromkeys(members, server)}))
    create = ["redis-cli", "--cluster-yes", "--cluster", "create", *(f"{name}:6379" for name in members)]
    scenario = {
        "compose": "compose.yaml",
        "setup": [{"containers": ["n1"], "command": create}],
        "traffic": [{"system": "redis", "model": "cas-register", "from": members, "keys": 8}],
        "lasts": "5s",
    }
    operations = passing_result(tmp_path, scenario, {})["workloads"][0]["operations"]
    assert len({(call["container"], call["key"]) for call in operations if call["outcome"] == "ok"}) == 3 * 8
