"""How `docker logs` shows long lines, and bytes that are no UTF-8."""

import pytest

from shoal.node.api.frames import LogStreamEncoder
from shoal.node.model.output import Output

TIME = "2026-01-01T00:00:00.000000001Z"


def shown(*chunks: bytes, timestamps: bool = False, is_text: bool = True) -> bytes:
    lines = LogStreamEncoder(tty=True, timestamps=timestamps, details=False, is_text=is_text)
    return (
        b"".join(lines.encode(Output(1, chunk, TIME)) for chunk in chunks)
        + lines.flush_incomplete_characters()
    )


@pytest.mark.parametrize("chunks", [(b"x" * 40_000 + b"\n",), (*[b"x" * 10_000] * 4, b"\n")])
def test_each_16_kb_of_a_line_get_a_timestamp(chunks: tuple[bytes, ...]) -> None:
    parts = shown(*chunks, timestamps=True).split(f"{TIME} ".encode())
    assert list(map(len, parts)) == [0, 16_384, 16_384, 7_233]


def test_each_byte_that_is_no_utf_8_is_replaced() -> None:
    assert shown(b"a\xffb \xe2\x82", b"\xac \xe2\x82").decode() == "a\ufffdb € \ufffd\ufffd"
    assert shown(b"a\xffb", is_text=False) == b"a\xffb", "the driver local keeps bytes"
