"""Keeps Docker's rules in the kernel, in the form that `iptables-nft` writes and can read back.

That form has xtables extensions, which libnftables cannot write, and the machine may lack `iptables`. The
numbers are those of linux/netfilter/nf_tables.h, nf_tables_compat.h and the extensions' headers.
"""

import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import NamedTuple

from ..datapath.drops import DropReason
from . import netlink_messages as netlink
from .docker_rules import NOT, Rule
from .netlink_messages import Attributes, NetlinkSocket, list_attributes, parse_attributes

_BATCH_BEGIN, _BATCH_END, _NFTABLES = 16, 17, 10
_NEW_TABLE, _NEW_CHAIN, _NEW_RULE, _GET_RULE, _DELETE_RULE = (
    _NFTABLES << 8 | kind for kind in (0, 3, 6, 7, 8)
)
_HEADER = struct.pack("!BBH", netlink.IPV4, 0, _NFTABLES)
_TABLE, _CHAIN, _HANDLE, _EXPRESSIONS = 1, 2, 3, 4
_HOOKS = {
    ("raw", "PREROUTING"): ("filter", 0, -300),
    ("nat", "PREROUTING"): ("nat", 0, -100),
    ("filter", "FORWARD"): ("filter", 2, 0),
    ("nat", "OUTPUT"): ("nat", 3, -100),
    ("nat", "POSTROUTING"): ("nat", 4, 100),
}
"""The type, hook and priority of each built-in chain."""
_VERDICTS, _JUMP = {"DROP": 0, "ACCEPT": 1, "RETURN": -5}, -3
_NAT_TARGETS = "DNAT", "SNAT", "MASQUERADE"
_REGISTER, _IP_HEADER, _TRANSPORT_HEADER = 1, 1, 2
_INCOMING_NAME, _OUTGOING_NAME, _PROTOCOL = 6, 7, 16
_LOCAL_ADDRESS, _BY_STATE, _ESTABLISHED_OR_RELATED = 4, 1, 6
_MAPS_ADDRESS, _MAPS_PORT = 1, 2

_Expression = tuple[str, Attributes]


class _ListedRule(NamedTuple):
    content: tuple[bytes, ...]
    """The table, the chain and the expressions, without the counter."""
    handle: int
    packets: int


@dataclass(slots=True)
class _InstalledRule:
    content: tuple[bytes, ...]
    handle: int
    counted_packets: int = 0


class DockerRuleKeeper:
    """Adds and deletes single rules, as Docker does. So users' rules stay, and so does a user's flush."""

    def __init__(self, link: NetlinkSocket, count_drops: Callable[[DropReason, int], None]) -> None:
        self._link, self._count_drops = link, count_drops
        self._installed: dict[Rule, _InstalledRule] = {}

    def update(self, wanted: Sequence[Rule]) -> None:
        """Apply the difference between the last rules and these. Raises OSError."""
        if ended := self._installed.keys() - set(wanted):
            self.count_drops()
            listed = self._list_rules()
            for rule in [rule for rule in self._installed if rule in ended]:
                if found := listed.get(self._installed.pop(rule).content):
                    handle = _HANDLE, struct.pack("!Q", found.handle)
                    with suppress(FileNotFoundError):  # a user has just deleted it
                        self._change(_message(_DELETE_RULE, 0, [*_place_of(rule), handle]))
        for rule in wanted:
            if rule not in self._installed:
                added = _parse_rule(self._change(*_additions(rule))[0])
                self._installed[rule] = _InstalledRule(added.content, added.handle)

    def count_drops(self) -> None:
        """Count the packets that Docker's rules have dropped since the last call. Raises OSError."""
        listed = self._list_rules()
        for rule, installed in self._installed.items():
            if rule.drop is not None and (found := listed.get(installed.content)):
                if found.packets > installed.counted_packets:
                    self._count_drops(rule.drop, found.packets - installed.counted_packets)
                installed.counted_packets = found.packets

    def list_handles(self) -> set[tuple[str, int]]:
        """Return the table and the handle that each rule got. A rule that a user has moved has another."""
        return {(rule.table, installed.handle) for rule, installed in self._installed.items()}

    def find_handles(self) -> set[tuple[str, int]]:
        """Return the table and the present handle of each rule that is unchanged. Raises OSError."""
        listed = self._list_rules()
        found = ((rule, listed.get(installed.content)) for rule, installed in self._installed.items())
        return {(rule.table, present.handle) for rule, present in found if present}

    def _list_rules(self) -> dict[tuple[bytes, ...], _ListedRule]:
        rules = map(_parse_rule, netlink.ask(self._link, _message(_GET_RULE, netlink.DUMP, ())))
        return {rule.content: rule for rule in rules}

    def _change(self, *changes: bytes) -> list[bytes]:
        batch = [_message(_BATCH_BEGIN, 0, ()), *changes, _message(_BATCH_END, 0, ())]
        return netlink.ask(self._link, b"".join(batch))


def _message(kind: int, flags: int, attributes: Attributes) -> bytes:
    return netlink.message(kind, flags, _HEADER, attributes)


