"""Short UDP flows cannot fill a host's gateway. An echo in memory stands in for the internet."""

import asyncio
import dataclasses
from types import SimpleNamespace

import pytest

from shoal.engines.simulator.world import World
from shoal.node.internet import gateway
from tests.node.edge.sockets.test_host_ports import connect
from tests.node.networks.test_ipvlan import play


def test_a_new_flow_replaces_the_idlest(monkeypatch: pytest.MonkeyPatch) -> None:
    offline, internet = World._build_agent_dependencies, SimpleNamespace(connect=lambda *_: connect())
    monkeypatch.setattr(
        World,
        "_build_agent_dependencies",
        lambda *args: dataclasses.replace(offline(*args), internet=internet),
    )
    monkeypatch.setattr(gateway, "FLOWS_MAX", 2)

    async def scenario(world: World) -> None:
        clients = [world.running_agent("node-1").host.udp_socket() for _ in range(4)]
        for client in clients * 2:
            client.send(b"hello", ("203.0.113.7", 7))
            assert (await asyncio.wait_for(client.receive(), 1.0))[0] == b"hello"

    play(scenario, internet=True)
