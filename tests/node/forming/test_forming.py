"""Swarms that users form themselves, in a simulated world: init, join, leave, and what goes wrong."""

import json
from typing import Any

from shoal.engines.simulator.world import World
from tests.shoal.engines.simulator.play import overlay, play, reaches, settle, start

FIRST, SECOND = "192.168.65.2:2377", "192.168.65.3:2377"


async def ask(world: World, node: str, method: str, path: str, body: object = None) -> Any:
    """Send a request that succeeds; return the JSON of its answer."""
    answer = await world.request(node, method, path, body)
    assert answer.status == 200, answer.body
    return json.loads(answer.body) if answer.body else None


async def refusal(world: World, node: str, method: str, path: str, body: object = None) -> tuple[int, str]:
    answer = await world.request(node, method, path, body)
    return answer.status, json.loads(answer.body)["message"]


async def init(world: World, node: str = "node-1", **options: object) -> str:
    """`docker swarm init`; return the id of the node."""
    identity = await ask(world, node, "POST", "/swarm/init", options)
    assert isinstance(identity, str)
    return identity


async def token(world: World, role: str = "Worker", node: str = "node-1") -> str:
    return str((await ask(world, node, "GET", "/swarm"))["JoinTokens"][role])


def joining(text: str, manager: str = FIRST) -> dict[str, object]:
    return {"RemoteAddrs": [manager], "JoinToken": text}


async def nodes(world: World, node: str = "node-1") -> list[tuple[str, str, str]]:
    """`docker node ls`: name, state, and role as managers show it."""
    shown = []
    for listed_node in await ask(world, node, "GET", "/nodes"):
        manager = listed_node.get("ManagerStatus", {})
        place = "leader" if manager.get("Leader") else manager.get("Reachability", "")
        shown.append((listed_node["Description"]["Hostname"], listed_node["Status"]["State"], place))
    return shown


def test_three_hosts_become_a_swarm_and_their_containers_live_on() -> None:
    async def scenario(world: World) -> None:
        await start(world, "node-2", "old", "bridge")
        await init(world)
        await ask(world, "node-2", "POST", "/swarm/join", joining(await token(world)))
        await ask(world, "node-3", "POST", "/swarm/join", joining(await token(world, "Manager")))
        assert await nodes(world, "node-3") == [
            ("node-1", "ready", "leader"),
            ("node-2", "ready", ""),
            ("node-3", "ready", "reachable"),
        ]
        await overlay(world, "app")
        address = await start(world, "node-3", "web", "app")
        await start(world, "node-2", "probe", "app")
        assert await reaches(world, "node-2", "probe", address)
        assert world.running_agent("node-2").containers.find("old").state.status == "running"

    play(scenario, swarm=False)


def test_a_node_that_leaves_stays_down_and_comes_back_as_another_one() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        worker = await token(world)
        await ask(world, "node-2", "POST", "/swarm/join", joining(worker))
        await overlay(world, "app")
        await start(world, "node-2", "web", "app")
        await ask(world, "node-2", "POST", "/swarm/leave")
        left = world.running_agent("node-2")
        assert left.swarm.state_for_docker_info().state == "inactive"
        assert left.containers.find("web").state.status == "running"
        assert {network.name for network in left.controller.list()} == {
            "bridge",
            "host",
            "none",
            "docker_gwbridge",
        }
        assert await nodes(world) == [("node-1", "ready", "leader"), ("node-2", "down", "")]
        await ask(world, "node-2", "POST", "/swarm/join", joining(worker))
        assert await nodes(world) == [
            ("node-1", "ready", "leader"),
            ("node-2", "down", ""),
            ("node-2", "ready", ""),
        ]
        assert await refusal(world, "node-1", "GET", "/nodes/node-2") == (
            400,
            "node node-2 is ambiguous (2 matches found)",
        )
        former = (await ask(world, "node-1", "GET", "/nodes"))[1]["ID"]
        await ask(world, "node-1", "DELETE", f"/nodes/{former}")
        assert await nodes(world) == [("node-1", "ready", "leader"), ("node-2", "ready", "")]

    play(scenario, nodes=2, swarm=False)


def test_two_swarms_know_nothing_of_each_other() -> None:
    async def scenario(world: World) -> None:
        await init(world, "node-1")
        await init(world, "node-2")
        await overlay(world, "app", "node-1")
        assert [name for name, _, _ in await nodes(world, "node-2")] == ["node-2"]
        assert all(network.name != "app" for network in world.running_agent("node-2").controller.list())
        status, said = await refusal(
            world, "node-3", "POST", "/swarm/join", joining(await token(world, node="node-1"), SECOND)
        )
        assert (status, said[:38]) == (500, "remote CA does not match fingerprint. ")

    play(scenario, swarm=False)


