"""SCTP between two containers, off the fast path. It is tested here because many kernels lack SCTP."""

import asyncio
import sys

from tests.node.edge.veth.test_wire import MTU, TWO, Pair, output
from tests.support.veth import Containers

DATA = "bytes(range(250)) * 200"
HEAD = "import socket; sctp = socket.socket(proto=socket.IPPROTO_SCTP); sctp.settimeout(20)"
RECEIVE = f"""{HEAD}
sctp.bind(("{TWO}", 80)); sctp.listen(); print("ready", flush=True)
print(sctp.accept()[0].makefile("rb").read() == {DATA})
"""
SEND = f'{HEAD}; sctp.connect(("{TWO}", 80)); sctp.sendall({DATA}); sctp.close()'


async def test_a_message_arrives_by_sctp(namespaces: None) -> None:
    with Containers() as containers:
        pair = Pair(containers, MTU)
        try:
            with pair.two.start(sys.executable, "-c", RECEIVE) as receiver:
                assert receiver.stdout is not None
                assert await asyncio.to_thread(receiver.stdout.readline) == "ready\n"
                assert await output(pair.one, sys.executable, "-c", SEND) == ""
                assert await asyncio.to_thread(receiver.stdout.read) == "True\n"
        finally:
            pair.wires.close()
    assert not pair.drops
