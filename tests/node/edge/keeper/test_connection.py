"""The node's connection to its keeper."""

from __future__ import annotations

import socket
from contextlib import closing

import pytest

from shoal.node.edge.keeper.requests import ProgramRequests
from shoal.node.edge.keeper_client.connection import KeeperClient, KeeperError


async def test_a_timeout_error_names_the_timeout_of_its_request() -> None:
    ours, silent_keeper = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    message = r"no answer within 0\.01 s"
    with silent_keeper, closing(KeeperClient(ours, "")) as keeper, pytest.raises(KeeperError, match=message):
        await keeper.exchange(ProgramRequests.controllers, (), 0.01)
