"""A fault of `shoal chaos` reaches all its hosts, or stays on none."""

import asyncio
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from shoal.cli import fault_injection, node_calls
from shoal.cluster.record import ClusterError
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.link import Delay
from shoal.node.edge.grpc.client import InjectionResult, NodeClient
from shoal.node.errors import Conflict

NAMES = ["node-1", "node-2", "node-3", "node-4"]


@pytest.mark.parametrize("is_simulated", [False, True])
@pytest.mark.parametrize("refusing", [None, *NAMES])
def test_no_host_keeps_a_fault_that_one_refuses(monkeypatch, refusing, is_simulated):
    faults = {}

    class Host(SimpleNamespace):
        async def inject_fault(self, injection):
            if self.name == refusing:
                raise Conflict("too many faults")
            await asyncio.sleep(0.001)  # so the refusal comes first
            faults[self.name] = injection.id or "k7wq"
            return InjectionResult(faults[self.name], "")

        async def roll_back_fault(self, identity):
            assert faults.pop(self.name) == identity

    monkeypatch.setattr(NodeClient, "inject_fault", Host.inject_fault)
    monkeypatch.setattr(node_calls, "connect_node", lambda config, _: nullcontext(Host(name=config.name)))
    monkeypatch.setattr(node_calls, "is_simulated", lambda _: is_simulated)
    entries = [SimpleNamespace(config=SimpleNamespace(name=name), why_not_running=str) for name in NAMES]
    injections = [(name, FaultInjectionRequest(Delay(0.001), Scope(), 1.0)) for name in NAMES]
    with pytest.raises(ClusterError, match=f"{refusing}: too many") if refusing else nullcontext():
        fault_injection._inject_on_all_nodes(entries, injections, may_miss=False)
    assert faults == ({} if refusing else dict.fromkeys(NAMES, "k7wq"))
