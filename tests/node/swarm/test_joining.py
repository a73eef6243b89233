"""Tokens for joining in a simulated swarm: what they open, and for how long."""

import asyncio

import pytest

from shoal.engines.simulator.world import World
from shoal.node.errors import Conflict, InvalidParameter, Unavailable
from shoal.node.model.join_token import ca_certificate_fingerprint, parse
from shoal.node.model.member import Role
from shoal.node.swarm.joining import JoinRequest
from tests.shoal.engines.simulator.play import play, settle

AUTHORITY = ca_certificate_fingerprint(b"an authority")
NO_TOKEN = "A valid join token is necessary to join this cluster$"


def token(world: World, role: Role, by: str = "node-1") -> str:
    """What a node shows."""
    tokens = world.running_agent(by).swarm.state_for_docker_info().join_tokens
    assert tokens is not None
    return tokens.token_for_role(role)


def admit(world: World, text: str, name: str = "new", address: str = "10.0.0.9") -> Role:
    """Come with a token to the first node."""
    parts = parse(text)
    assert parts is not None
    return world.running_agent("node-1").swarm.validate_join_request(JoinRequest(parts[1], name, address, ""))


def test_a_token_opens_one_role_until_it_is_rotated() -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").swarm.ensure_join_tokens(AUTHORITY)
        await settle(world)
        worker, manager = token(world, "worker"), token(world, "manager", "node-2")
        assert worker.startswith(f"SWMTKN-1-{AUTHORITY}-")
        assert (admit(world, worker), admit(world, manager)) == ("worker", "manager")
        await world.running_agent("node-2").swarm.ensure_join_tokens(AUTHORITY)  # a second manager that signs
        assert token(world, "worker") == worker

        settings = world.running_agent("node-2").swarm.settings
        await settings.update_spec(settings.version, {}, ["worker"])
        await settle(world)
        with pytest.raises(InvalidParameter, match=NO_TOKEN):
            admit(world, worker)
        assert (admit(world, token(world, "worker")), admit(world, manager)) == ("worker", "manager")

    play(scenario, nodes=2)


def test_nobody_takes_the_place_of_another() -> None:
    async def scenario(world: World) -> None:
        with pytest.raises(InvalidParameter, match=NO_TOKEN):  # there is none yet
            admit(world, f"SWMTKN-1-{AUTHORITY}-{'0' * 25}")
        await world.running_agent("node-1").swarm.ensure_join_tokens(AUTHORITY)
        await settle(world)
        good = token(world, "worker")
        with pytest.raises(Conflict, match="the swarm has a host node-2 already"):
            admit(world, good, "node-2")
        taken = world.running_agent("node-2").config.underlay_address
        with pytest.raises(Conflict, match="is the address of host node-2"):
            admit(world, good, address=taken)
        for name in ("", "a b", "*.example"):
            with pytest.raises(InvalidParameter, match="cannot name a host"):
                admit(world, good, name)

    play(scenario, nodes=2)


def test_of_two_who_come_to_two_managers_at_one_moment_one_gets_the_name() -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").swarm.ensure_join_tokens(AUTHORITY)
        await settle(world)
        parts = parse(token(world, "worker"))
        assert parts is not None

        async def join(manager: str, address: str) -> str:
            swarm, request = world.running_agent(manager).swarm, JoinRequest(parts[1], "new", address, "")
            swarm.validate_join_request(request)
            try:
                await swarm.reserve_node_name(request)
            except Conflict as error:
                return str(error)
            return "welcome"

        said = await asyncio.gather(join("node-1", "10.0.0.8"), join("node-2", "10.0.0.9"))
        assert sorted(said) == ["another host new is joining at this moment: choose another name", "welcome"]

    play(scenario, nodes=2)


def test_only_managers_show_and_rotate_tokens() -> None:
    async def scenario(world: World) -> None:
        await world.running_agent("node-1").swarm.ensure_join_tokens(AUTHORITY)
        await settle(world)
        worker = world.running_agent("node-4").swarm
        assert worker.state_for_docker_info().join_tokens is None
        with pytest.raises(Unavailable, match="not a swarm manager"):
            worker.require_manager()

    play(scenario, nodes=4)


@pytest.mark.parametrize(
    "text", ["", "SWMTKN-1", f"SWMTKN-2-{'a' * 50}-{'b' * 25}", f"SWMTKN-1-{'a' * 49}-{'b' * 25}"]
)
def test_what_is_no_token(text: str) -> None:
    assert parse(text) is None
