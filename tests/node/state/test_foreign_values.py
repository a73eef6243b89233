"""Values in a store that another version wrote, or a person: no node falls over them or writes over them."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Delete, KeyValue, Put, Transaction
from shoal.node.errors import NodeError
from shoal.node.state import keys
from tests.node.services.asking import ask, create, published, update
from tests.shoal.engines.simulator.play import overlay, play, reaches, settle, start

JUNK = (1, "junk", ["junk"])
NODE_SPEC = {"Role": "manager", "Availability": "drain"}
NAMES = ("", "x", "x/y/z", "n1/10.0.0.999", "\udcff", "\x1b[2J")
"""Of keys; the last but one is how a key arrives that is no UTF-8."""
PREFIXES = (keys.NETWORKS, keys.ENDPOINTS, keys.ADDRESSES, keys.LAST_ADDRESS, keys.MEMBERS, keys.NODES)
OF_SERVICES = (
    keys.NODES, keys.SERVICES, keys.SERVICES_GUARD, keys.TASKS, keys.TASK_STATUS, keys.LEADER, keys.SECRETS,
    keys.SECRET_KEYS,
)  # fmt: skip
TEXTS = (b"", b"junk", b"\xff", b"-1", b"9" * 5000, b"10.0.0.999", "²".encode())


def spoiled(value: Any) -> Iterator[Any]:
    """The same with one part replaced, for every part."""
    yield from (junk for junk in JUNK if type(junk) is not type(value) or isinstance(value, str))
    parts = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for place, part in parts:
        for other in spoiled(part):
            whole = value.copy()
            whole[place] = other
            yield whole


def foreign(item: KeyValue) -> Iterator[bytes]:
    """Other values for a key."""
    if item.value.startswith(b"{"):
        yield from (json.dumps(value).encode() for value in spoiled(json.loads(item.value)))
    yield from TEXTS


async def write(world: World, *operations: Put | Delete) -> None:
    """What somebody does with etcdctl."""
    await world.store.new_client("somebody").commit(Transaction((), operations))
    await settle(world, 0.05)


async def stored(world: World, key: str) -> bytes:
    item = await world.store.new_client("somebody").get(key)
    assert item is not None, f"{key} has gone"
    return item.value


async def use(world: World) -> None:
    """What users do all day; they may be refused, and are told why."""
    requests: tuple[tuple[str, str, object], ...] = (
        ("GET", "/info", None),
        ("GET", "/networks", None),
        ("GET", "/networks/app?verbose=true", None),
        ("GET", "/nodes", None),
        ("POST", "/networks/create", {"Name": "new", "Driver": "overlay"}),
        ("DELETE", "/networks/new", None),
        ("POST", "/containers/create?name=new", {"Image": "alpine", "HostConfig": {"NetworkMode": "app"}}),
        ("POST", "/containers/new/start", None),
        ("DELETE", "/containers/new?force=1", None),
    )
    for method, path, body in requests:
        answer = await world.request("node-2", method, path, body)
        assert answer.status < 300 or json.loads(answer.body)["message"]


@pytest.mark.long
def test_nothing_that_stands_in_the_store_breaks_a_node() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await start(world, "node-1", "one", "app")
        other = await start(world, "node-2", "two", "app")
        await settle(world)
        for item in (await world.store.new_client("somebody").list("/")).items:
            for value in foreign(item):
                await write(world, Put(item.key, value, item.lease))
            await use(world)
            await write(world, Put(item.key, item.value, item.lease))
        await use(world)
        assert await reaches(world, "node-1", "one", other)

    world = play(scenario, nodes=2)
    assert not [each for each in world.log.events if each.event == "node.bug"]


@pytest.mark.long
def test_nothing_that_stands_in_the_store_breaks_the_services_of_a_swarm() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        secret = await ask(world, "POST", "/secrets/create", {"Name": "pw", "Data": "aGk="})
        file = {"SecretID": secret["ID"], "SecretName": "pw", "File": {"Name": "pw"}}
        template = {
            "ContainerSpec": {"Image": "alpine", "Args": ["sleep", "100000"], "Secrets": [file]},
            "Networks": [{"Target": "app"}],
            "Placement": {"Constraints": ["node.role==manager"]},
        }
        mode = {"Replicated": {"Replicas": 2}}
        await create(world, "web", TaskTemplate=template, Mode=mode, EndpointSpec=published(8080))
        await settle(world, 3.0)
        await update(world, "web", Labels={"zone": "a"})
        for item in (await world.store.new_client("somebody").list("/")).items:
            if item.key.startswith(OF_SERVICES):
                for value in foreign(item):
                    await write(world, Put(item.key, value, item.lease))
                    for path in ("/services?status=1", "/tasks", "/secrets", "/nodes"):
                        assert (await world.request("node-2", "GET", path)).status == 200
                await write(world, Put(item.key, item.value, item.lease))
                await settle(world)
        await ask(world, "DELETE", "/services/web")
        await settle(world, 15.0)
        assert await ask(world, "GET", "/tasks") == []

    world = play(scenario, nodes=2)
    assert not [each for each in world.log.events if each.event == "node.bug"]


def test_keys_that_nobody_here_makes_break_no_node() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        odd = [prefix + name for prefix in PREFIXES for name in NAMES]
        await write(world, *(Put(key, b"junk") for key in odd))
        await use(world)
        await write(world, *(Delete(key) for key in odd))
        assert (await world.request("node-1", "DELETE", "/networks/app")).status == 204

    world = play(scenario, nodes=2)
    assert not [each for each in world.log.events if each.event == "node.bug"]
    assert "\x1b" not in world.log.as_text()


@pytest.mark.parametrize(
    ("kind", "change", "method", "path", "body"),
    [
        ("nodes", {"role": "observer"}, "POST", "/nodes/{id}/update?version={version}", NODE_SPEC),
        ("nodes", {"labels": {"disk": ["ssd"]}}, "POST", "/nodes/{id}/update?version={version}", NODE_SPEC),
        ("networks", {"labels": {"team": {"name": "red"}}}, "DELETE", "/networks/app", None),
        ("networks", {"options": 1}, "POST", "/networks/create", {"Name": "new", "Driver": "overlay"}),
        ("networks", {"vnis": ["x"]}, "POST", "/networks/app/connect", {"Container": "beside"}),
    ],
)
def test_a_record_of_another_version_is_not_written_over(
    kind: str, change: dict[str, object], method: str, path: str, body: object
) -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await start(world, "node-1", "beside", "bridge")
        name = "node-2" if kind == "nodes" else world.running_agent("node-1").controller.find("app").id
        key = f"{keys.ROOT}{kind}/{name}"
        standing = json.loads(await stored(world, key))
        newer = json.dumps({**standing, **change}).encode()
        await write(world, Put(key, newer))
        version = world.running_agent("node-1").caches["swarm"].view.revision_of_key(key)
        place = path.format(id=standing["id"], version=version)
        answer = await world.request("node-1", method, place, body)
        assert answer.status == 503, answer.body
        assert f"{key} in the store cannot be read here" in answer.body.decode()
        await settle(world, 5.0)
        assert await stored(world, key) == newer

    play(scenario, nodes=2)


def test_a_node_that_starts_anew_gives_nothing_away_that_it_cannot_read() -> None:
    """It knows no earlier record then: what cannot be read is not what has gone."""

    async def scenario(world: World) -> None:
        await overlay(world, "app")
        other = await start(world, "node-2", "two", "app")
        await settle(world)
        before = {item.key for item in (await world.store.new_client("somebody").list(keys.ENDPOINTS)).items}
        network = world.running_agent("node-1").controller.find("ingress").id
        spoilt = (keys.NODES + "node-2", keys.NODES + "node-1", keys.NETWORKS + network)
        values = [await stored(world, key) for key in spoilt]
        await write(world, *(Put(key, b"{}") for key in spoilt))
        await world.kill_node("node-1")
        await world.start("node-1")
        await settle(world, 10.0)
        assert [await stored(world, key) for key in spoilt] == [b"{}"] * 3
        left = {item.key for item in (await world.store.new_client("somebody").list(keys.ENDPOINTS)).items}
        assert left == before
        await write(world, *(Put(key, value) for key, value in zip(spoilt, values, strict=True)))
        await settle(world, 5.0)
        await start(world, "node-1", "one", "app")
        assert await reaches(world, "node-1", "one", other)

    play(scenario, nodes=2)


@pytest.mark.parametrize("place", ["guard", "cursor"])
def test_junk_where_numbers_and_addresses_go_on_is_refused_until_it_is_deleted(place: str) -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        identity = world.running_agent("node-1").controller.find("app").id
        key = keys.NETWORKS_GUARD if place == "guard" else keys.LAST_ADDRESS + identity
        create = {"Name": "new", "Driver": "overlay"}
        path, body = ("/networks/create", create) if place == "guard" else ("/containers/two/start", None)
        made = {"Image": "alpine", "HostConfig": {"NetworkMode": "app"}}
        await world.request("node-1", "POST", "/containers/create?name=two", made)
        await write(world, Put(key, b"junk"))
        answer = await world.request("node-1", "POST", path, body)
        assert answer.status >= 400
        assert f"{key} in the store cannot be read here" in answer.body.decode()
        assert await stored(world, key) == b"junk"
        await write(world, Delete(key))
        assert (await world.request("node-1", "POST", path, body)).status in (201, 204)

    play(scenario, nodes=1)


@pytest.mark.parametrize(
    ("place", "old", "new", "reason"),
    [
        ("identity", b"engine_id", b"id", "identity in the host's own store cannot be read"),
        ("bridge", b'"local"', b'"global"', "in the store cannot be read here"),
        ("bridge", b'enable_icc":"true"', b'enable_icc":"some"', "network bridge cannot be opened again"),
    ],
)
def test_a_node_says_why_it_cannot_go_on_from_its_own_store(
    place: str, old: bytes, new: bytes, reason: str
) -> None:
    async def scenario(world: World) -> None:
        network = world.running_agent("node-1").controller.find("bridge").id
        await world.stop("node-1")
        own = world.hosts["node-1"].own.new_client("somebody")
        key = keys.IDENTITY if place == "identity" else keys.NETWORKS + network
        item = await own.get(key)
        assert item is not None
        await own.commit(Transaction((), (Put(key, item.value.replace(old, new)),)))
        with pytest.raises(NodeError, match=reason):
            await world.start("node-1")
        await own.commit(Transaction((), (Put(key, item.value),)))
        await world.kill_node("node-1")
        await world.start("node-1")

    play(scenario, nodes=1, swarm=False)
