"""A node's gRPC side, served, and a client of it."""

import random
import socket
from collections.abc import AsyncIterator

import pytest

from shoal.node.chaos.table import FaultTable
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.grpc.control import GrpcControlTransport
from tests.support.addresses import free_port, some_address
from tests.support.rpc_nodes import Bench, Shown, serving
from tests.support.waiting import TIMEOUT_S


@pytest.fixture
async def bench() -> AsyncIterator[Bench]:
    host = some_address()
    port = free_port(host, socket.SOCK_STREAM)
    control, faults, shown = GrpcControlTransport(SystemClock()), FaultTable(random.Random(1)), Shown()
    address = f"{host}:{port}"
    async with (
        serving(host, port, control, faults, shown) as server,
        NodeClient(address, timeout_s=TIMEOUT_S) as client,
    ):
        yield Bench(address, server, control, faults, shown, client)
    await control.close()
