"""Programs that others wrote, and that mount their host's socket: Traefik and testcontainers.

Traefik is conda-forge's, and testcontainers is PyPI's; both are kept for the next time. The reaper of
testcontainers is not the real Ryuk, whose image only a registry has: see ryuk_stand_in.py.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tarfile
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from tests.support.debian import cache
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(400)]

TRAEFIK, TESTCONTAINERS = "traefik=3.7.1", "testcontainers==4.15.0"
STACK = """
services:
  traefik:
    image: traefik:v3.7
    command:
      - --providers.swarm.endpoint=unix:///var/run/docker.sock
      - --providers.swarm.exposedByDefault=false
      - --providers.swarm.refreshSeconds=1
      - --entryPoints.web.address=:80
    ports: ["{port}:80"]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    deploy:
      placement:
        constraints: [node.role == manager]
  whoami:
    image: traefik/whoami
    deploy:
      replicas: 2
      labels:
        - traefik.enable=true
        - traefik.http.routers.whoami.rule=Host(`whoami.localhost`)
        - traefik.http.services.whoami.loadbalancer.server.port=80
"""
USES_TESTCONTAINERS = """
import os, socket, urllib.request
from testcontainers.core import utils
from testcontainers.core.container import DockerContainer, Reaper
from testcontainers.core.labels import LABEL_SESSION_ID, SESSION_ID
from testcontainers.core.wait_strategies import HttpWaitStrategy, LogMessageWaitStrategy

utils.inside_container = lambda: False  # as on a laptop: CI runs in a container of another engine
web = DockerContainer("nginx").with_exposed_ports(80).waiting_for(HttpWaitStrategy(80)).start()
print(urllib.request.urlopen(f"http://{web.get_container_host_ip()}:{web.get_exposed_port(80)}").status)

# testcontainers 4.15 sends its filter without waiting until the reaper listens. So send it again.
LogMessageWaitStrategy("Started!").wait_until_ready(Reaper._container)
again = socket.create_connection(("localhost", Reaper._container.get_exposed_port(8080)))
again.sendall(f"label={LABEL_SESSION_ID}={SESSION_ID}\\r\\n".encode())
print(again.recv(4).decode(), flush=True)
os._exit(0)  # as in a crash: only the reaper can clean up
"""


def fetched(name: str, *command: str) -> Path:
    """A folder of the cache, which a command fills the first time. It gets the folder as its last word."""
    folder = cache() / name
    if not (folder / "ready").exists():
        if shutil.which(command[0]) is None:
            pytest.skip(f"{command[0]} is needed to fetch {name}")
        shutil.rmtree(folder, ignore_errors=True)
        subprocess.run([*command, str(folder)], check=True)
        (folder / "ready").touch()
    return folder


@pytest.fixture(scope="module")
def manager(lab_home, tmp_path_factory):
    """The socket of the manager of two hosts. Their layers stay out of the user's store."""
    settings = {"layer_store": str(tmp_path_factory.mktemp("layers")), "internet": "false"}
    settings |= {"cpus": "4", "memory": "8G", "generic_resources": '["gpu=a"]'}
    started = start(
        ClusterOptions(name="socket-clients", nodes=2, managers=1, settings=settings), lambda _: None
    )
    yield started.node_by_name("node-1").config.socket_path
    delete("socket-clients")


@pytest.fixture
def do(manager, docker_cli, tmp_path):
    def run(*arguments):
        environment = {"DOCKER_HOST": f"unix://{manager}", "DOCKER_BUILDKIT": "0", "HOME": str(tmp_path)}
        done = subprocess.run([docker_cli, *arguments], env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


def test_hosts_report_and_give_out_the_resources_in_their_settings(do):
    assert do("info", "-f", "{{.NCPU}} {{.MemTotal}}").split() == ["4", str(8 << 30)]
    assert json.loads(do("node", "inspect", "-f", "{{json .Description.Resources}}", "node-2")) == {
        "NanoCPUs": 4 * 10**9,
        "MemoryBytes": 8 << 30,
        "GenericResources": [{"NamedResourceSpec": {"Kind": "gpu", "Value": "a"}}],
    }
    job = ("--name=large", "--mode=replicated-job", "--reserve-memory=2G", "--generic-resource=gpu=1")
    do("service", "create", "--detach", *job, "alpine", "env")
    wait_until(lambda: "DOCKER_RESOURCE_GPU=a" in do("service", "logs", "--raw", "large"))
    do("service", "rm", "large")


@pytest.mark.release
def test_traefik_follows_a_scaled_service(do, tmp_path):
    conda = ("micromamba", "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge")
    program = fetched(TRAEFIK, *conda, TRAEFIK, "--prefix") / "bin/traefik"
    with tarfile.open(image := tmp_path / "traefik.tar", "w", dereference=True) as archive:
        archive.add(program, "traefik")
        for loader in Path("/").glob("lib*/ld-linux*"):  # it needs no library, but asks for this
            archive.add(loader)
    do("import", "--change", 'ENTRYPOINT ["/traefik"]', str(image), "traefik:v3.7")
    image.unlink()
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    (tmp_path / "stack.yml").write_text(STACK.format(port=port))
    do("stack", "deploy", "--detach=true", "-c", str(tmp_path / "stack.yml"), "proxy")

    def hostname():
        request = urllib.request.Request(f"http://127.0.0.1:{port}", headers={"Host": "whoami.localhost"})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                request, timeout=2
            ) as page:
                return re.search(r"Hostname: (\w+)", page.read().decode())[1]
        except urllib.error.HTTPError as response:
            response.close()
            return None
        except OSError:
            return None

    def is_answered_by(replicas):
        names = set()
        for _ in range(3 * replicas + 3):
            if (name := hostname()) is None:
                return False
            names.add(name)
        return len(names) == replicas

    wait_until(lambda: is_answered_by(2), why="two tasks do not answer")
    for replicas in (4, 1):
        do("service", "scale", "--detach", f"proxy_whoami={replicas}")
        wait_until(lambda count=replicas: is_answered_by(count), why=f"{replicas} tasks do not answer")
    do("stack", "rm", "proxy")


def test_testcontainers_starts_a_container_and_its_reaper_removes_it(do, manager, tmp_path):
    library = fetched(
        TESTCONTAINERS, sys.executable, "-m", "pip", "install", "--quiet", TESTCONTAINERS, "--target"
    )
    shutil.copy(Path(__file__).with_name("ryuk_stand_in.py"), tmp_path / "ryuk.py")
    (tmp_path / "Dockerfile").write_text('FROM python:built-in\nCOPY ryuk.py /\nCMD ["python", "/ryuk.py"]\n')
    do("build", "-t", "testcontainers/ryuk:0.8.1", str(tmp_path))
    environment = {"DOCKER_HOST": f"unix://{manager}", "PYTHONPATH": str(library), "HOME": str(tmp_path)}
    done = subprocess.run(
        [sys.executable, "-c", USES_TESTCONTAINERS],
        env={**environment, "PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
    )
    assert done.stdout.split() == ["200", "ACK"], done.stderr
    wait_until(lambda: not do("ps", "-aq", "--filter", "label=org.testcontainers"), why="containers are left")
