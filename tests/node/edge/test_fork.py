"""Nodes are forked from a process that has imported everything: importing must start nothing."""

import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.addresses import free_port, some_address
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]

FORKED = """
import asyncio, os, sys

import shoal.node.edge.grpc.client, shoal.node.edge.process, shoal.node.edge.telemetry.event_log
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc.control import GrpcControlTransport
from shoal.node.interfaces import NodeUnreachable
from tests.contract.test_control import Answers
from tests.support.rpc_nodes import serving
from tests.support.waiting import TIMEOUT_S

assert len(os.listdir("/proc/self/task")) == 1, "importing has started a thread"
here, there, port = sys.argv[1], sys.argv[2], int(sys.argv[3])


async def meet(mine, other):
    control, answers = GrpcControlTransport(SystemClock()), Answers()
    control.serve_control_calls(answers)
    async with asyncio.timeout(TIMEOUT_S), serving(mine, port, control) as server:
        reached = False
        while not (reached and answers.probes):
            try:
                reached = await control.measure_round_trip(f"{other}:{port}", sender=mine, timeout_s=1.0) > 0
            except NodeUnreachable:
                await asyncio.sleep(0.01)
        await server.stop(5.0)  # the other one's probe may still be under way
    await control.close()


children = []
for mine, other in ((here, there), (there, here)):
    child = os.fork()
    if not child:
        asyncio.run(meet(mine, other))
        os._exit(0)
    children.append(child)
sys.exit(any(os.waitpid(child, 0)[1] for child in children))
"""


@pytest.mark.long
def test_forked_nodes_serve_and_call_each_other_and_imports_start_nothing() -> None:
    here, there = some_address(), some_address()
    port = free_port(here, socket.SOCK_STREAM)
    command = [sys.executable, "-c", FORKED, here, there, str(port)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stderr
