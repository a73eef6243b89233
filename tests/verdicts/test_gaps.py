"""What Shoal has not done as it was asked never passes, and never fails a right program."""

import json
import os
import subprocess
import warnings
from contextlib import suppress

import pytest

import shoal
from shoal.docker.compose.program.project_files import compose_command
from shoal.judge.verdict import Finding, Undecided, Verdict
from shoal.node.model.gaps import GAPS_MAX, Gap, GapLog
from shoal.scenario.results.gaps import verdict_despite
from tests.support.session import need_command

FAILED = Verdict((Finding("step", "no answer", 5),))
SHELL = {"image": "busybox", "command": "sleep 999", "stop_signal": "SIGKILL"}


@pytest.mark.parametrize(
    ("kind", "instead_of_pass", "instead_of_failure"),
    [
        ("dropped", "undecided", "failed"),
        ("lacking", "passed", "undecided"),
        ("imitated", "undecided", "undecided"),
        ("trouble", "undecided", "undecided"),
    ],
)
def test_what_each_kind_leaves_of_a_verdict(kind, instead_of_pass, instead_of_failure):
    gaps = [Gap(kind, "web has no limit", "remove it")]
    assert verdict_despite(gaps, Verdict()).word == instead_of_pass
    assert verdict_despite(gaps, FAILED).word == instead_of_failure
    assert verdict_despite([Gap(kind, "later", since=6)], FAILED).word == "failed"


def test_a_flood_of_harmless_gaps_hides_no_other():
    log = GapLog(Gap("lacking", str(number)) for number in range(2 * GAPS_MAX))
    log.record(Gap("dropped", "a limit"))
    assert len(log) == GAPS_MAX + 1
    assert verdict_despite(log, Verdict()).undecided == ("a limit",)


@pytest.mark.parametrize(
    ("options", "word"),
    [
        ({}, "passed"),
        ({"Init": True}, "passed"),
        ({"ReadonlyRootfs": True}, "undecided"),
        ({"PidsLimit": 5}, "undecided"),
    ],
)
def test_a_restriction_that_a_stub_ignores_is_no_pass(options, word):
    with suppress(Undecided), warnings.catch_warnings(action="ignore"), shoal.simulated(nodes=1) as swarm:
        swarm.request("node-1", "POST", "/containers/create", {"Image": "alpine", "HostConfig": options})
        verdict = swarm.verdict()
    assert verdict.word == word


def play_project(folder, project, **keys):
    need_command("busybox", "busybox-static")
    (folder / "compose.yaml").write_text(json.dumps(project))
    (folder / "s.yaml").write_text(json.dumps({"nodes": 2, "compose": ".", "lasts": "1s", **keys}))
    return shoal.play(folder / "s.yaml", live=True).verdict


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:Compose warns")
def test_a_limit_that_the_machine_drops(tmp_path, crun, namespaces):
    limit = {"device_write_bps": [{"path": "/dev/null", "rate": "1kb"}]}
    project = {"services": {"web": SHELL | {"blkio_config": limit}}}
    verdict = play_project(tmp_path, project, settings={"log_level": "error"})
    assert verdict.word == "undecided"
    assert "cannot enforce --device-write-bps of web: remove that limit" in str(verdict)


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:Compose warns")
def test_a_key_that_several_hosts_skip(tmp_path, crun, namespaces):
    network = {"driver_opts": {"com.docker.network.bridge.enable_icc": "false"}}
    project = {"services": {"web": SHELL, "db": SHELL}, "networks": {"default": network}}
    verdict = play_project(tmp_path, project, place={"db": "node-2"})
    assert verdict.word == "undecided"
    assert "place all containers on one host" in str(verdict)


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:Compose warns")
def test_a_collector_that_gets_no_logs(tmp_path, crun, namespaces):
    services = {
        "web": SHELL | {"logging": {"driver": "fluentd"}},
        "logs": SHELL | {"ports": ["24224:24224"]},
    }
    look = {"at": "1s", "do": "exec", "container": "logs", "command": ["test", "-s", "/log"]}
    verdict = play_project(tmp_path, {"services": services}, timeline=[look])
    assert verdict.word == "undecided"
    assert "logs gets no logs of web" in str(verdict)


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:Compose warns")
def test_compose_builds_no_other_file_than_the_inline_dockerfile(tmp_path, crun, namespaces):
    inline = {"dockerfile_inline": "FROM busybox:built-in"}
    services = {
        "web": {"build": {"context": ".", **inline}},
        "db": {"build": "app"},
        "job": {"build": {"context": "app", **inline}, "image": "${IMAGE:-mine}", "profiles": ["once"]},
    }
    (tmp_path / "app").mkdir()
    (tmp_path / "app/Dockerfile").write_text("FROM busybox:built-in\nENV OTHER=1")
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
    (tmp_path / "Dockerfile").write_text("FROM busybox:built-in\nENV OTHER=1")
    with shoal.live(nodes=1) as swarm:
        socket = swarm._session.testbed.hosts["node-1"].config.socket_path
        environment = os.environ | {"DOCKER_HOST": f"unix://{socket}", "DOCKER_BUILDKIT": "0"}
        web, db, job = (
            subprocess.run(
                [*compose_command(), "build", name], cwd=tmp_path, env=environment, capture_output=True
            )
            for name in services
        )
    assert (web.returncode != 0, db.returncode) == (True, 0)
    assert b"web has dockerfile_inline" in web.stdout + web.stderr
    assert b"job has dockerfile_inline" in job.stdout + job.stderr
