"""The node's connection to its keeper."""

import socket
from contextlib import closing

import pytest

from shoal.node.edge.keeper_client.connection import KeeperClient, KeeperError
from shoal.node.keeper.requests import ProgramRequestHandlers


async def test_a_keeper_that_does_not_answer_is_an_error_with_a_remedy() -> None:
    ours, silent_keeper = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    message = "has not answered in time: .* raise SHOAL_TIMEOUT_FACTOR"
    with silent_keeper, closing(KeeperClient(ours, "")) as keeper, pytest.raises(KeeperError, match=message):
        await keeper.call_with_descriptors(ProgramRequestHandlers.controllers, (), 0.01)
