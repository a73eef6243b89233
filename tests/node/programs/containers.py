"""What tests of network programs do to containers: take their sockets, read their logs."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from shoal.engines.simulator.world import World
from shoal.node.model.output import DockerLogsOptions
from shoal.node.stack.sandbox import Sandbox
from shoal.node.stack.streams import TcpStream


def sandbox_of(world: World, node: str, name: str) -> Sandbox:
    """A running container's sandbox."""
    agent = world.running_agent(node)
    standing = agent.instances.find_record_and_instance(name)[1].running_sandbox
    assert standing is not None, f"{name} does not run"
    return standing.sandbox


async def log_of(world: World, node: str, name: str) -> str:
    """`docker logs`"""
    outputs = world.running_agent(node).programs.open_log_reader(name, DockerLogsOptions())
    return b"".join([output.data async for output in outputs]).decode()


async def read_all(stream: TcpStream) -> bytes:
    """Everything up to the end."""
    parts = []
    while part := await stream.read():
        parts.append(part)
    return b"".join(parts)


@asynccontextmanager
async def called(sandbox: Sandbox, address: str, tcp_port: int) -> AsyncIterator[TcpStream]:
    """A connection that is closed in the end."""
    stream = await sandbox.connect_tcp(address, tcp_port)
    try:
        yield stream
    finally:
        stream.close()
