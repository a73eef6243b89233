"""Mistakes with swarms, services, secrets and stacks: the docker command says what it says with Docker."""

import os
import re
import shlex
import subprocess
import tomllib
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from tests.e2e.conftest import Docker
from tests.e2e.overheard import Overheard, overheard
from tests.support.imitations import without_imitation_warning
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.long

TABLE = tomllib.loads((Path(__file__).parents[1] / "data" / "swarm-errors.toml").read_text())["mistake"]
STACK = "services: {web: {image: nginx, container_name: x, networks: [front]}}\nnetworks: {front: {}}\n"
STANDING = (
    "secret create pw /etc/hostname",
    "config create cf /etc/hostname",
    "network create -d overlay plain",
    "service create -d --name web nginx",
    "service create -d --name all --mode global nginx",
    "service create -d --name job --mode replicated-job alpine true",
    "service create -d --name one -p 8080:80 nginx",
    "service create -d --name host --publish mode=host,target=80,published=8081 nginx",
    "service create -d --name s --secret pw --config cf nginx",
)

Places = dict[str, Overheard]


@pytest.fixture(scope="module")
def places(lab_home: Path, docker_at: Docker, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Places]:
    """A node without a swarm, a manager with all that the table needs, and a worker.

    Beside the node without a swarm, 192.168.65.3 is the manager of another one.
    """
    pair = start(ClusterOptions(name="e2e-typing", nodes=2, managers=1), lambda _: None)
    single = start(ClusterOptions(name="e2e-outside", nodes=2, swarm=False), lambda _: None)
    nodes = {
        "manager": pair.node_by_name("node-1"),
        "worker": pair.node_by_name("node-2"),
        "outside": single.node_by_name("node-1"),
    }
    directory = tmp_path_factory.mktemp("typing")
    (directory / "stack.yaml").write_text(STACK)
    assert docker_at(single.node_by_name("node-2").config.socket_path, "swarm", "init").code == 0
    for command in STANDING:
        done = docker_at(nodes["manager"].config.socket_path, *shlex.split(command))
        assert done.code == 0, (command, done)
    with ExitStack() as open_sockets:
        yield {
            name: open_sockets.enter_context(overheard(directory / name, entry.config.socket_path))
            for name, entry in nodes.items()
        }
    delete("e2e-outside")
    delete("e2e-typing")


@pytest.mark.parametrize("row", TABLE, ids=lambda row: f"{row['on']}: {row['docker']}")
def test_a_mistake_is_answered_as_docker_answers_it(
    places: Places, docker_cli: Path, row: dict[str, Any], request: pytest.FixtureRequest
) -> None:
    if "missing" in row:
        request.applymarker(pytest.mark.xfail(reason=row["missing"], strict=True))
    place = places[row["on"]]
    place.last = 0
    done = subprocess.run(
        [docker_cli, *shlex.split(row["docker"])],
        cwd=place.place.parent,
        env={"DOCKER_HOST": f"unix://{place.place}", "PATH": os.environ["PATH"], "HOME": "/nonexistent"},
        capture_output=True,
        timeout=TIMEOUT_S,
        check=False,
        text=True,
    )
    expected = row.get("here", {}).get("says", row["says"])
    assert _general(without_imitation_warning(done.stderr)) == expected.strip()
    assert done.returncode == row.get("here", {}).get("exit", row.get("exit", 1))
    if "status" in row:
        assert place.last == row.get("here", {}).get("status", row["status"])


def _general(said: str) -> str:
    """What was said, with ID for every id and USAGE for the command's help."""
    said = re.sub(r"\b(?=[a-z0-9]*[0-9])[a-z0-9]{25}\b", "ID", said)
    return re.sub(r"\n*^Usage:.*", "\nUSAGE", said, flags=re.DOTALL | re.MULTILINE).strip()
