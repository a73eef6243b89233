"""What tests of several folders share."""

import math
from collections.abc import Iterator

import pytest

from shoal.cli import terminal
from shoal.cluster.live.etcd import EtcdProcess
from shoal.engines.simulator.kernel.fork_server import end_fork_servers
from shoal.system.masking.known import known_secrets
from tests.support.real_etcd import some_member


@pytest.fixture(scope="session", autouse=True)
def _no_timed_progress() -> None:
    """What a command prints in a test must not depend on the speed of the machine."""
    terminal.LOG_EVERY_S = math.inf


@pytest.fixture(scope="session", autouse=True)
def _end_fork_servers() -> Iterator[None]:
    """Simulated worlds share processes that start users' programs."""
    yield
    end_fork_servers()


@pytest.fixture(autouse=True)
def _no_secrets_of_earlier_tests() -> None:
    known_secrets.clear()


@pytest.fixture(scope="session")
def shared_etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdProcess]:
    """A real etcd, started, for every test that does not mind the others' keys: await wait_ready()."""
    etcd = EtcdProcess(some_member(tmp_path_factory.mktemp("etcd")))
    try:
        etcd.start()
        yield etcd
    finally:
        etcd.kill()
