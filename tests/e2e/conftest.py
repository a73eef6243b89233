"""A real cluster for end-to-end tests: etcd, three agents as processes, and the docker CLI beside them."""

import os
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.record import Cluster, require_running_cluster
from tests.support.imitations import without_imitation_warning
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S


@dataclass(frozen=True)
class Done:
    """What a command came to."""

    code: int
    out: str
    err: str


Docker = Callable[..., Done]
"""docker(node, "run", "-d", ..., stdin=b"")."""


@pytest.fixture(scope="session")
def lab_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A home for the clusters of this run only."""
    home = tmp_path_factory.mktemp("lab")
    before = os.environ.get("SHOAL_HOME")
    os.environ["SHOAL_HOME"] = str(home)
    yield home
    if before is None:
        del os.environ["SHOAL_HOME"]
    else:
        os.environ["SHOAL_HOME"] = before


@pytest.fixture(scope="package")
def cluster(lab_home: Path) -> Iterator[Cluster]:
    """Three nodes, shared by the tests of the run: each test uses names of its own."""
    started = start(ClusterOptions(name="e2e", plugin_timeout_s=2.0), lambda _: None)
    yield started
    delete("e2e")


@pytest.fixture
def engine(cluster: Cluster) -> Callable[[str], RawEngineClient]:
    """A node's Engine API, by Shoal's own client."""
    return lambda node: RawEngineClient(
        require_running_cluster(cluster.name).node_by_name(node).config.socket_path, TIMEOUT_S
    )


@pytest.fixture(scope="session")
def docker_at(docker_cli: Path, tmp_path_factory: pytest.TempPathFactory) -> Docker:
    """The real docker CLI against whatever listens on a socket: docker(path, "run", ...)."""
    home = tmp_path_factory.mktemp("docker")

    def run(socket: Path, *arguments: str, stdin: bytes = b"") -> Done:
        # The CLI forwards SIGTERM to the container, so only SIGKILL surely ends one that hangs.
        command = ["timeout", "-k", "2", str(TIMEOUT_S), str(docker_cli), *arguments]
        environment = {"DOCKER_HOST": f"unix://{socket}", "PATH": os.environ["PATH"], "HOME": str(home)}
        done = subprocess.run(command, input=stdin, capture_output=True, env=environment, check=False)
        return Done(done.returncode, done.stdout.decode(), without_imitation_warning(done.stderr.decode()))

    return run


@pytest.fixture(scope="package")
def docker_on(cluster: Cluster, docker_at: Docker) -> Docker:
    """The real docker CLI against one of the nodes."""

    def run(node: str, *arguments: str, stdin: bytes = b"") -> Done:
        return docker_at(
            require_running_cluster(cluster.name).node_by_name(node).config.socket_path,
            *arguments,
            stdin=stdin,
        )

    return run


@pytest.fixture
def docker(docker_on: Docker) -> Docker:
    """The same, by its short name."""
    return docker_on


@pytest.fixture
def real(docker: Docker) -> Docker:
    """The docker CLI where real programs run."""
    tried = docker("node-1", "run", "--rm", "host", "true")
    if tried.code:
        pytest.skip(tried.err)
    return docker
