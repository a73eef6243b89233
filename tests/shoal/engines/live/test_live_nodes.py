"""What a play did to nodes of a live cluster is undone, however it was interrupted."""

import asyncio
import random
import socket
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest

from shoal.cluster.live import node_processes
from shoal.cluster.record import Cluster, NodeEntry
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.table import FaultTable
from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.grpc.control import GrpcControlTransport
from shoal.node.errors import Unavailable
from shoal.node.interfaces import NodeUnreachable
from tests.support.addresses import free_port, some_address
from tests.support.rpc_nodes import serving
from tests.support.waiting import TIMEOUT_S


def connected(cluster: Cluster) -> LiveTestbed:
    with patch("shoal.engines.live.testbed.require_live_cluster", return_value=cluster):
        return LiveTestbed(cluster.name, keeps=True, follows=False)


async def test_a_fault_is_healed_though_its_node_was_not_heard_out(tmp_path: Path) -> None:
    clock, faults, address = SystemClock(), FaultTable(random.Random(1)), some_address()
    port = free_port(address, socket.SOCK_STREAM)
    config = NodeConfig(name="node-1", directory=tmp_path, underlay_address=address, control_port=port)
    cluster = Cluster(
        name="c", directory=tmp_path, block=0, swarm=False, nodes=[NodeEntry(config=config, state="ready")]
    )
    async with serving(address, port, GrpcControlTransport(clock), faults):
        hosts = connected(cluster)
        injecting = asyncio.create_task(
            hosts.inject_fault(
                "node-1", FaultInjectionRequest(Partition(), Scope(("node-2",)), 60.0, id="step-1")
            )
        )
        faults.listeners.append(lambda: injecting.cancel())
        with pytest.raises(asyncio.CancelledError):
            await injecting
        assert len(faults.list_active_faults(clock.now())) == 1
        await hosts.end_faults()
        assert faults.list_active_faults(clock.now()) == ()
        await hosts.__aexit__(None, None, None)


@asynccontextmanager
async def with_a_cut(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[tuple[LiveTestbed, Callable[[], int]]]:
    """One node with the fault "cut", and a function that counts its faults."""
    clock, faults, address = SystemClock(), FaultTable(random.Random(1)), some_address()
    port = free_port(address, socket.SOCK_STREAM)
    config = NodeConfig(name="node-1", directory=folder, underlay_address=address, control_port=port)
    entry = NodeEntry(config=config, state="ready")
    monkeypatch.setattr(NodeEntry, "is_alive", True)
    monkeypatch.setattr(node_processes, "freeze", lambda _: True)
    monkeypatch.setattr(node_processes, "resume", lambda _: True)
    async with serving(address, port, GrpcControlTransport(clock), faults):
        hosts = connected(Cluster(name="c", directory=folder, block=0, swarm=False, nodes=[entry]))
        monkeypatch.setattr(hosts.hosts["node-1"].power, "read_entry", lambda: entry)
        await hosts.inject_fault(
            "node-1", FaultInjectionRequest(Partition(), Scope(("node-2",)), 60.0, id="cut")
        )
        yield hosts, lambda: len(faults.list_active_faults(clock.now()))
        await hosts.__aexit__(None, None, None)


@pytest.mark.parametrize(
    ("error", "raised", "text"),
    [
        (NodeUnreachable("timeout"), Unavailable, "cut stays in force on node-1"),
        (KeyError("a bug"), KeyError, "a bug"),
    ],
)
async def test_a_heal_that_fails_says_so_and_is_tried_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception, raised: type[Exception], text: str
) -> None:
    async with with_a_cut(tmp_path, monkeypatch) as (hosts, in_force):
        with monkeypatch.context() as broken:
            broken.setattr(NodeClient, "end_faults", AsyncMock(side_effect=error))
            with pytest.raises(raised, match=text):
                await hosts.end_faults(("cut",))
        assert in_force() == 1
        assert await hosts.undo_all_faults() == []
        assert in_force() == 0


async def test_a_frozen_node_is_healed_when_it_continues(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with with_a_cut(tmp_path, monkeypatch) as (hosts, in_force):
        await hosts.pause_node("node-1")
        await hosts.end_faults()
        await hosts.resume_node("node-1")
        assert in_force() == 0


async def test_a_node_that_is_being_frozen_is_resumed_afterwards(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    entry = NodeEntry(config=NodeConfig(name="node-1", directory=tmp_path), state="ready")
    hosts = connected(Cluster(name="c", directory=tmp_path, block=0, swarm=False, nodes=[entry]))
    begun, may_end, done = threading.Event(), threading.Event(), list[str]()

    def freeze(_: NodeEntry) -> bool:
        begun.set()
        may_end.wait(TIMEOUT_S)
        done.append("frozen")
        return True

    monkeypatch.setattr(hosts.hosts["node-1"].power, "read_entry", lambda: entry)
    monkeypatch.setattr(node_processes, "freeze", freeze)
    monkeypatch.setattr(node_processes, "resume", lambda _: done.append("resumed"))
    pausing = asyncio.create_task(hosts.pause_node("node-1"))
    await asyncio.to_thread(begun.wait, 10)
    pausing.cancel()  # the scenario was interrupted
    undoing = asyncio.create_task(hosts.undo_all_faults())
    await asyncio.wait([undoing], timeout=0.1)
    may_end.set()
    await undoing
    assert done == ["frozen", "resumed"]
    await hosts.__aexit__(None, None, None)
