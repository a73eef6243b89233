"""What a tunnel endpoint believes, and whom it listens to."""

from shoal.node.datapath.address_table import AGEING_S
from shoal.node.datapath.vtep import Vtep

MAC, HERE, ELSEWHERE = b"\x02\x42\x0a\x00\x01\x03", "127.0.0.2", "127.0.0.3"


def test_what_the_control_plane_wrote_no_frame_changes() -> None:
    vtep = Vtep(4097, learning=True)
    vtep.static[MAC] = HERE
    vtep.addresses.learn_source_mac(MAC, ELSEWHERE, 0.0)
    assert vtep.addresses.find_destination(MAC, 0.0) == HERE
    assert vtep.addresses.learned == {}, "nor does it wait to take over when the row goes"


def test_what_was_learned_is_forgotten_with_time_and_with_its_peer() -> None:
    vtep = Vtep(4097, learning=True)
    vtep.add_peer(ELSEWHERE)
    vtep.addresses.learn_source_mac(MAC, ELSEWHERE, 0.0)
    assert vtep.addresses.find_destination(MAC, AGEING_S) == ELSEWHERE
    assert vtep.addresses.find_destination(MAC, AGEING_S + 1) is None
    vtep.addresses.learn_source_mac(MAC, ELSEWHERE, 0.0)
    vtep.remove_peer(ELSEWHERE)
    assert vtep.addresses.find_destination(MAC, 0.0) is None


def test_group_addresses_are_nobodys() -> None:
    vtep = Vtep(4097, learning=True)
    for mac in (b"\xff" * 6, b"\x01\x00\x5e\x00\x00\x01", bytes(6)):
        vtep.addresses.learn_source_mac(mac, ELSEWHERE, 0.0)
    assert vtep.addresses.learned == {}
