"""Who may use the Engine API over TCP, and what runs there: the real docker CLI against a node."""

import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from shoal.cluster.authority import create_certificate_authority, issue_certificate
from shoal.node.edge.tls.x509 import CertificateSubject, Part
from tests.support.addresses import free_port, some_address
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[4]
Run = Callable[..., subprocess.CompletedProcess[str]]


@contextmanager
def node(directory: Path, docker_cli: str, address: str, *settings: str) -> Iterator[Run]:
    """The docker CLI against a node's TCP port: run("ps", certificates=Path)."""
    port = free_port(address, socket.SOCK_STREAM)
    command = [sys.executable, "-m", "shoal.node", "--name", "node-1", "--directory", str(directory / "node")]
    command += ["--underlay-address", address, "--engine-address", f"{address}:{port}", *settings]
    process = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)

    def run(*arguments: str, certificates: Path | None = None) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "DOCKER_HOST": f"tcp://{address}:{port}", "HOME": str(directory)}
        if certificates is not None:
            environment |= {"DOCKER_TLS_VERIFY": "1", "DOCKER_CERT_PATH": str(certificates)}
        return subprocess.run(
            [docker_cli, *arguments], capture_output=True, text=True, env=environment, timeout=TIMEOUT_S
        )

    try:
        assert process.stdout is not None
        assert "answers at" in process.stdout.readline()
        yield run
    finally:
        process.terminate()
        process.communicate(timeout=TIMEOUT_S)


@pytest.mark.long
def test_without_certificates_only_simulated_programs_run(tmp_path: Path, docker_cli: str) -> None:
    with node(tmp_path, docker_cli, some_address()) as docker:
        done = docker("run", "--rm", "alpine", "echo", "hi")
        assert done.stdout == "hi\n"
        assert "runs a stub program" in done.stderr
        assert "engine_address lets everybody who reaches it control this host" in done.stderr
        refused = docker("run", "--rm", "--runtime", "crun", "alpine", "id")
        assert "engine_address lets everybody" in refused.stderr


@pytest.mark.long
def test_with_certificates_only_clients_that_have_one_get_in(tmp_path: Path, docker_cli: str) -> None:
    now, address = time.time(), some_address()
    create_certificate_authority(tmp_path, "test", now)

    def certificate(name: str, part: Part) -> Path:
        return issue_certificate(tmp_path, CertificateSubject(name, part, (), (address,)), now)

    own, client = certificate("node-1", "manager"), certificate("bench", "client")
    with node(tmp_path, docker_cli, address, "--certificates", str(own)) as docker:
        assert docker("version").returncode != 0, "without encryption"
        assert "certificate is for the manager node-1" in docker("ps", certificates=own).stderr
        assert docker("ps", certificates=client).stderr == ""


@pytest.mark.long
def test_attached_output_arrives_over_tls(tmp_path: Path, docker_cli: str) -> None:
    """Without -i, the docker command closes its sending side before the program has printed anything."""
    now, address = time.time(), some_address()
    create_certificate_authority(tmp_path, "test", now)
    own = issue_certificate(tmp_path, CertificateSubject("node-1", "manager", (), (address,)), now)
    client = issue_certificate(tmp_path, CertificateSubject("bench", "client", (), (address,)), now)
    with node(tmp_path, docker_cli, address, "--certificates", str(own)) as docker:
        done = docker("run", "--rm", "alpine", "sh", "-c", "sleep 0.3; echo hi", certificates=client)
    assert (done.returncode, done.stdout) == (0, "hi\n")