def test_joining_fails_as_docker_says() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        good = await token(world)
        no_token = (
            "rpc error: code = InvalidArgument desc = A valid join token is necessary to join this cluster"
        )
        for text, said in (
            ("", (400, no_token)),
            (good[:-3] + "000", (400, no_token)),
            ("foo", (500, "invalid join token")),
            (f"SWMTKN-1-{'z' * 50}-{good[-25:]}", (500, "invalid checksum digest length")),
        ):
            assert await refusal(world, "node-2", "POST", "/swarm/join", joining(text)) == said
        status, said = await refusal(world, "node-2", "POST", "/swarm/join", joining(good, "192.168.65.4"))
        assert status == 503
        assert "dial tcp 192.168.65.4:2377: connect: connection refused" in said

    play(scenario, swarm=False)


def test_a_proof_that_makes_no_sense_opens_nothing_and_breaks_nothing() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        stream = await world.running_agent("node-2").host.connect_tcp("192.168.65.2", 2377)
        assert b"nonce" in await stream.read()
        await stream.write('{"name": "x", "proof": "\u00e9"}\n'.encode())
        assert b"A valid join token is necessary" in await stream.read()
        stream.close()
        assert "node.bug" not in world.log.as_text()

    play(scenario, swarm=False)


def test_who_finds_nobody_goes_on_in_the_background() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        worker = await token(world)
        await world.kill_node("node-1")
        status, said = await refusal(world, "node-2", "POST", "/swarm/join", joining(worker))
        assert (status, said.startswith("Timeout was reached before node joined.")) == (503, True)
        assert world.running_agent("node-2").swarm.state_for_docker_info().state == "pending"
        await world.start("node-1")
        await settle(world, 10.0)
        assert world.running_agent("node-2").swarm.state_for_docker_info().state == "active"
        assert await nodes(world) == [("node-1", "ready", "leader"), ("node-2", "ready", "")]

    play(scenario, nodes=2, swarm=False)


def test_the_swarm_outlives_the_node_that_formed_it_and_ends_with_the_last_manager() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        await ask(world, "node-2", "POST", "/swarm/join", joining(await token(world, "Manager")))
        await ask(world, "node-3", "POST", "/swarm/join", joining(await token(world, "Manager")))
        await world.kill_node("node-1")
        await settle(world, 10.0)
        assert [name for name, state, _ in await nodes(world, "node-2") if state == "ready"] == [
            "node-2",
            "node-3",
        ]
        for last in ("node-3", "node-2"):
            assert (await refusal(world, last, "POST", "/swarm/leave"))[0] == 503
            await ask(world, last, "POST", "/swarm/leave?force=1")
        assert len(world.stores.by_address) == 1, "its store is gone"

    play(scenario, swarm=False)


def test_a_locked_manager_does_nothing_for_the_swarm_until_it_is_unlocked() -> None:
    async def scenario(world: World) -> None:
        await init(world, Spec={"EncryptionConfig": {"AutoLockManagers": True}})
        key = (await ask(world, "node-1", "GET", "/swarm/unlockkey"))["UnlockKey"]
        assert key.startswith("SWMKEY-1-")
        assert await refusal(world, "node-1", "POST", "/swarm/unlock", {"UnlockKey": key}) == (
            409,
            "swarm is not locked",
        )
        await world.stop("node-1")
        await world.start("node-1")
        locked = (
            "Swarm is encrypted and needs to be unlocked before it can be used. "
            'Please use "docker swarm unlock" to unlock it.'
        )
        assert await refusal(world, "node-1", "GET", "/nodes") == (503, locked)
        assert (await ask(world, "node-1", "GET", "/info"))["Swarm"]["LocalNodeState"] == "locked"
        for wrong, said in (("foo", "invalid key string"), (key + "x", "invalid key provided")):
            refused = await refusal(world, "node-1", "POST", "/swarm/unlock", {"UnlockKey": wrong})
            assert refused[1].endswith(said)
        await ask(world, "node-1", "POST", "/swarm/unlock", {"UnlockKey": key})
        await settle(world)
        assert await nodes(world) == [("node-1", "ready", "leader")]

        version = (await ask(world, "node-1", "GET", "/swarm"))["Version"]["Index"]
        unlocked = {"EncryptionConfig": {"AutoLockManagers": False}}
        await ask(world, "node-1", "POST", f"/swarm/update?version={version}", unlocked)
        await settle(world)
        await world.stop("node-1")
        await world.start("node-1")
        await settle(world)
        assert await nodes(world) == [("node-1", "ready", "leader")]

    play(scenario, nodes=1, swarm=False)


