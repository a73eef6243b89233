"""Parses packet filter expressions in a subset of tcpdump's language (pcap-filter(7)).

A primitive is a protocol (arp, ip, ip6, icmp, icmp6, tcp, udp, stp), `[tcp|udp] [src|dst] port NUMBER`,
`[src|dst] host ADDRESS`, `[src|dst] net CIDR` or `vlan [ID]`. Primitives combine with `not`, `and`, `or` and
parentheses. `and` and `or` have the same precedence, and associate from left to right. All primitives but
`vlan` look behind a frame's tags.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, replace

from ..model.address import is_in_subnet, parse_cidr, parse_ip
from ..wire import arp, ethernet, ip, ipv4, llc, vlan
from ..wire.malformed import MalformedPacket

WORDS_MAX = 100
SERVICES = {"ssh": 22, "domain": 53, "http": 80, "https": 443, "iperf3": 5201}
"""The common service names from /etc/services."""
_PROTOCOLS = {"tcp": ipv4.PROTOCOL_TCP, "udp": ipv4.PROTOCOL_UDP}
_ICMP_IN = {"icmp": "ip", "icmp6": "ip6"}


class ExpressionError(Exception):
    """The filter expression is invalid; the message is tcpdump's."""


@dataclass(frozen=True, slots=True)
class PacketSummary:
    """The fields of a packet that a capture filter tests: protocol, addresses as bytes, and any ports."""

    kind: str
    """ "arp", "ip", "ip6", "stp", or "" for anything else."""
    protocol: int = -1
    source: bytes = b""
    destination: bytes = b""
    ports: tuple[int, int] | None = None
    vlans: tuple[int, ...] = ()


Test = Callable[[PacketSummary], bool]
Resolve = Callable[[str], str]
"""Finds the addresses of a host name, with spaces between them; raises ExpressionError."""


def summarize_frame(frame: bytes) -> PacketSummary:
    """Extract the protocol, addresses and ports that capture filters test; empty for a malformed frame."""
    tags, frame = vlan.split(frame)
    summary = _summarize_untagged(frame)
    return replace(summary, vlans=tuple(vlan.numbers_of(tags))) if tags else summary


def _summarize_untagged(frame: bytes) -> PacketSummary:
    if frame[14:15] == bytes([llc.STP]) and ethernet.ethertype(frame) <= llc.LENGTH_MAX:
        return PacketSummary("stp")
    if frame[12:14] == ethernet.ARP:
        try:
            asked = arp.parse(frame[ethernet.HEADER_BYTES :])
        except MalformedPacket:
            return PacketSummary("")
        return PacketSummary("arp", source=asked.sender_ip, destination=asked.target_ip)
    if (head := ip.peek_ip_header_in_frame(frame)) is None:
        return PacketSummary("")
    kind = "ip" if len(head.source) == 4 else "ip6"
    return PacketSummary(kind, head.protocol, head.source, head.destination, head.ports)


def parse(text: str, resolve: Resolve) -> Test:
    """Compile a tcpdump filter expression to a predicate on packets. Raises ExpressionError.

    An empty expression accepts every packet. ``resolve`` turns a host name into addresses.
    """
    words = re.findall(r"&&|\|\||[()!&|]|[^\s()!&|]+", text)
    if not words:
        return lambda asked: True
    if len(words) > WORDS_MAX:
        raise ExpressionError("expression is too long")
    parser = _Parser(words, resolve)
    test = parser.parse_expression()
    if parser.words:
        raise _syntax_error()
    return test


def _syntax_error() -> ExpressionError:
    return ExpressionError("can't parse filter expression: syntax error")


