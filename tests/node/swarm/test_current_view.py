"""A host never denies an object that the swarm has confirmed: it waits for the store, or says why not."""

from urllib.parse import quote

import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Put, Transaction
from shoal.node.chaos.impairments.agent import StalledWatch
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from tests.node.services.asking import ask, create, refused
from tests.shoal.engines.simulator.breaking import fault, heal
from tests.shoal.engines.simulator.play import play

LOCAL = '{"scope": {"local": true}}'
KINDS = ("services", "secrets", "configs", "networks")
REQUESTS = [
    *(("GET", f"/{kind}") for kind in (*KINDS, "tasks", "nodes")),
    *((method, f"/{kind}/new") for kind in KINDS for method in ("GET", "DELETE")),
    ("GET", "/swarm"),
    ("POST", "/containers/user/start"),
]


async def create_objects(world: World) -> None:
    await create(world, "new")
    for kind in ("secrets", "configs"):
        await ask(world, "POST", f"/{kind}/create", {"Name": "new", "Data": "eA=="})
    await ask(world, "POST", "/networks/create", {"Name": "new", "Driver": "overlay", "Attachable": True})


async def check_denies_nothing(world: World) -> None:
    container = {"Image": "nginx", "HostConfig": {"NetworkMode": "new"}}
    await ask(world, "POST", "/containers/create?name=user", container, "node-3")
    for method, path in REQUESTS:
        status, said = await refused(world, method, path, node="node-3")
        assert status >= 500, (path, said)
        assert "store cannot be reached" in said or "does not have a leader" in said, (path, said)
    await ask(world, "POST", "/networks/create", {"Name": "mine"}, "node-3")
    assert await ask(world, "GET", f"/networks?filters={quote(LOCAL)}", node="node-3")


@pytest.mark.parametrize("kind", [Partition(), StalledWatch()], ids=["cut off", "stalled"])
def test_a_manager_with_a_stale_view_says_so(kind) -> None:
    async def scenario(world: World) -> None:
        fault(world, "node-3", kind, Plane.STORE, for_s=600)
        await create_objects(world)
        await check_denies_nothing(world)
        heal(world, "node-3")
        assert len(await ask(world, "GET", "/secrets", node="node-3")) == 1

    play(scenario)


@pytest.mark.parametrize(("method", "path"), [("GET", "/secrets/new"), ("DELETE", "/networks/new")])
def test_a_manager_that_lags_waits_for_what_another_has_confirmed(method, path) -> None:
    async def scenario(world: World) -> None:
        fault(world, "node-3", StalledWatch(), Plane.STORE, for_s=2)
        await create_objects(world)
        await ask(world, method, path, node="node-3")
        assert (await refused(world, method, f"{path}er", node="node-3"))[0] == 404

    play(scenario)


def test_keys_of_other_programs_do_not_look_like_a_stalled_watch() -> None:
    async def scenario(world: World) -> None:
        await world.clock.sleep(5)
        await world.store.new_client("etcdctl").commit(Transaction((), (Put("foreign", b"x"),)))
        assert await ask(world, "GET", "/secrets") == []
        begun = world.clock.now()
        assert await ask(world, "GET", "/configs") == []
        assert world.clock.now() - begun < 0.1

    play(scenario)
