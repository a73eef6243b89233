"""The swarm's rules for networks, and swarm networks of local drivers, through the Engine API."""

import re
from typing import Any

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.errors import Failed
from tests.node.services.asking import ask, refused, service_body, update
from tests.shoal.engines.simulator.play import address_of, overlay, play, reaches, run, settle, start


async def network(world: World, name: str, subnet: str = "", node: str = "node-1", **more: Any) -> Any:
    ipam = {"Config": [{"Subnet": subnet, "IPRange": more.pop("block", "")}] if subnet else []}
    return await ask(world, "POST", "/networks/create", {"Name": name, "IPAM": ipam, **more}, node)


async def service(world: World, name: str, target: str, replicas: int | None, mode: str = "vip") -> None:
    """Create a service on node-1, or a global one if ``replicas`` is None."""
    body = service_body(name, EndpointSpec={"Mode": mode})
    body["Mode"] = {"Global": {}} if replicas is None else {"Replicated": {"Replicas": replicas}}
    body["TaskTemplate"]["Networks"] = [{"Target": target}]
    if replicas is not None:
        body["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==node-1"]}
    await ask(world, "POST", "/services/create", body)
    await settle(world, 2)


async def states(world: World, name: str) -> list[str]:
    identity = (await ask(world, "GET", f"/services/{name}"))["ID"]
    tasks = [task for task in await ask(world, "GET", "/tasks") if task["ServiceID"] == identity]
    assert not [task for task in tasks if task["Status"]["State"] == "new" and "NodeID" in task]
    return sorted(task["Status"]["State"] for task in tasks)


async def names(world: World, node: str) -> list[str]:
    return [network["Name"] for network in await ask(world, "GET", "/networks", node=node)]


def test_there_is_one_ingress_and_no_container_attaches_to_it() -> None:
    async def scenario(world: World) -> None:
        body = {"Name": "second", "Driver": "overlay", "Ingress": True}
        for more, status, says in (
            ({}, 409, r"ingress network \(\w{25}\) is already present"),
            ({"Attachable": True}, 400, "ingress network cannot be attachable"),
            ({"Driver": "bridge", "Scope": "swarm"}, 501, "only overlay driver is currently supported"),
        ):
            answer = await refused(world, "POST", "/networks/create", body | more)
            assert answer[0] == status
            assert re.search(says, answer[1])
        with pytest.raises(Failed, match="network ingress not manually attachable"):
            await start(world, "node-1", "web", "ingress")

    play(scenario, nodes=1)


def test_a_worker_knows_only_the_overlays_that_it_uses() -> None:
    async def scenario(world: World) -> None:
        node = await ask(world, "GET", "/nodes/node-3")
        path = f"/nodes/{node['ID']}/update?version={node['Version']['Index']}"
        await ask(world, "POST", path, node["Spec"] | {"Role": "worker"})
        for name in ("app", "other"):
            await overlay(world, name)
        await settle(world)
        for method in ("GET", "DELETE"):
            assert await refused(world, method, "/networks/app", node="node-3") == (
                404,
                "network app not found",
            )
        await start(world, "node-3", "loose", "app")
        shown = await ask(world, "GET", "/networks/app?verbose=true", node="node-3")
        assert [task["Name"] for task in shown["Services"][""]["Tasks"]] == ["loose"]
        await network(world, "other", node="node-3")
        assert await start(world, "node-3", "near", "other") == "172.19.0.2"

    play(scenario)


def test_tasks_and_virtual_addresses_wait_until_addresses_are_free() -> None:
    async def scenario(world: World) -> None:
        await network(world, "tiny", "10.66.0.0/29", Driver="overlay")
        await service(world, "first", "tiny", 5)  # the gateway, its own address and the balancer take three
        assert await states(world, "first") == ["new", "new", "running", "running", "running"]
        await service(world, "second", "tiny", 1)
        assert await states(world, "second") == ["new"]
        assert (await ask(world, "GET", "/services/second"))["Endpoint"] == {"Spec": {}}
        await ask(world, "DELETE", "/services/first")
        await settle(world, 15)
        assert await states(world, "second") == ["running"]
        assert len((await ask(world, "GET", "/services/second"))["Endpoint"]["VirtualIPs"]) == 1
        changed = await update(world, "second", EndpointSpec={"Mode": "dnsrr"})
        assert changed["Endpoint"] == {"Spec": {"Mode": "dnsrr"}}

    play(scenario, nodes=2)


def test_an_overlay_waits_until_a_subnet_is_free() -> None:
    async def main() -> None:
        async with World(1, 1, swarm=True, settings={"default_addr_pool": ("10.0.0.0/23",)}) as world:
            await settle(world)
            for name in ("one", "two"):
                await overlay(world, name)
            assert (await ask(world, "GET", "/networks/two"))["IPAM"]["Config"] is None
            with pytest.raises(Failed, match="attaching to network failed"):
                await start(world, "node-1", "early", "two")
            await service(world, "web", "two", 1)
            assert await states(world, "web") == ["new"]
            await ask(world, "DELETE", "/networks/one")
            await settle(world, 2)
            assert (await ask(world, "GET", "/networks/two"))["IPAM"]["Config"][0]["Subnet"] == "10.0.1.0/24"
            assert await states(world, "web") == ["running"]

    loop.run(main())


