"""What depends on a client's API version. The values are those of moby's integration tests."""

from shoal.engines.simulator.world import World
from tests.node.containers.test_run_options import ask, running
from tests.shoal.engines.simulator.play import play


def test_ipv4_can_be_turned_off_since_1_48() -> None:
    async def scenario(world: World) -> None:
        for version, has_ipv4 in (("1.47", True), ("1.48", False)):
            body = {"Name": version, "EnableIPv4": False, "EnableIPv6": True}
            await ask(world, "POST", f"/v{version}/networks/create", body)
            assert (await ask(world, "GET", f"/networks/{version}"))["EnableIPv4"] is has_ipv4

    play(scenario, nodes=1, swarm=False)


def test_info_names_the_firewall_since_1_49() -> None:
    async def scenario(world: World) -> None:
        assert (await ask(world, "GET", "/v1.49/info"))["FirewallBackend"] == {"Driver": "iptables"}
        assert "FirewallBackend" not in await ask(world, "GET", "/v1.48/info")

    play(scenario, nodes=1, swarm=False)


def test_the_short_id_is_an_alias_before_1_45() -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", "/networks/create", {"Name": "app"})
        short = (await running(world, "web"))["Id"][:12]
        await ask(
            world,
            "POST",
            "/networks/app/connect",
            {"Container": "web", "EndpointConfig": {"Aliases": ["www"]}},
        )
        for version, aliases in (("1.44", ["www", short]), ("1.45", ["www"])):
            networks = (await ask(world, "GET", f"/v{version}/containers/web/json"))["NetworkSettings"][
                "Networks"
            ]
            assert (networks["app"]["Aliases"], networks["bridge"]["Aliases"]) == (aliases, None)

    play(scenario, nodes=1, swarm=False)
