"""Which port a new connection gets."""

import random

from shoal.node.stack.tcp.table import TcpSocketTable


def test_a_port_is_not_used_again_soon() -> None:
    table, source, server = TcpSocketTable(random.Random(7)), b"\x0a\x00\x01\x03", (b"\x0a\x00\x01\x02", 80)
    ports = [table.choose_four_tuple(source, server).local[1] for _ in range(800)]
    assert len(set(ports)) == len(ports), "the server may remember a connection for a minute"
