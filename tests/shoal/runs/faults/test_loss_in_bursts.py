"""A loss that its bursts cannot reach is refused, with the limit and a burst that works."""

import pytest

import shoal
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.edge.grpc.messages import injection
from shoal.node.rpc.v1.chaos_pb2 import InjectRequest
from shoal.scenario.files.load import ScenarioError, parse

REFUSAL = "bursts of 2 can lose at most 66.6% of packets: for 90%, give a burst of at least 9"


def test_a_scenario_file_is_refused():
    with pytest.raises(ScenarioError, match=REFUSAL):
        parse("title: t\ntimeline: [{at: 0s, do: loss, rate: 0.9, burst: 2, for: 1s}]\n")


def test_a_script_is_refused():
    with shoal.simulated(nodes=2) as swarm, pytest.raises(shoal.Refused, match=REFUSAL):
        swarm.do("loss", rate=0.9, burst=2, seconds=1)


def test_a_recorded_request_replays_with_the_rate_that_it_had():
    recorded = InjectRequest(duration_s=5, loss={"rate": 0.9, "burst": 2})
    assert injection(recorded).kind == Loss(2 / 3, 2)