def _place_of(rule: Rule) -> Attributes:
    return [(_TABLE, rule.table), (_CHAIN, rule.chain)]


def _parse_rule(body: bytes) -> _ListedRule:
    values = parse_attributes(body[len(_HEADER) :])
    content, packets = [values[_TABLE], values[_CHAIN]], 0
    for _, expression in list_attributes(values.get(_EXPRESSIONS, b"")):
        parts = parse_attributes(expression)
        if parts[1] == b"counter\0":
            packets = int.from_bytes(parse_attributes(parts[2])[2], "big")
        else:
            content.append(expression)
    return _ListedRule(tuple(content), int.from_bytes(values[_HANDLE], "big"), packets)


def _additions(rule: Rule) -> Iterator[bytes]:
    """Yield the messages that add a rule, and the table and chains that it needs unless they exist."""
    yield _message(_NEW_TABLE, netlink.CREATE, [(_TABLE, rule.table)])
    chains = [rule.chain]
    if rule.target not in (*_VERDICTS, *_NAT_TARGETS):  # a jump to another chain
        chains.append(rule.target)
    for chain in chains:
        attributes: Attributes = [(_TABLE, rule.table), (3, chain)]
        if (rule.table, chain) in _HOOKS:
            kind, hook, priority = _HOOKS[rule.table, chain]
            attributes = [*attributes, (4, [(1, hook), (2, priority)]), (7, kind)]
        yield _message(_NEW_CHAIN, netlink.CREATE, attributes)
    steps: list[_Expression] = [*_matches(rule), ("counter", []), _target(rule)]
    expressions: Attributes = [(1, [(1, name), (2, data)]) for name, data in steps]
    flags = netlink.CREATE | netlink.ECHO | (0 if rule.goes_first else netlink.APPEND)
    yield _message(_NEW_RULE, flags, [*_place_of(rule), (_EXPRESSIONS, expressions)])


def _matches(rule: Rule) -> Iterator[_Expression]:
    for key, name in (_INCOMING_NAME, rule.incoming), (_OUTGOING_NAME, rule.outgoing):
        if name:
            yield "meta", [(1, _REGISTER), (2, key)]
            yield _compare(name.removeprefix(NOT).encode() + b"\0", is_inverted=name.startswith(NOT))
    if rule.protocol:
        yield "meta", [(1, _REGISTER), (2, _PROTOCOL)]
        yield _compare(bytes([rule.protocol]))
    for offset, subnet in (12, rule.source), (16, rule.destination):
        if subnet:
            yield from _match_subnet(offset, subnet)
    for offset, port in (0, rule.source_port), (2, rule.destination_port):
        if port:
            yield _load(_TRANSPORT_HEADER, offset, 2)
            yield _compare(port.to_bytes(2, "big"))
    if rule.is_from_host or rule.is_to_host:
        types = struct.pack("=HH4x", _LOCAL_ADDRESS * rule.is_from_host, _LOCAL_ADDRESS * rule.is_to_host)
        yield "match", _extension("addrtype", 1, types)
    if rule.is_established:
        yield (
            "match",
            _extension("conntrack", 3, struct.pack("=146xH2xH16x", _BY_STATE, _ESTABLISHED_OR_RELATED)),
        )


def _match_subnet(offset: int, text: str) -> Iterator[_Expression]:
    subnet = IPv4Network(text.removeprefix(NOT))
    whole_bytes, bits = divmod(subnet.prefixlen, 8)
    length = 4 if bits else whole_bytes
    yield _load(_IP_HEADER, offset, length)
    if bits:
        mask: Attributes = [(4, [(1, subnet.netmask.packed)]), (5, [(1, bytes(4))])]
        yield "bitwise", [(1, _REGISTER), (2, _REGISTER), (3, 4), *mask]
    yield _compare(subnet.network_address.packed[:length], is_inverted=text.startswith(NOT))


def _target(rule: Rule) -> _Expression:
    if rule.target == "MASQUERADE":
        return "target", _extension(rule.target, 0, struct.pack("=I20x", 1))
    if rule.target in _NAT_TARGETS:
        address, port = rule.to
        flags = struct.pack("=I", _MAPS_ADDRESS | (_MAPS_PORT if port else 0))
        return "target", _extension(
            rule.target, 2, flags + struct.pack("!16s16sHH8x", address, address, port, port)
        )
    verdict: Attributes = [(1, _JUMP), (2, rule.target)]
    if rule.target in _VERDICTS:
        verdict = [(1, _VERDICTS[rule.target])]
    return "immediate", [(1, 0), (2, [(2, verdict)])]


def _extension(name: str, revision: int, settings: bytes) -> Attributes:
    return [(1, name), (2, revision), (3, settings)]


def _load(header: int, offset: int, length: int) -> _Expression:
    return "payload", [(1, _REGISTER), (2, header), (3, offset), (4, length)]


def _compare(value: bytes, *, is_inverted: bool = False) -> _Expression:
    return "cmp", [(1, _REGISTER), (2, int(is_inverted)), (3, [(1, value)])]
