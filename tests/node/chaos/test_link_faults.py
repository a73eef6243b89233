"""A fault takes the links of containers down, with their carrier."""

import pytest

import shoal
from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.carrier import LinkDown
from shoal.node.datapath.drops import DropReason
from shoal.node.model.network import NetworkSpec
from tests.shoal.engines.simulator.breaking import fault, heal, sandbox
from tests.shoal.engines.simulator.play import macvlan, overlay, play, reaches, run, settle, start


def has_carrier(world: World, name: str) -> bool:
    return sandbox(world, "node-1", name).describe_network_namespace().interfaces[1].has_carrier


@pytest.mark.parametrize("driver", ["bridge", "overlay", "macvlan", "ipvlan"])
def test_a_link_carries_nothing_until_the_last_of_its_faults_has_ended(driver: str) -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        if driver == "overlay":
            await overlay(world, "net")
        elif driver == "macvlan":
            await macvlan(world, "node-1", "net")
        else:
            await agent.controller.create(NetworkSpec(name="net", driver=driver))
        at = {name: await start(world, "node-1", name, "net") for name in ("web", "db", "cache")}
        assert await reaches(world, "node-1", "web", at["db"])
        routes = sandbox(world, "node-1", "db").describe_network_namespace().routes
        fault(world, "node-1", LinkDown(), containers=("db",), for_s=10)
        fault(world, "node-1", LinkDown(), containers=("db",), networks=("net",), for_s=20)
        assert (has_carrier(world, "db"), has_carrier(world, "web")) == (False, True)
        assert sandbox(world, "node-1", "db").describe_network_namespace().routes == routes
        await settle(world, 11)
        assert not await reaches(world, "node-1", "web", at["db"])
        assert not await reaches(world, "node-1", "db", at["web"])
        assert await reaches(world, "node-1", "web", at["cache"])
        assert agent.counters.total_dropped(DropReason.PORT_DOWN) >= 2
        await settle(world, 10)
        assert has_carrier(world, "db")
        assert await reaches(world, "node-1", "web", at["db"])
        assert agent.counters.unaccounted_frame_count() == 0

    play(scenario, nodes=1)


def test_a_container_that_restarts_has_no_carrier_and_is_found_after_the_heal() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await start(world, "node-1", "web", "bridge")
        db = await start(world, "node-1", "db", "bridge")
        assert await reaches(world, "node-1", "web", db)
        fault(world, "node-1", LinkDown(), containers=("db",))
        await agent.containers.restart("db", timeout_s=0, signal=None)
        assert not has_carrier(world, "db")
        assert (await run(world, "node-1", "host", "ip", "link")).text.count("NO-CARRIER") == 1
        await settle(world, 5)
        heal(world, "node-1")
        assert await reaches(world, "node-1", "web", db), "it has another MAC address now"

    play(scenario, nodes=1)


def test_a_script_takes_one_link_down_and_a_restarted_host_keeps_it_down() -> None:
    with shoal.simulated(nodes=2) as swarm:
        swarm.create_network("app")
        db = swarm.run("db", "sleep", "999", image="alpine", on="node-2", network="app", restart="always")
        db.link_down("app", seconds=60)
        assert "<NO-CARRIER,BROADCAST,MULTICAST,UP> mtu 1450" in db.execute("ip", "link", "show", "eth0").text
        assert "RUNNING" not in db.execute("ifconfig", "eth0").text
        assert "LOWER_UP" in db.execute("ip", "link", "show", "eth1").text
        assert (swarm.faults[0].hits, swarm.faults[0].unit) == (1, "link")
        swarm.kill("node-2")
        swarm.start("node-2")
        swarm.wait_until(lambda: db.status == "running")
        assert db.execute("cat", "/sys/class/net/eth0/carrier").text == "0\n"
        swarm.heal()
        assert db.execute("cat", "/sys/class/net/eth0/carrier").text == "1\n"


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({}, "whose links go down"),
        ({"containers": ["db"], "ports": [80]}, "use a partition"),
        ({"containers": ["db"], "direction": "incoming"}, "use a partition"),
        ({"containers": ["db"], "planes": ["data"]}, "plane"),
    ],
)
def test_only_whole_links_can_go_down(keys: dict, message: str) -> None:
    with shoal.simulated(nodes=1) as swarm:
        swarm.run("db", "sleep", "999", image="alpine")
        with pytest.raises((ValueError, shoal.Refused), match=message):
            swarm.do("link-down", seconds=1, **keys)