def test_a_node_remembers_its_swarm_when_it_is_started_again() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        await ask(world, "node-2", "POST", "/swarm/join", joining(await token(world)))
        for end in (world.kill_node, world.stop):
            await end("node-2")
            await world.start("node-2")
            await settle(world)
            assert await nodes(world) == [("node-1", "ready", "leader"), ("node-2", "ready", "")]

    play(scenario, nodes=2, swarm=False)


def test_what_was_chosen_for_the_swarm_holds() -> None:
    async def scenario(world: World) -> None:
        await init(
            world,
            DefaultAddrPool=["10.20.0.0/16"],
            SubnetSize=26,
            ListenAddr="eth0:2400",
            Availability="drain",
            Spec={"Orchestration": {"TaskHistoryRetentionLimit": 3}, "Raft": {"HeartbeatTick": 0}},
        )
        swarm = await ask(world, "node-1", "GET", "/swarm")
        assert swarm["Spec"]["Orchestration"] == {"TaskHistoryRetentionLimit": 3}
        assert swarm["Spec"]["Raft"]["HeartbeatTick"] == 1, "zero means the default"
        worker = await token(world)
        await ask(world, "node-2", "POST", "/swarm/join", joining(worker, "192.168.65.2:2400"))
        await overlay(world, "app")
        assert world.running_agent("node-2").controller.find("app").subnets[0].subnet == "10.20.0.64/26"
        [first, _] = await ask(world, "node-1", "GET", "/nodes")
        assert (first["Spec"]["Availability"], first["ManagerStatus"]["Addr"]) == (
            "drain",
            "192.168.65.2:2400",
        )

    play(scenario, nodes=2, swarm=False)


def test_without_more_than_half_of_the_managers_the_swarm_has_no_leader() -> None:
    async def scenario(world: World) -> None:
        await init(world)
        for node in ("node-2", "node-3"):
            await ask(world, node, "POST", "/swarm/join", joining(await token(world, "Manager")))
        await world.kill_node("node-3")
        await settle(world, 5.0)
        assert len(await nodes(world)) == 3
        await world.kill_node("node-2")
        await settle(world, 5.0)
        network = {"Name": "app", "Driver": "overlay"}
        for method, path, body in (("GET", "/nodes", None), ("POST", "/networks/create", network)):
            status, said = await refusal(world, "node-1", method, path, body)
            assert (status, "The swarm does not have a leader." in said) == (500, True)
        await world.start("node-2")
        await settle(world, 5.0)
        assert len(await nodes(world)) == 3

        await world.kill_node("node-2")
        await settle(world, 5.0)
        await init(world, ForceNewCluster=True)
        assert await nodes(world) == [
            ("node-1", "ready", "leader"),
            ("node-2", "down", ""),
            ("node-3", "down", ""),
        ]

    play(scenario, swarm=False)


def test_users_choose_how_soon_a_silent_node_is_down() -> None:
    async def scenario(world: World) -> None:
        await init(world, Spec={"Dispatcher": {"HeartbeatPeriod": 4_000_000_000}})
        await ask(world, "node-2", "POST", "/swarm/join", joining(await token(world)))
        await settle(world, 5.0)
        await world.kill_node("node-2")
        await settle(world, 7.0)
        assert await nodes(world) == [("node-1", "ready", "leader"), ("node-2", "ready", "")]
        await settle(world, 6.0)
        assert await nodes(world) == [("node-1", "ready", "leader"), ("node-2", "down", "")]

    play(scenario, nodes=2, swarm=False)


def test_a_host_of_a_ready_made_swarm_starts_again_locked_or_outside() -> None:
    async def scenario(world: World) -> None:
        async def state_after_restart() -> str:
            await settle(world)
            await world.stop("node-1")
            await world.start("node-1")
            return (await ask(world, "node-1", "GET", "/info"))["Swarm"]["LocalNodeState"]

        version = (await ask(world, "node-1", "GET", "/swarm"))["Version"]["Index"]
        locked = {"EncryptionConfig": {"AutoLockManagers": True}}
        await ask(world, "node-1", "POST", f"/swarm/update?version={version}", locked)
        key = await ask(world, "node-1", "GET", "/swarm/unlockkey")
        assert await state_after_restart() == "locked"
        await ask(world, "node-1", "POST", "/swarm/unlock", key)
        await settle(world)
        assert await nodes(world) == [("node-1", "ready", "leader")]
        await ask(world, "node-1", "POST", "/swarm/leave?force=1")
        assert await state_after_restart() == "inactive"
        await init(world)

    play(scenario, nodes=1)
