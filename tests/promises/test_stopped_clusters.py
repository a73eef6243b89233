"""Clusters last from release to release. Each release's own code comes from git."""

import json
import subprocess
import sys
from contextlib import ExitStack

import pytest

from shoal.cluster.address_blocks import reserve_address_block
from shoal.system.versions.release import current_release
from tests.promises.engine_api import until
from tests.promises.releases import COMMITS, check_out
from tests.support.crashes import crash, shut_down

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]

WORK = """
docker network create -d overlay --attachable app
echo hush | docker secret create word -
docker run --name once -v work:/data alpine sh -c 'echo thesis >/data/file; echo layer >/file; echo logged'
docker service create -d --name web --secret word --network app --mode global --restart-delay 0s \\
    alpine sleep 9999
docker run -d --name db --restart always --network app alpine sleep 9999
docker network create last
"""
IDENTITIES = """docker node ls -q; docker network ls -q; docker service ls -q; docker images -q mine
docker network inspect -f '{{(index .IPAM.Config 0).Subnet}}' ingress app"""
POOL = ["--set", 'default_addr_pool=["10.200.0.0/16"]']
"""Releases up to 0.6.0 left ingress out of the pool, and a replay must do so, too."""


@pytest.fixture(scope="module")
def run_release(tmp_path_factory):
    """Give a function that runs the `shoal` command of a release, and returns its messages."""
    sources = tmp_path_factory.mktemp("releases")

    def run(release, place, *words):
        if not (source := sources / release).exists():
            check_out(release, source, "shoal", "node", "kvstore", "labs", "deploy")
        command = [sys.executable, "-m", "shoal", *words]
        return subprocess.run(
            command, cwd=source, env=place.environment, capture_output=True, text=True
        ).stderr

    return run


@pytest.mark.usefixtures("docker_cli", "namespaces")
@pytest.mark.parametrize(
    ("release", "option", "ending", "has_neighbor"),
    [
        ("0.5.0", "--no-swarm", "stop", True),
        ("0.6.0", "", "crash", False),
        ("0.6.0", "--simulated", "shutdown", False),
        ("0.7.0", "--etcd-members 3", "its own stop", True),
        ("0.7.0", "--simulated", "its own stop", False),
        ("0.8.0", "", "stop", False),
        ("0.8.0.dev0", "--simulated", "stop", False),  # the only one with version 4 of the record
    ],
)
def test_a_cluster_of_an_earlier_release_resumes(place, run_release, release, option, ending, has_neighbor):
    # No name leads to these addresses, so no other test takes them while the cluster is stopped.
    block = 200 + list(COMMITS).index(release)
    addresses = POOL if option == "--simulated" else ["--block", str(block)]
    place.environment["SHOAL_NODE_LAYER_STORE"] = str(place.path / "layers")
    directory = place.path / "home/old"
    with ExitStack() as cleanup:
        cleanup.callback(place.shoal, "down")
        said = run_release(release, place, "up", "-d", "--hosts", "2", *option.split(), *addresses)
        assert "ready in" in said
        record = json.loads((directory / "cluster.json").read_text())
        assert record.get("release") != current_release(), "today's code has run"
        select = place.shoal("env node-1")

        def sh(commands):
            return subprocess.check_output(["bash", "-ec", select + commands], text=True).split()

        sh(f"docker swarm init {WORK}" if option == "--no-swarm" else WORK)
        image = "alpine" if option == "--simulated" else sh("docker commit once mine")[0]
        before = sh(IDENTITIES)
        if ending == "stop":
            for command in ("ps", "chaos loss 5%", "up -d"):
                assert "restart the cluster with" in place.refusal(command)
            place.shoal("stop")
        elif ending == "its own stop":
            assert "is stopped" in run_release(release, place, "stop")
        elif ending == "crash":
            crash(directory)
        else:
            shut_down(directory, 5)
        if has_neighbor:
            cleanup.enter_context(reserve_address_block(block).held)

        said = place.python("shoal", "up", "-d").stderr
        assert "2 hosts ready" in said
        assert (f"moves from 127.0.{block}.0/24" in said) == has_neighbor
        assert ("gets etcd 3." in said) == (option != "--simulated" and "etcd_program" not in record)
        assert sh(IDENTITIES) == before
        assert sh("docker logs once; docker cp once:/file - | tar -xO") == ["logged", "layer"]
        assert sh(f"docker run --rm -v work:/data {image} cat /data/file") == ["thesis"]
        sh("docker exec db true; docker run --rm --network app alpine ping -c 1 db")
        (task,) = until(lambda: sh("docker ps -q -f name=web"), "the service has its task again")
        assert sh(f"docker exec {task} cat /run/secrets/word") == ["hush"]
