"""The checks at the end of a script fail it only for what went wrong, and miss nothing that it asked for."""

import pytest

import shoal


@pytest.fixture
def pair(swarm):
    swarm.create_network("app")
    swarm.run("aa", on="node-1", network="app")
    swarm.run("bb", on="node-2", network="app")
    return swarm


@pytest.mark.parametrize(
    "calls",
    [
        lambda swarm: swarm.request("node-3", "POST", "/swarm/leave?force=true"),
        lambda swarm: (
            swarm.do("update-node", node="node-3", role="worker"),
            swarm.do("remove-node", node="node-3", force=True),
        ),
        lambda swarm: (swarm.do("pause", container="bb", seconds=200), swarm.pause("node-2", seconds=100)),
        lambda swarm: (swarm.do("kill", container="bb", seconds=50), swarm.kill("node-2")),
        lambda swarm: (
            swarm.do("pause", container="bb", seconds=50),
            swarm.request("node-2", "DELETE", "/containers/bb?force=true"),
        ),
    ],
    ids=["leave", "remove a node", "two pauses", "two kills", "remove what is paused"],
)
def test_what_a_script_does_on_purpose_does_not_fail_it(pair, calls):
    calls(pair)
    pair.sleep(10)
    assert pair.finish()


def test_recovery_allows_for_the_lease_of_a_dead_host():
    with shoal.simulated(settings={"lease_s": "30"}) as swarm:
        swarm.kill("node-3")
        assert swarm.finish()


def test_traffic_that_starts_after_finish_is_sent():
    with pytest.raises(AssertionError, match="got no answer"), shoal.simulated(nodes=1) as swarm:  # noqa: PT012
        swarm.run("aa")
        swarm.finish()
        swarm.traffic("aa", "172.17.0.99", may_lose=0)
        swarm.sleep(3)
