"""A cluster warns of each imitation, and a Compose project gets one only if the user has chosen that."""

import json
import socket

import pytest

from tests.node.images.making import busybox, image
from tests.node.images.registries import publish

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

IMITATION = "built-in imitation, not the original"
TRY = "shoal try --budget 1s --in app {} -- true"


@pytest.fixture
def newcomer(sh):
    """The terminal of a user who has seen no warning yet."""
    sh("rm -f home/default/seen-advice/*")
    return sh


@pytest.mark.parametrize("name", ["nginx", "alpine:3.22"])
def test_the_first_container_of_a_cluster_gets_the_warning_on_stderr(newcomer, name):
    create = f"docker rm $(docker create {name})"
    assert f'"docker pull {name}"' in newcomer(create, is_whole=True)
    assert "original" not in newcomer(f"{create}; on node-2 rm $(on node-2 create {name})", is_whole=True)


@pytest.mark.parametrize("name", ["python", "host", "nginx:built-in", "base"])
def test_other_names_get_none(sh, name):
    assert "original" not in sh(f"docker rm $(docker create {name})", is_whole=True)


def test_services_and_builds_get_it(newcomer):
    for command in (
        "docker service create -d --name idle --replicas 0 nginx; docker service rm idle",
        "echo 'FROM nginx' | docker build -",
    ):
        assert '"docker pull nginx"' in newcomer(command, is_whole=True)


@pytest.fixture
def project(tmp_path):
    service = {"image": "busybox", "command": ["sleep", "999"]}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": {"app": service, "other": service}}))
    (tmp_path / "s.yaml").write_text("{title: t, compose: compose.yaml, nodes: 1, lasts: 1s}")
    return tmp_path


@pytest.mark.long
@pytest.mark.parametrize("command", ["shoal play s.yaml {}", "shoal sim s.yaml {}", TRY])
def test_each_report_says_it(sh, project, command, request):
    if command.startswith("shoal sim"):
        request.getfixturevalue("guest_kernel")
    sh(command.format("--json --junit r.xml") + " >r.json || test $? = 3", project)
    for report in ("r.json", "r.xml"):
        assert IMITATION in (text := (project / report).read_text())
        assert "docker pull busybox" in text


@pytest.mark.long
def test_a_project_gets_the_original_from_a_registry_or_is_refused(sh, project, registry):
    def run(mirror, command=TRY):
        settings = f"SHOAL_NODE_REGISTRY_MIRROR=http://{mirror} SHOAL_NODE_LAYER_STORE={sh.layers}-of-try"
        return sh(f"{settings} {command.format('--json')} 2>&1 || echo exit code $?", project)

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for mirror in (f"127.0.0.1:{closed.getsockname()[1]}", registry):
            said = run(mirror)
            assert "only its built-in imitation of busybox:latest" in said
            assert said.endswith("exit code 2")
    for command in ("shoal play s.yaml {}", "shoal sim s.yaml {}"):
        assert "only its built-in imitation of busybox:latest" in run(registry, command)
    publish(image([busybox()]), f"{registry}/library/busybox:latest")
    assert "imitation" not in run(registry)
    said = run(registry, "shoal try --budget 1s {} -- docker run --rm alpine true")
    assert "only its built-in imitation of alpine:latest" in said
