"""A restart policy on a node whose clock is behind the leader's."""

import pytest

import shoal


@pytest.mark.long
def test_a_clock_that_is_behind_uses_up_no_restarts():
    with shoal.simulated(nodes=4) as swarm:
        swarm.do("clock-skew", on=["node-4"], offset="-10m", seconds=100)
        template = {
            "ContainerSpec": {"Image": "alpine", "Command": ["sleep", "20"]},
            "RestartPolicy": {"Delay": 0, "MaxAttempts": 1, "Window": 10 * 10**9},
            "Placement": {"Constraints": ["node.hostname==node-4"]},
        }
        swarm.request("node-1", "POST", "/services/create", {"Name": "job", "TaskTemplate": template})
        swarm.sleep(70)
        assert "running" in [task["Status"]["State"] for task in swarm.request("node-1", "GET", "/tasks")]
