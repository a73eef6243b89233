"""Which ports exchange frames directly: only what both nodes permit."""

import pytest
from msgspec.structs import replace

from shoal.node.edge.fast_path.pairs import (
    ForwardingRequest,
    Port,
    RequestedForwardingEntry,
    permitted_lossless_entries,
)

ONE, TWO, THREE = "127.0.0.2", "127.0.0.3", "127.0.0.4"
MAC = {node: f"02:42:0a:00:01:0{number}" for number, node in enumerate((ONE, TWO, THREE))}
PORT = {ONE: 1 << 16, TWO: 2 << 16, THREE: 3 << 16}


def statement(node: str, *others: str) -> ForwardingRequest:
    """A node with one port, which sends to the ports of the others."""
    return ForwardingRequest(
        number=1,
        ports={PORT[node]: Port("app", MAC[node])},
        nodes={"app": others},
        wanted=tuple(RequestedForwardingEntry(PORT[node], MAC[other], other) for other in others),
    )


SAID = {ONE: statement(ONE, TWO), TWO: statement(TWO, ONE)}
BOTH = {(PORT[ONE], MAC[TWO]): PORT[TWO], (PORT[TWO], MAC[ONE]): PORT[ONE]}


def test_two_nodes_that_permit_it_have_a_pair_each_way() -> None:
    assert permitted_lossless_entries(SAID) == BOTH


def test_a_frame_goes_directly_although_nobody_answers() -> None:
    silent = replace(SAID[TWO], wanted=())
    assert permitted_lossless_entries({ONE: SAID[ONE], TWO: silent}) == {(PORT[ONE], MAC[TWO]): PORT[TWO]}


@pytest.mark.parametrize(
    "changed",
    [
        replace(SAID[TWO], nodes={"app": (THREE,)}),
        replace(SAID[TWO], ports={}),
        replace(SAID[TWO], ports={PORT[TWO]: Port("other", MAC[TWO])}),
    ],
    ids=["a-fault-on-the-way", "somebody-looks-on", "another-network"],
)
def test_one_node_that_does_not_permit_it_is_enough(changed: ForwardingRequest) -> None:
    assert permitted_lossless_entries({ONE: SAID[ONE], TWO: changed}) == {}


def test_a_broken_pair_leaves_the_others_alone() -> None:
    said = {
        ONE: statement(ONE, THREE),  # it has a fault towards node two
        TWO: statement(TWO, ONE, THREE),
        THREE: statement(THREE, ONE, TWO),
    }
    senders = {(first, second) for (_, second), first in permitted_lossless_entries(said).items()}
    assert senders == {(PORT[a], MAC[a]) for a in (ONE, TWO, THREE)}
    assert (PORT[TWO], MAC[ONE]) not in permitted_lossless_entries(said)


def test_frames_go_only_where_the_switchboard_would_send_them() -> None:
    """The sender's node believes that the address is on another node: there the frame would be lost."""
    mistaken = replace(
        SAID[ONE], nodes={"app": (TWO, THREE)}, wanted=(RequestedForwardingEntry(PORT[ONE], MAC[TWO], THREE),)
    )
    assert (PORT[ONE], MAC[TWO]) not in permitted_lossless_entries({ONE: mistaken, TWO: SAID[TWO]})


@pytest.mark.parametrize("node", [ONE, TWO])
def test_an_isolated_port_is_in_no_pair(node: str) -> None:
    ports = {interface: replace(port, is_isolated=True) for interface, port in SAID[node].ports.items()}
    assert permitted_lossless_entries(SAID | {node: replace(SAID[node], ports=ports)}) == {}
