"""Which frames the kernel forwards with loss or NAT: only what both nodes permit."""

import pytest
from msgspec.structs import replace

from shoal.node.edge.fast_path.pairs import (
    Effect,
    ForwardingRequest,
    ImpairedLink,
    Neighbor,
    Port,
    RequestedForwardingEntry,
    StatedTranslation,
    TcpPeer,
)
from shoal.node.edge.fast_path.ways import FastPathEntry, NatRewrite, permitted_ways
from tests.node.edge.fast_path.test_pairs import MAC, ONE, PORT, SAID, TWO

LOSS, OTHER_LOSS = Effect(1, 0.1), Effect(2, 0.2)
BALANCER = "02:42:0a:00:01:09"
PEERS = (
    TcpPeer(MAC[ONE], "10.0.1.7", 5000),
    TcpPeer(BALANCER, "10.0.1.2", 80),
    TcpPeer(BALANCER, "10.0.1.9", 32768),
    TcpPeer(MAC[TWO], "10.0.1.3", 80),
)


def balanced(client, called, source, task):
    return StatedTranslation(
        Neighbor(client, "app", ONE, 1450), called, source, Neighbor(task, "app", TWO, 1450)
    )


def ways_of(statements):
    return permitted_ways(statements).ways


CLIENT = replace(
    SAID[ONE],
    wanted=(RequestedForwardingEntry(PORT[ONE], BALANCER, ONE),),
    translations=(balanced(*PEERS),),
)
TASK = replace(SAID[TWO], wanted=(RequestedForwardingEntry(PORT[TWO], BALANCER, ONE),))


def lossy(
    said: ForwardingRequest, node: str, outgoing: tuple[Effect, ...], incoming: tuple[Effect, ...]
) -> ForwardingRequest:
    return replace(
        said, nodes={"app": ()}, impaired=(ImpairedLink("app", frozenset({node}), 1450, outgoing, incoming),)
    )


def test_a_frame_meets_the_losses_of_its_sender_and_then_of_its_receiver() -> None:
    said = {ONE: lossy(SAID[ONE], TWO, (LOSS,), ()), TWO: lossy(SAID[TWO], ONE, (), (OTHER_LOSS,))}
    assert ways_of(said) == {
        (PORT[ONE], MAC[TWO]): FastPathEntry(PORT[TWO], ((LOSS,), (OTHER_LOSS,)), 1450),
        (PORT[TWO], MAC[ONE]): FastPathEntry(PORT[ONE], (), 1450),
    }


def test_loss_leaves_the_kernel_if_the_other_node_has_another_fault() -> None:
    assert ways_of({ONE: lossy(SAID[ONE], TWO, (LOSS,), ()), TWO: replace(SAID[TWO], nodes={})}) == {}


def test_a_connection_is_rewritten_as_by_the_balancer() -> None:
    to_task = NatRewrite(MAC[TWO], "10.0.1.9", "10.0.1.3", 32768, 0)
    to_client = NatRewrite(MAC[ONE], "10.0.1.2", "10.0.1.7", 0, 5000)
    ways = ways_of({ONE: CLIENT, TWO: TASK})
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
    later = replace(CLIENT, translations=(balanced(*peers),))
    before, after = (set(ways_of({ONE: client, TWO: TASK}).values()) for client in (CLIENT, later))
    assert len(after) == 2
    assert not before & after


@pytest.mark.parametrize("node", [ONE, TWO])
@pytest.mark.parametrize("change", [{"ports": {}}, {"nodes": {}}], ids=["its-port", "the-link"])
def test_either_node_can_take_a_connection_back(node: str, change: dict[str, object]) -> None:
    said = {ONE: CLIENT, TWO: TASK}
    assert ways_of(said | {node: replace(said[node], **change)}) == {}


MACHINE, HOST, BRIDGE, INGRESS = (f"02:00:00:00:00:0{number}" for number in range(1, 5))
UPLINK = 77
TASKS = {"10.0.1.3": (MAC[TWO], PORT[TWO]), "10.0.1.4": ("02:42:0a:00:01:04", 78)}


def through_the_mesh(source_port, tasks, bridge_mtu=1500):
    """The real machine calls port 8080 of host ONE, whose balancer has tasks on host TWO."""
    masqueraded, ingress = TcpPeer(BRIDGE, "172.18.0.1", source_port), TcpPeer(INGRESS, "172.18.0.2", 8080)
    by_host = StatedTranslation(
        Neighbor(TcpPeer(MACHINE, "192.168.65.1", source_port), "uplink", ONE, 1500),
        TcpPeer(HOST, "192.168.65.2", 8080),
        masqueraded,
        Neighbor(ingress, "bridge", ONE, bridge_mtu),
        432_000,
    )
    by_balancer = (
        StatedTranslation(
            Neighbor(masqueraded, "bridge", ONE, bridge_mtu),
            ingress,
            TcpPeer(BALANCER, "10.0.1.9", source_port),
            Neighbor(TcpPeer(TASKS[task][0], task, 80), "app", TWO, 1450),
            900,
        )
        for task in tasks
    )
    return {
        ONE: ForwardingRequest(
            1,
            {UPLINK: Port("uplink", MACHINE)},
            {"uplink": (ONE,), "bridge": (ONE,), "app": (ONE, TWO)},
            (RequestedForwardingEntry(UPLINK, HOST, ONE),),
            translations=(by_host, *by_balancer),
        ),
        TWO: ForwardingRequest(
            1,
            {interface: Port("app", mac) for mac, interface in TASKS.values()},
            {"app": (ONE, TWO)},
            tuple(RequestedForwardingEntry(interface, BALANCER, ONE) for _, interface in TASKS.values()),
        ),
    }


def test_the_kernel_does_the_work_of_host_and_balancer_in_one_step():
    ways = ways_of(through_the_mesh(10_000, ["10.0.1.3"]))
    assert {flow: (way.to, way.rewrite) for flow, way in ways.items()} == {
        (UPLINK, "192.168.65.1", "192.168.65.2", 10_000, 8080): (
            PORT[TWO],
            NatRewrite(MAC[TWO], "10.0.1.9", "10.0.1.3", 0, 80),
        ),
        (PORT[TWO], "10.0.1.3", "10.0.1.9", 80, 10_000): (
            UPLINK,
            NatRewrite(MACHINE, "192.168.65.2", "192.168.65.1", 8080, 0),
        ),
    }


def test_a_chain_needs_every_router_and_no_narrow_link():
    assert ways_of(through_the_mesh(10_000, [])) == {}
    assert ways_of(through_the_mesh(10_000, ["10.0.1.3"], bridge_mtu=1400)) == {}


def test_the_kernel_opens_connections_only_if_it_reaches_all_tasks():
    said = through_the_mesh(0, TASKS)
    (port,) = permitted_ways(said).ports
    assert ([server.reply[1] for server in port.servers], port.timeout_s) == ([*TASKS], 900)
    one_task_has_a_fault = replace(said[TWO], ports={PORT[TWO]: said[TWO].ports[PORT[TWO]]})
    assert permitted_ways(said | {TWO: one_task_has_a_fault}).ports == []
    under_loss = lossy(said[TWO], ONE, (LOSS,), ())
    assert permitted_ways(said | {TWO: under_loss}).ports == []


def test_the_kernel_opens_no_connections_at_two_ports_with_the_same_server():
    said = through_the_mesh(0, TASKS)
    by_host, *_ = translations = said[ONE].translations
    second_port = replace(by_host, called=replace(by_host.called, port=8081))
    said[ONE] = replace(said[ONE], translations=(*translations, second_port))
    assert permitted_ways(said).ports == []
