"""Forwards outside connections to a Shoal that runs inside a Docker container.

Docker publishes only ports on the container's own IP address, but Shoal listens only on loopback. So plain
TCP connections are forwarded to the same port of 127.0.0.1, and TLS connections for a node's Engine API to
that node's unix socket.
"""

import asyncio
import contextlib
import ssl
from collections.abc import Callable
from functools import partial
from pathlib import Path

from shoal.cluster.hosts.relay import (
    CONNECTIONS_MAX,
    Stream,
    connect_to_engine,
    handle_connection,
    relay_engine_api,
    tls_protocol_factory,
)
from shoal.node.stack.relay import relay


async def start_port_relay(address: str, port: int) -> asyncio.Server:
    """Start a server that forwards TCP connections from ADDRESS:PORT to 127.0.0.1:PORT. Raises OSError."""
    slots = asyncio.Semaphore(CONNECTIONS_MAX)

    async def serve(client: Stream) -> None:
        if not slots.locked():
            async with slots:
                with contextlib.closing(Stream(*await asyncio.open_connection("127.0.0.1", port))) as server:
                    await relay(client, server)

    return await asyncio.start_server(partial(handle_connection, serve), address, port)


async def start_engine_api_relay(
    address: str, port: int, context: ssl.SSLContext, find_socket: Callable[[], Path]
) -> asyncio.Server:
    """Start a TLS server that forwards each connection to the unix socket of a node's Engine API.

    ``find_socket`` returns the socket's path. It is called for each connection, because the cluster may have
    been stopped or replaced. If it raises ClusterError, the client gets an HTTP 503 response with the error's
    message. Raises OSError if the port cannot be opened.
    """

    async def connect() -> Stream:
        path = find_socket()
        return await connect_to_engine(path, path.parent.name)

    accept = tls_protocol_factory(context, partial(relay_engine_api, connect=connect))
    return await asyncio.get_running_loop().create_server(accept, address, port)
