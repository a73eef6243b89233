"""What we write as pcapng, another's reader understands."""

import io
import struct
from typing import Any

from hypothesis import given
from hypothesis import strategies as st
from scapy.utils import RawPcapNgReader

from shoal.cluster.capture import pcapng
from shoal.cluster.capture.packets import Packet
from shoal.cluster.capture.recording import CaptureFileEncoder

TEXTS = st.text(st.characters(codec="utf-8", exclude_characters="\0"), min_size=1, max_size=60)
PACKETS = st.tuples(
    st.integers(0, 2),
    st.integers(0, 2**63 - 1),
    st.binary(max_size=200),
    st.integers(0, 2000),
    st.sampled_from([None, False, True]),
    st.lists(TEXTS, max_size=3),
)
DIRECTIONS = {None: None, False: 1, True: 2}


def read(data: bytes) -> list[tuple[bytes, Any]]:
    """Every packet with what scapy knows of it."""
    return list(RawPcapNgReader(io.BytesIO(data)))  # type: ignore[arg-type]


@given(names=st.lists(TEXTS, min_size=3, max_size=3), packets=st.lists(PACKETS, max_size=8))
def test_interfaces_packets_directions_and_comments_are_read_as_they_were_written(
    names: list[str], packets: list[tuple[int, int, bytes, int, bool | None, list[str]]]
) -> None:
    written = pcapng.section_header_block("test", "a comment")
    written += b"".join(pcapng.interface_block(name, f"of {name}") for name in names)
    for number, at_ns, data, more, is_outgoing, comments in packets:
        length = len(data) + more
        written += pcapng.packet_block(
            number, at_ns, data, length, is_outgoing=is_outgoing, comments=comments
        )
        written += pcapng.statistics_block(number, at_ns, 2, 1)
    told = read(written)
    assert len(told) == len(packets)
    for (data, known), packet in zip(told, packets, strict=True):
        number, at_ns, sent, more, is_outgoing, comments = packet
        assert data == sent
        assert known.wirelen == len(sent) + more
        assert (known.tshigh << 32) + known.tslow == at_ns
        assert known.ifname == names[number].encode()
        assert known.direction == DIRECTIONS[is_outgoing]
        assert list(known.comments or []) == [text.encode() for text in comments]


def test_what_is_missing_stands_in_the_statistics_of_its_interface() -> None:
    recording = CaptureFileEncoder()
    recording.encode_header("")
    recording.write([Packet(1, "node-1 lan", b"", 0)])
    recording.count_missed_packets("node-1 lan", 2)
    recording.count_missed_packets("node-1 lan", 3)
    received, dropped = struct.pack("<HHQ", 4, 8, 6), struct.pack("<HHQ", 5, 8, 5)
    assert received + dropped in recording.encode_final_statistics(2)
    assert (recording.packets, recording.left_out) == (1, 5)
