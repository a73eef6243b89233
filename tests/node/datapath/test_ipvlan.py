"""An ipvlan parent with frames that no stack would send."""

import random

import pytest

from shoal.node.datapath.ipvlan import LEARNED_MAX, IpvlanDemultiplexer, IpvlanIsolationMode
from shoal.node.wire import arp, ethernet

MAC, OWN = bytes.fromhex("020000000001"), bytes((10, 0, 0, 1))


def parent(*, is_l3: bool = False) -> IpvlanDemultiplexer[str]:
    return IpvlanDemultiplexer(
        "host", MAC, is_l3, IpvlanIsolationMode.BRIDGE, False, lambda address: address[0] == 127, {OWN: "ann"}
    )


def test_a_container_takes_no_address_of_a_sibling_and_cannot_fill_the_memory() -> None:
    ipvlan = parent()
    for address in (*((number + (11 << 24)).to_bytes(4, "big") for number in range(LEARNED_MAX + 9)), OWN):
        ipvlan.choose_destination_port(
            "amy", b"\xff" * 6 + MAC + ethernet.ARP + arp.request(MAC, address, address).emit()
        )
    assert len(ipvlan.learned) == LEARNED_MAX
    assert ipvlan.receiving_port(MAC + bytes(6) + ethernet.IPV4 + bytes(16) + OWN) == "ann"
    ipvlan.remove_port_addresses("amy")
    assert not ipvlan.learned


@pytest.mark.parametrize("is_l3", [False, True])
def test_junk_reaches_no_container(is_l3: bool) -> None:
    ipvlan, rng = parent(is_l3=is_l3), random.Random(1)
    for size in range(100):
        for kind in (ethernet.IPV4, ethernet.IPV6, ethernet.ARP, b"\x88\xb5"):
            frame = MAC + MAC + kind + rng.randbytes(size)
            assert ipvlan.choose_destination_port("amy", frame) != "ann"
            assert ipvlan.receiving_port(frame) != "ann"
