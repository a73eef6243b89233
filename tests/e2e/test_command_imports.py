"""The everyday commands of a running cluster load only what they use."""

import pytest

from tests.support.imports import HEAVY, loaded_among, run_shoal

pytestmark = pytest.mark.slow

GRPC = ("asyncio", "grpc", "google.protobuf")
FAULTS = ("shoal.node.chaos", "shoal.scenario.schema.fault_steps")


@pytest.mark.parametrize(
    ("words", "says", "needless"),
    [
        ("env node-1", "DOCKER_HOST", (*GRPC, *FAULTS, "http")),
        ("ps --json", "[", (*GRPC, *FAULTS, "zipfile")),
        ("status", "SEEN BY", FAULTS),
        ("chaos delay 1ms --port 9 --for 1ms", "delayed by 1ms", ("http", "email", "zipfile")),
        ("chaos list --json", "[", ("http", "email", "zipfile")),
        ("drops --json", "[", FAULTS),
    ],
)
def test_a_command_loads_no_needless_package(cluster, words, says, needless):
    done = run_shoal(*words.split(), "--name", cluster.name)
    assert done.code == 0, done.text
    assert says in done.text
    assert loaded_among(done.modules, (*HEAVY, *needless)) == []
