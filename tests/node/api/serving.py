"""Nodes on a unix socket for real clients: the in-memory backend, a whole agent, or one that runs already."""

import os
import random
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from shoal.engines.simulator.transport import Transport
from shoal.kvstore.memory import InMemoryEtcd
from shoal.node.agent import Agent
from shoal.node.api.app import EngineApiApp
from shoal.node.config import NodeConfig
from shoal.node.dependencies import NodeIoDependencies
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.http.engine_server import HttpServer
from tests.node.api.memory import Node
from tests.node.api.memory_backend import memory_backend

GIVEN_HOST = os.environ.get("SHOAL_TEST_DOCKER_HOST", "")
"""A node that is to be tested instead of those that are made here: unix:///.../docker.sock."""
HOSTS: Sequence[str] = ("given",) if GIVEN_HOST else ("memory", "agent")


class Silence:
    """Telemetry that nobody reads (node/interfaces.py)."""

    def emit(self, event: str, **fields: object) -> None: ...


@asynccontextmanager
async def docker_host(kind: str, directory: Path) -> AsyncIterator[str]:
    """What DOCKER_HOST is to be."""
    if kind == "given":
        yield GIVEN_HOST
        return
    async with (
        memory_app() if kind == "memory" else agent_app(directory) as app,
        served(app, directory) as path,
    ):
        yield f"unix://{path}"


@asynccontextmanager
async def served(app: EngineApiApp, directory: Path) -> AsyncIterator[Path]:
    """A socket on which the app answers."""
    server = HttpServer(app, directory / "docker.sock")
    await server.start()
    try:
        yield directory / "docker.sock"
    finally:
        await server.stop()


@asynccontextmanager
async def memory_app() -> AsyncIterator[EngineApiApp]:
    """The API over the in-memory backend."""
    node = Node(SystemClock())
    try:
        yield EngineApiApp(memory_backend(node), node.clock)
    finally:
        await node.close()


@asynccontextmanager
async def agent_app(directory: Path) -> AsyncIterator[EngineApiApp]:
    """A whole node without a swarm, on real time."""
    clock = SystemClock()
    transport, own = Transport(clock, random.Random(1)), InMemoryEtcd(clock.now)
    address = "10.99.0.1"
    config = NodeConfig(name="node-1", directory=directory, underlay_address=address, seed=1)
    deps = NodeIoDependencies(
        clock=clock,
        underlay=transport.underlay_for_node(address),
        control=transport.control_interface_for(address),
        store=None,
        own=own.new_client("node-1"),
        telemetry=Silence(),
    )
    agent = Agent(config, deps, random.Random(1))
    await agent.start()
    try:
        yield agent.app
    finally:
        await agent.stop()