def test_an_overlay_waits_until_its_own_subnet_is_free() -> None:
    async def scenario(world: World) -> None:
        await network(world, "one", "10.77.0.0/16", Driver="overlay")
        made = await network(world, "two", "10.77.1.0/24", Driver="overlay", Attachable=True)
        assert "another network overlaps 10.77.1.0/24" in made["Warning"]
        assert (await ask(world, "GET", "/networks/two"))["IPAM"]["Config"] is None
        with pytest.raises(Failed, match=r"another network overlaps 10\.77\.1\.0/24"):
            await start(world, "node-1", "early", "two")
        await service(world, "web", "two", 1)
        assert await states(world, "web") == ["new"]
        await ask(world, "DELETE", "/networks/one")
        await settle(world, 2)
        assert await states(world, "web") == ["running"]
        assert (await start(world, "node-1", "late", "two")).startswith("10.77.1.")

    play(scenario, nodes=1)


async def cameras(world: World, driver: str) -> str:
    """Run the global service "cam" on two hosts, in the swarm's network "lan"; return the network's id."""
    for number in (1, 2):
        settings = {"ConfigOnly": True, "Options": {"parent": "eth0"}, "block": f"10.9.0.{32 * number}/28"}
        await network(world, "conf", "10.9.0.0/24", f"node-{number}", **settings)
    made = await network(
        world, "lan", Driver=driver, Scope="swarm", Attachable=True, ConfigFrom={"Network": "conf"}
    )
    await service(world, "cam", "lan", None)
    return str(made["Id"])


@pytest.mark.parametrize("driver", ["macvlan", "ipvlan"])
def test_a_service_on_the_lan_has_names_on_all_hosts(driver: str) -> None:
    async def scenario(world: World) -> None:
        async def found(name: str) -> list[str]:
            return sorted(
                re.findall(r"10\.9\.0\.\d+", (await run(world, "node-1", "lan", "nslookup", name)).text)
            )

        identity = await cameras(world, driver)
        tasks = [(await ask(world, "GET", "/containers/json", node=f"node-{n}"))[0] for n in (1, 2)]
        near, far = (task["NetworkSettings"]["Networks"]["lan"]["IPAddress"] for task in tasks)
        assert await found("cam") == await found("tasks.cam") == [near, far]
        assert await found(tasks[1]["Names"][0][1:]) == [far]
        assert (await ask(world, "GET", "/services/cam"))["Endpoint"]["VirtualIPs"] == [
            {"NetworkID": identity}
        ]
        await world.kill_node("node-2")
        await settle(world, 30)
        assert await found("cam") == [near]

    play(scenario)


def test_a_service_on_a_macvlan_takes_its_addresses_from_each_host() -> None:
    async def scenario(world: World) -> None:
        identity = await cameras(world, "macvlan")
        (task,) = await ask(world, "GET", "/containers/json", node="node-2")
        assert task["NetworkSettings"]["Networks"]["lan"]["NetworkID"] == identity
        assert address_of(world, "node-2", task["Id"]) == "10.9.0.65"
        assert await reaches(world, "node-2", task["Id"], "10.9.0.33")
        shown = await ask(world, "GET", "/networks/lan", node="node-2")
        assert (shown["Id"], shown["Scope"], shown["Options"]) == (identity, "swarm", {"parent": "eth0"})
        assert (await names(world, "node-2")).count("lan") == 1
        errors = {task["Status"].get("Err", "") for task in await ask(world, "GET", "/tasks")}
        assert any('configuration network "conf" does not exist' in error for error in errors), "on node-3"
        await ask(world, "DELETE", "/services/cam")
        await ask(world, "DELETE", "/networks/lan")
        await settle(world, 15)
        await ask(world, "DELETE", "/networks/conf", node="node-2")
        assert "lan" not in await names(world, "node-2")

    play(scenario)


def test_a_bridge_of_the_swarm_is_on_a_host_while_a_container_is() -> None:
    async def scenario(world: World) -> None:
        made = await network(world, "br", "10.9.0.0/24", Scope="swarm", Attachable=True)
        assert "--config-from" in made["Warning"]
        assert await start(world, "node-1", "web", "br") == "172.19.0.2"
        bridge = f"br-{made['Id'][:12]}"
        links = (await run(world, "node-1", "host", "ip", "link")).text
        assert re.search(f": veth\\w{{7}}: .* master {bridge} ", links)
        assert "is in use by task" in (await refused(world, "DELETE", "/networks/br"))[1]
        await world.kill_node("node-1")
        await world.start("node-1")
        await settle(world, 5)
        assert bridge not in (await run(world, "node-1", "host", "ip", "link")).text

    play(scenario)


def test_a_created_container_joins_only_the_networks_that_it_names() -> None:
    async def scenario(world: World) -> None:
        identity = (await network(world, "n1", "10.9.0.0/24"))["Id"]
        await overlay(world, "app")

        async def started(name: str, endpoints: Any, connect: Any = None, **more: Any) -> Any:
            body = {"Image": "nginx", "NetworkingConfig": {"EndpointsConfig": endpoints}, **more}
            await ask(world, "POST", f"/containers/create?name={name}", body)
            if connect:
                await ask(
                    world, "POST", "/networks/app/connect", {"Container": name, "EndpointConfig": connect}
                )
            await ask(world, "POST", f"/containers/{name}/start")
            return (await ask(world, "GET", f"/containers/{name}/json"))["NetworkSettings"]["Networks"]

        assert list(await started("one", {"n1": {}})) == ["n1"]
        fixed, mac = {"n1": {"IPAMConfig": {"IPv4Address": "10.9.0.77"}}}, "02:00:00:00:00:07"
        shown = (await started("two", fixed, HostConfig={"NetworkMode": identity}, MacAddress=mac))["n1"]
        assert (shown["IPAddress"], shown["MacAddress"]) == ("10.9.0.77", mac)
        assert (await started("three", {"app": {}}, {"Aliases": ["a"]}))["app"]["Aliases"] == ["a"]

    play(scenario, nodes=1)
