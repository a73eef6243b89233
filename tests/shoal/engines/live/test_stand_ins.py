"""What a node reports of its own trouble reaches the verdict, and stops a Compose project."""

from contextlib import closing
from unittest.mock import AsyncMock, MagicMock

import pytest

from shoal.cluster.record import Cluster, NodeEntry
from shoal.docker.api.containers import Config, Container
from shoal.engines.live.compose.host_checks import reject_substituted_image
from shoal.engines.live.crash_logs import NodeCrashLogScanner
from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.telemetry.event_log import TelemetryEventLogger
from shoal.node.edge.telemetry.log_output import LogLineWriter
from shoal.node.errors import Unavailable
from shoal.node.images.content import RegistryUnreachable, TemporaryRegistryFailure
from shoal.node.images.transfers import ImageTransferManager
from shoal.node.runtime import catalogue
from shoal.testbed.interface import Unsupported


@pytest.fixture
def cluster(tmp_path):
    config = NodeConfig(name="node-1", directory=tmp_path)
    return Cluster(name="c", directory=tmp_path, block=0, swarm=False, nodes=[NodeEntry(config=config)])


def log_of(cluster):
    output = LogLineWriter(cluster.nodes[0].config.log_path)
    return closing(TelemetryEventLogger("node-1", output, SystemClock(), "info", "text"))


async def pull(cluster, error):
    images, content = MagicMock(add=AsyncMock()), MagicMock()
    images.find.return_value.id = catalogue.find_built_in_image("alpine").id
    content.open_operation_runner.side_effect = error
    with log_of(cluster) as log:
        await ImageTransferManager(images, content, None, log).pull_quietly("alpine:3.22")


@pytest.mark.parametrize(
    ("error", "count"),
    [
        (TemporaryRegistryFailure("answers 429"), 1),
        (RegistryUnreachable("it is silent"), 1),
        (Unavailable("no internet"), 0),
    ],
)
async def test_a_built_in_image_that_nobody_chose_makes_a_run_undecided(error, count, cluster):
    with closing(NodeCrashLogScanner(cluster, is_new=True)) as logs:
        await pull(cluster, error)
        logs.scan_new_lines()
        assert [f"not pulled: {error}" in str(gap) for gap in logs.gaps] == [True] * count


async def test_a_project_is_refused_while_the_image_of_an_earlier_failure_is_there(cluster):
    await pull(cluster, TemporaryRegistryFailure("answers 429"))

    async def check(image_id):
        shown = Container(config=Config(image="docker.io/library/alpine:3.22"), image_id=image_id)
        docker, testbed = AsyncMock(), MagicMock()
        docker.try_inspect.return_value, testbed.crash_logs = shown, logs
        await reject_substituted_image(testbed, docker, "box", "node-1")

    with closing(NodeCrashLogScanner(cluster, is_new=False)) as logs:
        logs.scan_new_lines()
        assert not logs.gaps
        await check("sha256:" + "1" * 64)
        with pytest.raises(Unsupported, match="429"):
            await check(catalogue.find_built_in_image("alpine").id)


def test_a_timeout_in_a_node_makes_a_run_undecided(cluster):
    with closing(NodeCrashLogScanner(cluster, is_new=True)) as logs:
        with log_of(cluster) as log:
            log.emit("node.timed_out", waited_for="the keeper")
        logs.scan_new_lines()
        (reason,) = map(str, logs.gaps)
    assert "node-1 has waited too long for the keeper" in reason
