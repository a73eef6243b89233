"""Filters of captures mean what they mean to tcpdump (pcap-filter(7))."""

import random

import pytest

from shoal.node.observe.capture_expression import ExpressionError, PacketSummary, parse

A, B, C = bytes((10, 0, 0, 1)), bytes((10, 0, 0, 2)), bytes((10, 1, 0, 3))
WEB = PacketSummary("ip", 6, A, B, (40000, 80))
NAME = PacketSummary("ip", 17, B, C, (53, 4444))
ECHO = PacketSummary("ip", 1, A, C)
ASK = PacketSummary("arp", -1, A, B)


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("", [WEB, NAME, ECHO, ASK]),
        ("icmp or arp", [ECHO, ASK]),
        ("not icmp and not arp", [WEB, NAME]),
        ("port 80", [WEB]),
        ("src port 80", []),
        ("udp port domain", [NAME]),
        ("tcp port 53", []),
        ("port 80 or 53", [WEB, NAME]),
        ("host 10.0.0.1", [WEB, ECHO, ASK]),
        ("src 10.0.0.2", [NAME]),
        ("dst host 10.1.0.3 and (udp or tcp)", [NAME]),
        ("net 10.1.0.0/16 && ! udp", [ECHO]),
        ("ip and not host three", [WEB]),
    ],
)
def test_filters(text: str, wanted: list[PacketSummary]) -> None:
    test = parse(text, lambda name: "10.1.0.3" if name == "three" else name)
    assert [each for each in (WEB, NAME, ECHO, ASK) if test(each)] == wanted


def test_any_words_are_a_filter_or_a_syntax_error() -> None:
    def resolve(name: str) -> str:
        raise ExpressionError("unknown host")

    words = ["and", "or", "not", "(", ")", "host", "port", "src", "arp", "80", "x", "net", "10.0.0.0/8"]
    rng = random.Random(1)
    for _ in range(500):
        text = " ".join(rng.choices(words, k=rng.randrange(1, 8)))
        try:
            parse(text, resolve)
        except ExpressionError:
            continue
