"""`shoal trace -- COMMAND` on live hosts, while another user works, and as if they were other machines."""

import json
import os
import subprocess

import pytest

from shoal.cluster.record import require_running_cluster
from tests.support.connected import connected_to
from tests.support.waiting import TIMEOUT_S, wait_until
from tests.support.warm_command import warm_shoal

pytestmark = pytest.mark.long


def check_trace(name, docker, docker_cli, folder):
    """Her script waits between two commands until his container runs. Her docker sends no header."""
    socket = require_running_cluster(name).node_by_name("node-1").config.socket_path
    script = f"""unset DOCKER_CUSTOM_HEADERS; touch {folder}/begun
        until test -e {folder}/done; do sleep 0.05; done
        {docker_cli} run -d --name hers --network traced -e TOKEN=hunter2 nginx"""
    docker("node-1", "network", "create", "-d", "overlay", "--attachable", "traced")
    try:
        with subprocess.Popen(
            [warm_shoal(), "trace", "--name", name, "--json", "--", "sh", "-ec", script],
            env={**os.environ, "DOCKER_HOST": f"unix://{socket}"},
            stdout=subprocess.PIPE,
            text=True,
        ) as tracing:
            try:
                wait_until((folder / "begun").exists, why="her script has not begun")
                assert (
                    docker("node-2", "run", "-d", "--name", "stranger", "--network", "traced", "nginx").code
                    == 0
                )
            finally:
                (folder / "done").touch()
            said = tracing.communicate(timeout=2 * TIMEOUT_S)[0]
    finally:
        docker("node-1", "rm", "-f", "hers")
        docker("node-2", "rm", "-f", "stranger")
        docker("node-1", "network", "rm", "traced")
    assert tracing.returncode == 0
    assert "hunter2" not in said
    assert "<stranger>" not in said
    steps = {step["id"]: step for step in json.loads(said)["steps"]}
    [step] = [
        s for s in steps.values() if s["source"] == "node-2" and s.get("fields", {}).get("entry") == "hers"
    ]
    chain = []
    while step.get("causes"):
        step = steps[step["causes"][0]]
        chain.append((step["kind"], step["source"], step["target"]))
    assert chain == [("watch", "etcd", "node-2"), ("write", "node-1", "etcd"), ("request", "you", "node-1")]


def test_a_row_on_another_host_leads_back_to_her_request(cluster, docker, docker_cli, tmp_path):
    check_trace(cluster.name, docker, docker_cli, tmp_path)


@pytest.mark.release
def test_the_mark_reaches_hosts_on_other_machines(cluster, docker, docker_cli, tmp_path):
    with connected_to(cluster.name) as far:
        check_trace(far, docker, docker_cli, tmp_path)
