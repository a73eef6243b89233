"""Secrets and configs: from `docker secret create` to the file in the container, and who can read them."""

import random
from base64 import b64encode
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Put, Transaction
from shoal.node.model.container import ExecSpec
from shoal.node.model.service import SecretRecord
from shoal.node.model.times import format_rfc3339
from shoal.node.services import sealing
from shoal.node.services.task_controller import NO_ACCESS
from shoal.node.state import keys
from shoal.node.state.codec import encode
from tests.node.services.asking import ask, create, refused
from tests.shoal.engines.simulator.play import play, settle

PASSWORD = b"hunter2 \xff\x00"
EVERYWHERE = {"Global": {}}


async def give(world: World, kind: str, name: str, data: bytes, node: str = "node-1") -> str:
    """`docker secret create` or `docker config create`; the id."""
    body = {"Name": name, "Data": b64encode(data).decode()}
    return str((await ask(world, "POST", f"/{kind}s/create", body, node))["ID"])


def service(secret: str, config: str = "", **more: Any) -> dict[str, Any]:
    """A service that waits, with a secret and a config."""
    file = {"UID": "0", "GID": "0", "Mode": 0o444}
    container: dict[str, Any] = {
        "Image": "alpine",
        "Args": ["sleep", "100000"],
        "Secrets": [{"File": {"Name": "password", **file}, "SecretID": secret, "SecretName": "pw"}],
    }
    if config:
        container["Configs"] = [
            {"File": {"Name": "/etc/site", **file}, "ConfigID": config, "ConfigName": "site"}
        ]
    return {"TaskTemplate": {"ContainerSpec": container}, **more}


def readers(world: World, secret: str) -> list[str]:
    """The names of the nodes that have a key for a secret."""
    view = world.running_agent("node-1").swarm_cache.view
    names = {node.id: node.name for node in view.nodes.values()}
    return sorted(names[node] for node in view.services.secret_keys.get(secret, {}))


async def read(world: World, node: str, path: str) -> tuple[int, str]:
    """`cat` in the first container of a node; exit code and what was printed."""
    agent = world.running_agent(node)
    [container] = [container for container in agent.containers.list() if container.state.status == "running"]
    spec = ExecSpec(command=("cat", path), attach_stdout=True, attach_stderr=True)
    identity = await agent.execs.create(container.id, spec)
    terminal = await agent.execs.start(identity, console_size=(0, 0))
    text = "".join([output.data.decode(errors="replace") async for output in terminal])
    return agent.execs.find(identity).exit_code or 0, text


def test_a_task_finds_its_secret_and_its_config_as_files() -> None:
    async def scenario(world: World) -> None:
        secret = await give(world, "secret", "pw", b"hunter2")
        config = await give(world, "config", "site", b"hello")
        await create(world, "web", **service(secret, config, Mode=EVERYWHERE))
        await settle(world, 5)
        for node in world.hosts:
            assert await read(world, node, "/run/secrets/password") == (0, "hunter2")
            assert await read(world, node, "/etc/site") == (0, "hello")

    play(scenario)


def test_the_owner_of_a_secret_is_a_number() -> None:
    async def scenario(world: World) -> None:
        wanted = service(await give(world, "secret", "pw", PASSWORD))
        wanted["TaskTemplate"]["ContainerSpec"]["Secrets"][0]["File"]["UID"] = "root"
        await create(world, "web", **wanted)
        await settle(world, 1)
        told = {task["Status"].get("Err") for task in await ask(world, "GET", "/tasks")}
        assert 'strconv.Atoi: parsing "root": invalid syntax' in told

    play(scenario)


async def change_role(world: World, name: str, role: str) -> None:
    """`docker node promote` or `demote`."""
    [node] = [each for each in await ask(world, "GET", "/nodes") if each["Description"]["Hostname"] == name]
    path = f"/nodes/{node['ID']}/update?version={node['Version']['Index']}"
    await ask(world, "POST", path, {**node["Spec"], "Role": role})


def test_only_managers_and_nodes_with_such_a_task_can_read_a_secret() -> None:
    async def scenario(world: World) -> None:
        for worker in ("node-2", "node-3"):
            await change_role(world, worker, "worker")
        secret = await give(world, "secret", "pw", PASSWORD)
        assert readers(world, secret) == ["node-1"]
        placed = service(secret)
        placed["TaskTemplate"]["Placement"] = {"Constraints": ["node.hostname==node-3"]}
        await create(world, "web", **placed)
        await settle(world, 3)
        assert readers(world, secret) == ["node-1", "node-3"]
        await change_role(world, "node-2", "manager")
        await settle(world, 1)
        assert readers(world, secret) == ["node-1", "node-2", "node-3"]
        await ask(world, "DELETE", "/services/web")
        await settle(world, 15)
        assert readers(world, secret) == ["node-1", "node-2"]
        written = (await world.store.new_client("test").list("/")).items
        assert not any(PASSWORD in item.value or b64encode(PASSWORD) in item.value for item in written)
        await ask(world, "DELETE", "/secrets/pw")
        await settle(world, 1)
        assert readers(world, secret) == []

    play(scenario)


def test_a_secret_can_be_sent_again_but_not_changed() -> None:
    async def scenario(world: World) -> None:
        secret = await give(world, "secret", "pw", PASSWORD)
        for data, node in ((PASSWORD, "node-2"), (b"other", "node-3")):
            found = await ask(world, "GET", "/secrets/pw", node=node)
            path = f"/secrets/{secret}/update?version={found['Version']['Index']}"
            body = {"Name": "pw", "Labels": {"from": node}, "Data": b64encode(data).decode()}
            if data == PASSWORD:
                await ask(world, "POST", path, body, node)
            else:
                _, message = await refused(world, "POST", path, body, node)
                assert message.endswith("only updates to Labels are allowed")

    play(scenario)


def test_a_task_says_that_nobody_can_read_its_secret() -> None:
    async def scenario(world: World) -> None:
        now = format_rfc3339(world.clock.wall())
        lost = SecretRecord(id="lost", name="pw", created=now, updated=now, sealed=b"sealed by who is gone")
        put = Put(keys.SECRETS + lost.id, encode(lost))
        await world.running_agent("node-1").swarm_cache.commit_change(lambda view: Transaction((), (put,)))
        await create(world, "web", **service("lost"))
        await settle(world, 10)
        [task] = await ask(world, "GET", "/tasks")
        assert (task["Status"]["State"], task["Status"]["Err"]) == ("ready", NO_ACCESS)

    play(scenario)


def test_sealed_data_opens_only_with_the_right_key() -> None:
    rng = random.Random(1)
    sealed, key = sealing.encrypt_with_new_key(PASSWORD, rng)
    mine, others = rng.randbytes(32), rng.randbytes(32)
    for_me = sealing.encrypt_key_for_node(key, sealing.public_key_of(mine), rng)
    assert sealing.decrypt_with_key(sealed, sealing.decrypt_key_for_node(for_me, mine)) == PASSWORD
    for broken, private in ((for_me, others), (for_me[:-1] + b"x", mine), (b"", mine)):
        with pytest.raises(sealing.DecryptionError):
            sealing.decrypt_key_for_node(broken, private)
