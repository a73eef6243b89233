"""Which frames the kernel forwards with loss or NAT: only what both nodes permit."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from shoal.node.edge.fast_path.pairs import (
    ForwardingRequest,
    LoadBalancedConnection,
    Loss,
    LossyLink,
    RequestedForwardingEntry,
    TcpPeer,
)
from shoal.node.edge.fast_path.ways import FastPathEntry, NatRewrite, permitted_loss_and_nat_entries
from tests.node.edge.fast_path.test_pairs import MAC, ONE, PORT, SAID, TWO

LOSS, OTHER_LOSS = Loss(1, 0.1), Loss(2, 0.2)
BALANCER = "02:42:0a:00:01:09"
PEERS = (
    TcpPeer(MAC[ONE], "10.0.1.7", 5000),
    TcpPeer(BALANCER, "10.0.1.2", 80),
    TcpPeer(BALANCER, "10.0.1.9", 32768),
    TcpPeer(MAC[TWO], "10.0.1.3", 80),
)
CLIENT = replace(
    SAID[ONE],
    wanted=(RequestedForwardingEntry(PORT[ONE], BALANCER, ONE),),
    connections=(LoadBalancedConnection("app", TWO, PEERS),),
)
TASK = replace(SAID[TWO], wanted=(RequestedForwardingEntry(PORT[TWO], BALANCER, ONE),))


def lossy(
    said: ForwardingRequest, node: str, outgoing: tuple[Loss, ...], incoming: tuple[Loss, ...]
) -> ForwardingRequest:
    return replace(said, nodes={"app": ()}, lossy=(LossyLink("app", node, 1450, outgoing, incoming),))


def test_a_frame_meets_the_losses_of_its_sender_and_then_of_its_receiver() -> None:
    said = {ONE: lossy(SAID[ONE], TWO, (LOSS,), ()), TWO: lossy(SAID[TWO], ONE, (), (OTHER_LOSS,))}
    assert permitted_loss_and_nat_entries(said) == {
        (PORT[ONE], MAC[TWO]): FastPathEntry(PORT[TWO], ((LOSS,), (OTHER_LOSS,)), 1450),
        (PORT[TWO], MAC[ONE]): FastPathEntry(PORT[ONE], (), 1450),
    }


def test_loss_leaves_the_kernel_if_the_other_node_has_another_fault() -> None:
    assert (
        permitted_loss_and_nat_entries(
            {ONE: lossy(SAID[ONE], TWO, (LOSS,), ()), TWO: replace(SAID[TWO], nodes={})}
        )
        == {}
    )


def test_a_connection_is_rewritten_as_by_the_balancer() -> None:
    to_task = NatRewrite(MAC[TWO], "10.0.1.9", "10.0.1.3", 32768, 0)
    to_client = NatRewrite(MAC[ONE], "10.0.1.2", "10.0.1.7", 0, 5000)
    ways = permitted_loss_and_nat_entries({ONE: CLIENT, TWO: TASK})
    assert {flow: (way.to, way.rewrite) for flow, way in ways.items()} == {
        (PORT[ONE], "10.0.1.7", "10.0.1.2", 5000, 80): (PORT[TWO], to_task),
        (PORT[TWO], "10.0.1.3", "10.0.1.9", 80, 32768): (PORT[ONE], to_client),
    }


@pytest.mark.parametrize(("end", "change"), [(3, {"address": "10.0.1.4"}), (2, {"port": 32769})])
def test_a_port_that_is_used_again_meets_no_entry_of_its_earlier_connection(
    end: int, change: dict[str, object]
) -> None:
    """Conntrack would give the responses of the new task another source port. Each way has its own zone."""
    peers = tuple(replace(peer, **change) if place == end else peer for place, peer in enumerate(PEERS))
    later = replace(CLIENT, connections=(LoadBalancedConnection("app", TWO, peers),))
    before, after = (
        set(permitted_loss_and_nat_entries({ONE: client, TWO: TASK}).values()) for client in (CLIENT, later)
    )
    assert len(after) == 2
    assert not before & after


@pytest.mark.parametrize("node", [ONE, TWO])
@pytest.mark.parametrize("change", [{"ports": {}}, {"nodes": {}}], ids=["its-port", "the-link"])
def test_either_node_can_take_a_connection_back(node: str, change: dict[str, object]) -> None:
    said = {ONE: CLIENT, TWO: TASK}
    assert permitted_loss_and_nat_entries(said | {node: replace(said[node], **change)}) == {}
