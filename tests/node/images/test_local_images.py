"""`play` and `try` take images from the user's engine. A Shoal host stands in for that engine."""

import json
import os
from pathlib import Path

import pytest

from tests.node.images.making import busybox
from tests.support.choice import by_suite
from tests.support.session import need_command
from tests.support.terminal import terminal

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

SLEEP = {"command": ["sleep", "999"]}
BUILDKIT = {"context": ".", "ssh": ["default"]}


@pytest.fixture(scope="module")
def place(tmp_path_factory) -> Path:
    return tmp_path_factory.mktemp("local")


@pytest.fixture(scope="module")
def user(place, docker_cli, crun):
    """A terminal whose docker command uses the engine, which has the image mine:1."""
    need_command("busybox", "busybox-static")
    (place / "base.tar").write_bytes(busybox())
    exports = "export SHOAL_LOCAL_IMAGES=true DOCKER_HOST=unix://$SHOAL_HOME/engine/node-1/docker.sock"
    with terminal(place) as type_in:
        store = os.environ["SHOAL_NODE_LAYER_STORE"] + "-engine"
        type_in(f"SHOAL_NODE_LAYER_STORE={store} shoal up -d --nodes 1 --no-swarm --no-broker --name engine")
        type_in(f"{exports}; unset DOCKER_CONTEXT; {making('mine:1', 'one')}")
        type_in("shoal up -d --nodes 2 --no-broker --name hosts")
        yield lambda commands: type_in(f"{exports}; unset DOCKER_CONTEXT; {commands}")


def making(name: str, word: str) -> str:
    return f"docker import -c 'ENV WORD={word}' -c 'STOPSIGNAL SIGKILL' base.tar {name}"


def prints(container: str, word: str) -> dict:
    return {"at": "0s", "do": "exec", "container": container, "command": ["env"], "prints": f"WORD={word}"}


@pytest.fixture
def play(user, place):
    def run(options="--name hosts", project=None, code=0, **keys) -> str:
        if project:
            (place / "compose.yaml").write_text(json.dumps({"services": project}))
            keys["compose"] = "./compose.yaml"
        (place / "it.yaml").write_text(json.dumps({"title": "It", "nodes": 2, **keys}))
        return user(f"code=0; shoal play it.yaml {options} || code=$?; test $code = {code}")

    return run


@pytest.mark.long
def test_an_image_is_copied_once_and_again_after_a_change(user, play):
    def run(host, word):
        return play(
            containers={"app": {"on": host, "image": "app:dev", **SLEEP}}, timeline=[prints("app", word)]
        )

    user(making("app:dev", "one"))
    assert "Copying app:dev from docker" in run("node-1", "one")
    said = run("node-2", "one")
    assert "is taken from docker" in said
    assert "Copying" not in said
    user(making("app:dev", "two"))
    assert "Copying app:dev from docker" in run("node-1", "two")


@pytest.mark.long
def test_services_bases_and_builds_that_need_buildkit(user, play, place):
    user(f"{making('kit:1', 'kit')}; {making('task:1', 'task')}")
    (place / "Dockerfile").write_text("ARG V=1\nFROM absent AS unused\nFROM mine:$V\nRUN touch /built\n")
    said = play(
        project={"built": {"build": ".", **SLEEP}, "kit": {"image": "kit:1", "build": BUILDKIT, **SLEEP}},
        services={"tasks": {"image": "task:1", "replicas": 2, **SLEEP}},
        containers={"plain": {"on": "node-2", "image": "alpine:3.22"}},
        timeline=[prints("built", "one"), prints("kit", "kit")],
    )
    assert said.count("is taken from docker") == 3  # not the engine's built-in alpine
    assert "Shoal does not build kit:1, because build.ssh needs BuildKit" in said


ABSENT = {"on": "node-1", "image": "absent:1"}


@pytest.mark.long
@pytest.mark.parametrize(
    "keys",
    [
        {"code": 2, "containers": {"app": ABSENT}},
        {"code": 2, "services": {"app": {"image": "absent:1"}}},
        {"code": 2, "project": {"app": {"image": "absent:1"}}},
        {"code": 2, "project": {"app": {"build": "."}}},
        {"code": 2, "project": {"app": {"image": "absent:1", "build": BUILDKIT}}},
        {"code": 3, "timeline": [{"at": "0s", "do": "run", "name": "app", "container": ABSENT}]},
    ],
)
def test_a_missing_image_is_no_failure(play, place, keys):
    (place / "Dockerfile").write_text("FROM absent:1\n")
    said = " ".join(play(**keys).split())
    assert "the image absent:1 is not available" in said
    assert "load it in your Docker or Podman engine" in said


@pytest.mark.long
def test_the_option_leaves_the_engine_alone(user, play):
    user(making("private:1", "one"))
    containers = {"app": {"on": "node-1", "image": "private:1", **SLEEP}}
    assert "private:1 is not available" in play(
        "--name hosts --no-local-images", code=2, containers=containers
    )


@pytest.mark.parametrize("name", by_suite(["mine:1", "nginx"], long=["nginx"]))
def test_try_takes_an_image(user, place, name):
    user(f"docker tag mine:1 {name}")
    (place / "compose.yaml").write_text(json.dumps({"services": {"app": {"image": name, **SLEEP}}}))
    said = user("shoal try --budget 1s --in app -- true || true")
    assert "is taken from docker" in said
    assert "does not start" not in said