class _Parser:
    def __init__(self, words: list[str], resolve: Resolve) -> None:
        self.words = words
        self._resolve = resolve
        self._qualifiers: tuple[str, str, str] | None = None
        """Protocol, direction and kind of the last primitive: "port 80 or 443" uses them again."""

    def parse_expression(self) -> Test:
        test = self._parse_term()
        while (operator := self._accept_token("and", "&&", "or", "||")) is not None:
            test = _combine_predicates(test, self._parse_term(), is_and=operator in ("and", "&&"))
        return test

    def _parse_term(self) -> Test:
        if self._accept_token("not", "!") is not None:
            inner = self._parse_term()
            return lambda asked: not inner(asked)
        if self._accept_token("(") is not None:
            inside = self.parse_expression()
            if self._accept_token(")") is None:
                raise _syntax_error()
            return inside
        return self._parse_primitive()

    def _parse_primitive(self) -> Test:
        if self._accept_token("vlan") is not None:
            return self._parse_vlan()
        protocol = self._accept_token("arp", "ip", "ip6", "stp", *_ICMP_IN, *_PROTOCOLS) or ""
        direction = self._accept_token("src", "dst") or ""
        kind = self._accept_token("host", "port", "net") or ("host" if direction else "")
        if not kind:
            if protocol:
                return _protocol_predicate(protocol)
            if self._qualifiers is None:
                raise _syntax_error()
            protocol, direction, kind = self._qualifiers
        self._qualifiers = protocol, direction, kind
        if not self.words or self.words[0] in ("and", "or", "not", "(", ")", "&&", "||", "!", "&", "|"):
            raise _syntax_error()
        test = self._address_or_port_predicate(kind, direction, self.words.pop(0))
        return _combine_predicates(_protocol_predicate(protocol), test, is_and=True) if protocol else test

    def _parse_vlan(self) -> Test:
        if not (self.words and re.fullmatch(r"[0-9]{1,9}", self.words[0])):
            return lambda asked: bool(asked.vlans)
        number = int(self.words.pop(0))
        if number > vlan.NUMBER_MAX + 1:
            raise ExpressionError(f"VLAN tag {number} greater than maximum {vlan.NUMBER_MAX + 1}")
        return lambda asked: number in asked.vlans

    def _address_or_port_predicate(self, kind: str, direction: str, word: str) -> Test:
        if kind == "port":
            number = SERVICES.get(word, int(word) if re.fullmatch(r"\d{1,5}", word) else -1)
            if not 0 <= number <= 65535:
                raise ExpressionError(f"unknown port '{word}'")
            return lambda asked: (
                asked.ports is not None and number in _select_source_or_destination(asked.ports, direction)
            )
        if kind == "net":
            try:
                network, prefix = parse_cidr(word)
            except ValueError:
                raise _syntax_error() from None
            return lambda asked: any(
                is_in_subnet(address, network, prefix)
                for address in _select_source_or_destination((asked.source, asked.destination), direction)
            )
        wanted = {parse_ip(address) for address in self._resolve(word).split()}
        return lambda asked: (
            not wanted.isdisjoint(_select_source_or_destination((asked.source, asked.destination), direction))
        )

    def _accept_token(self, *words: str) -> str | None:
        return self.words.pop(0) if self.words and self.words[0] in words else None


def _protocol_predicate(name: str) -> Test:
    if name in _ICMP_IN:
        return lambda asked: (asked.kind, asked.protocol) == (_ICMP_IN[name], ipv4.PROTOCOL_ICMP)
    if name in _PROTOCOLS:
        number = _PROTOCOLS[name]
        return lambda asked: asked.protocol == number
    return lambda asked: asked.kind == name


def _combine_predicates(first: Test, second: Test, *, is_and: bool) -> Test:
    if is_and:
        return lambda asked: first(asked) and second(asked)
    return lambda asked: first(asked) or second(asked)


def _select_source_or_destination[End](both: tuple[End, End], direction: str) -> tuple[End, ...]:
    """Return the elements of a (source, destination) pair that a tcpdump filter should test.

    ``direction`` is "src" or "dst" to select one element, or empty to select both.
    """
    if direction:
        return both[:1] if direction == "src" else both[1:]
    return both
