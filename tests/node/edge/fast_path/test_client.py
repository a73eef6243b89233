"""A node never sends statements faster than the fast path answers them."""

import asyncio
import os
import select
import socket
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from shoal.node.chaos.fast_path_allowlist import NONE, FastPathAllowlist
from shoal.node.chaos.fast_path_policy import FastPathPolicy
from shoal.node.datapath.counters import Counters
from shoal.node.edge.fast_path import client
from shoal.node.edge.fast_path.client import FastPathClient, FastPathConnection
from shoal.node.edge.fast_path.delays.cells import create_cells
from shoal.node.keeper import messages
from tests.support.waiting import TIMEOUT_S

GREETING = {"number": 1, "lacking": "", "has_ways": False, "has_nat": False, "limit": "this kernel is old"}
IDLE_METER = Mock(is_counting=lambda: False)


def test_a_slow_fast_path_is_kept_and_gets_the_newest_permission_next(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(client, "GATHER_S", 0.0)
    monkeypatch.setattr(client, "BLOCK_S", 0.0)
    near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    far.settimeout(TIMEOUT_S)
    policy = Mock(FastPathPolicy, listeners=[], current_allowlist=lambda: NONE)
    end = SimpleNamespace(port="web")
    wires = SimpleNamespace(ends={1: end}, destinations={}, noticed=None)
    lost: list[str] = []

    async def scenario() -> None:
        files = [
            *(os.open(os.devnull, os.O_RDONLY) for _ in range(2)),
            socket.socket().detach(),
            create_cells(),
        ]
        connection = FastPathConnection(near, GREETING, files)
        direct = FastPathClient(connection, policy, wires, Counters(), lost.append, IDLE_METER)
        for _ in range(2000):  # as when connections come and go; far more than the socket holds
            assert not lost
            wires.noticed()
            await asyncio.sleep(0)
        policy.current_allowlist = lambda: FastPathAllowlist(
            {"web": ("app", bytes(6))}, {"app": ("127.0.0.2",)}
        )
        direct.send_forwarding_request_now()

        assert messages.receive(far)[0] == {"number": 1}
        messages.send(far, {"number": 1}, ())
        statement, _ = await asyncio.to_thread(messages.receive, far)
        assert statement["nodes"] == {"app": ["127.0.0.2"]}
        policy.set_frames_may_escape_faults.assert_called_once_with(True)
        direct.close()

    with far:
        asyncio.run(scenario())


@pytest.mark.parametrize("is_fault", [True, False])
def test_only_a_new_pair_waits_for_the_rest_after_a_response(
    monkeypatch: pytest.MonkeyPatch, is_fault: bool
) -> None:
    monkeypatch.setattr(client, "BLOCK_S", 0.0)
    near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    far.settimeout(TIMEOUT_S)
    policy = Mock(FastPathPolicy, listeners=[], current_allowlist=lambda: NONE)
    wires = SimpleNamespace(ends={}, destinations={}, noticed=None)

    async def scenario() -> None:
        files = [
            *(os.open(os.devnull, os.O_RDONLY) for _ in range(2)),
            socket.socket().detach(),
            create_cells(),
        ]
        connection = FastPathConnection(near, GREETING, files)
        direct = FastPathClient(connection, policy, wires, Counters(), Mock(), IDLE_METER)
        direct.send_forwarding_request_now()
        assert messages.receive(far)[0] == {"number": 1}
        if is_fault:
            policy.current_allowlist = lambda: FastPathAllowlist(nodes={"app": ()})
        direct.send_forwarding_request_now()

        messages.send(far, {"number": 1}, ())
        while is_readable(near):
            await asyncio.sleep(0)
        assert is_readable(far) == is_fault
        assert (await asyncio.to_thread(messages.receive, far))[0] == {"number": 2}
        direct.close()

    with far:
        asyncio.run(scenario())


def is_readable(connection: socket.socket) -> bool:
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))
