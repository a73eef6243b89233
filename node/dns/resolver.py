"""Answers the DNS queries of one sandbox, for its name server at 127.0.0.11. It does no I/O.

A name in the sandbox's networks is answered, with truncation if necessary. Any other name is forwarded, or
gets NXDOMAIN. Invalid queries get FORMERR or NOTIMP, and messages that are responses are ignored.

The rules are Docker's (moby 28.2: libnetwork/resolver.go serveDNS, libnetwork/sandbox.go ResolveName).
Queries are validated as in Docker's DNS library (github.com/miekg/dns, acceptfunc.go).
"""

import functools
import random
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rdtypes.ANY.PTR
import dns.rrset

from ..model.address import format_ip
from ..model.network import address_family_of
from .outside import should_forward
from .zone import Zone

TIME_TO_LIVE_S = 600
ANSWER_MIN_BYTES = 512
"""The UDP response size that every client accepts (RFC 1035 section 4.2.1)."""
ANSWER_MAX_BYTES = 65_507
"""What one UDP datagram over IPv4 can hold, even if the client accepts more."""
STREAM_MAX_BYTES = 65_535
"""The largest message over TCP (RFC 1035 section 4.2.2)."""
UPSTREAM_MAX = 3
QUERY_MAX_BYTES = 512
"""The engine's server truncates longer UDP queries, and then fails to parse them."""

_HEADER_BYTES = 12
_QUESTION_TAIL_BYTES = 4
_RECORDS_REMEMBERED_MAX = 4096
_MESSAGES_REMEMBERED_MAX = 64
"""A parsed message takes some kilobytes, and is needed only while its response is not remembered."""
_QUERIES_REMEMBERED_MAX = 1024
_REVERSE_SUFFIX = ".in-addr.arpa"
_REVERSE_IPV6 = re.compile(r"((?:[0-9a-f]\.){32})ip6\.arpa")
_RESPONSE_BIT = 0x8000
_OPERATION_BITS = 0x7800
_OPERATION_AND_RECURSION_BITS = 0x7900
_IN = dns.rdataclass.IN
_A = dns.rdatatype.A
_AAAA = dns.rdatatype.AAAA
_PTR = dns.rdatatype.PTR
_FAMILIES: dict[int, int] = {_A: 4, _AAAA: 6}
_ADDRESS_RECORD_BYTES: dict[int, int] = {_A: 16, _AAAA: 28}
"""The size of an address record whose name points back to the question (RFC 1035 section 4.1.4)."""
_FAILURES: dict[int | None, str] = {
    None: "the name server does not answer",
    dns.rcode.NXDOMAIN: "no such name",
    dns.rcode.REFUSED: "the name server refuses",
}
_NAME_KINDS = (_A, _AAAA, dns.rdatatype.MX)
"""The record types that are looked up by name.

The engine also looks for SRV, in a table that nothing fills on Linux.
"""


@dataclass(frozen=True, slots=True)
class ZoneWithAliases:
    """A network's DNS zone as one container sees it, including that container's ``--link`` aliases.

    ``aliases`` maps each alias to the name of the linked container.
    """

    zone: Zone
    aliases: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class QueryToForward:
    """The resolver's decision to forward a DNS query to upstream ``servers``, which are tried in order."""

    query: bytes
    servers: tuple[str, ...]
    from_host: bool = False
    """The servers are the host's, and are queried from the host's network namespace."""


@dataclass(frozen=True, slots=True)
class _Question:
    """The fields of a DNS query that the resolver uses. ``name`` has no final dot."""

    name: str
    has_one_label: bool
    rdtype: int
    rdclass: int
    udp_bytes_max: int


class Resolver:
    """Answers queries from the zones of a sandbox's networks."""

    def __init__(
        self, rng: random.Random, zone_links: Sequence[ZoneWithAliases] = (), *, ndots_given: bool = False
    ) -> None:
        """Create a resolver that searches the DNS zones in ``zone_links``, in order.

        The caller replaces ``zone_links`` when the sandbox joins or leaves a network. ``ndots_given`` says
        that the user set ``ndots`` with --dns-option. An unknown name without a dot then gets an empty
        answer, so that the client retries with its search domain.
        """
        self.zone_links = tuple(zone_links)
        self.upstream: tuple[str, ...] = ()
        """The upstream servers for other names. At most UPSTREAM_MAX of them are tried."""
        self.host_servers: Callable[[str], tuple[str, ...]] = lambda name: ()
        """Fallback if ``upstream`` is empty: returns the host's servers to query for a name."""
        self.on_lookup: Callable[[str], None] = lambda name: None
        """Called with each name that is looked up, whether it exists or not."""
        self.on_failure: Callable[[str, str], None] = lambda name, reason: None
        """Called with each name whose lookup has failed, and the reason."""
        self.ndots_given = ndots_given
        self._rng = rng

    def answer(self, query: bytes, *, stream: bool = False) -> bytes | QueryToForward | None:
        """Return the response to a DNS query, a request to forward it upstream, or None to ignore it.

        ``stream`` says that the query came over TCP, which allows larger messages than UDP.
        """
        if len(query) < _HEADER_BYTES:
            return None
        flags = int.from_bytes(query[2:4], "big")
        if flags & _RESPONSE_BIT:
            return None
        if flags & _OPERATION_BITS:  # QUERY is 0
            return _header_only_error(query, dns.rcode.NOTIMP)
        if query[4:6] != b"\x00\x01" or (len(query) > QUERY_MAX_BYTES and not stream):
            return _header_only_error(query, dns.rcode.FORMERR)
        try:
            question = _parse_question(query[2:])
        except dns.exception.DNSException, ValueError:
            return _header_only_error(query, dns.rcode.FORMERR)
        if stream:
            return self._answer_or_forward(query, question, STREAM_MAX_BYTES)
        return self._answer_or_forward(query, question, question.udp_bytes_max)

    def report_outcome(self, query: bytes, response: bytes | None) -> None:
        """Call ``on_failure`` if a query for an address gets an error, or no response."""
        if response is not None and not response[3] & 0x0F:
            return
        if len(query) > QUERY_MAX_BYTES or query[4:6] != b"\x00\x01":
            return
        try:
            question = _parse_question(query[2:])
        except dns.exception.DNSException, ValueError, IndexError:
            return
        if question.rdtype in _FAMILIES:
            code = None if response is None else response[3] & 0x0F
            # Without the escapes of zone files, behind which a report would not recognize a secret.
            labels = _parse_query(query[2:]).question[0].name.labels[:-1]
            name = b".".join(labels).decode(errors="replace") or "."
            self.on_failure(name, _FAILURES.get(code, "the name server reports a failure"))

    def _answer_or_forward(self, raw: bytes, question: _Question, bytes_max: int) -> bytes | QueryToForward:
        found = self._find_records(question) if question.rdclass == _IN else None
        if found is not None or self._defers_to_search_domain(question):
            return raw[:2] + _serialize_response(raw[2:], found or (), dns.rcode.NOERROR, bytes_max)
        if self.upstream:
            return QueryToForward(raw, self.upstream[:UPSTREAM_MAX])
        if should_forward(question.name) and (servers := self.host_servers(question.name)):
            return QueryToForward(raw, servers, from_host=True)
        return raw[:2] + _serialize_response(raw[2:], (), dns.rcode.NXDOMAIN, bytes_max)

    def _find_records(self, question: _Question) -> tuple[str, ...] | None:
        """Return the addresses, or the PTR name, that answer a DNS question.

        Return () if the name exists but has no record of the requested type, and None if it does not exist.
        """
        name = question.name
        if question.rdtype == _PTR:
            full_name = self._reverse_lookup(name)
            return None if full_name is None else (full_name,)
        self.on_lookup(next((link.aliases[name] for link in self.zone_links if name in link.aliases), name))
        addresses = self._resolve_name(name) if question.rdtype in _NAME_KINDS else ()
        if not addresses:
            return None
        # An empty list is no error. For MX that means "deliver to the address itself" (RFC 5321 section 5.1).
        family = _FAMILIES.get(question.rdtype)
        shuffled = [address for address in addresses if address_family_of(address) == family]
        self._rng.shuffle(shuffled)
        return tuple(shuffled)

    def _reverse_lookup(self, reverse_name: str) -> str | None:
        """Resolve a reverse name such as ``3.1.0.10.in-addr.arpa``; None if it is unknown."""
        address = _parse_reverse_name(reverse_name.lower())
        for zone_link in self.zone_links:
            if (full_name := zone_link.zone.name_of(address)) is not None:
                return full_name
        return None

    def _resolve_name(self, name: str) -> tuple[str, ...]:
        for first, network in _split_into_name_and_network(name):
            for by_alias in (True, False):
                for zone_link in self.zone_links:
                    # As in the engine, network names and aliases are case-sensitive, other names are not.
                    if network not in ("", zone_link.zone.network, zone_link.zone.domain):
                        continue
                    if by_alias != (first in zone_link.aliases):
                        continue
                    target = zone_link.aliases[first] if by_alias else first
                    if addresses := zone_link.zone.addresses_for_name(target):
                        return addresses
        return ()

    def _defers_to_search_domain(self, question: _Question) -> bool:
        return self.ndots_given and question.has_one_label and question.rdtype in _FAMILIES


def is_usable_upstream_response(query: bytes, response: bytes) -> bool:
    """Whether an upstream DNS response matches the query, and is neither SERVFAIL nor REFUSED.

    If not, the caller should try the next server.
    """
    if len(response) < _HEADER_BYTES or response[:2] != query[:2] or not response[2] & 0x80:
        return False
    return response[3] & 0x0F not in (dns.rcode.SERVFAIL, dns.rcode.REFUSED)


def servfail_response(query: bytes) -> bytes:
    """Return a SERVFAIL response to a query, for when no upstream server has answered."""
    return _empty_response(query, dns.rcode.SERVFAIL)


def refused_response(query: bytes) -> bytes:
    """Return a REFUSED response to a query."""
    return _empty_response(query, dns.rcode.REFUSED)


def _empty_response(query: bytes, code: dns.rcode.Rcode) -> bytes:
    response = dns.message.make_response(dns.message.from_wire(query), recursion_available=True)
    response.set_rcode(code)
    return response.to_wire()


def _parse_reverse_name(reverse_name: str) -> str:
    """Return the address in a name below in-addr.arpa or ip6.arpa (RFC 3596 section 2.5); else ""."""
    if nibbles := _REVERSE_IPV6.fullmatch(reverse_name):
        return format_ip(bytes.fromhex(nibbles[1].replace(".", "")[::-1]))
    backwards, suffix, rest = reverse_name.partition(_REVERSE_SUFFIX)
    return ".".join(reversed(backwards.split("."))) if suffix and not rest else ""


def _split_into_name_and_network(name: str) -> Iterator[tuple[str, str]]:
    """Yield each way to read a dotted name as (container name, network name).

    For "a.b.c" these are ("a.b.c", ""), ("a.b", "c") and ("a", "b.c"). "" stands for any network.
    """
    yield name, ""
    dot = name.rfind(".")
    while dot != -1:
        yield name[:dot], name[dot + 1 :]
        dot = name.rfind(".", 0, dot)


@functools.lru_cache(_MESSAGES_REMEMBERED_MAX)
def _parse_query(body: bytes) -> dns.message.Message:
    """Parse a DNS query given without its two ID bytes. The result is cached, so do not mutate it."""
    return dns.message.from_wire(b"\0\0" + body)


@functools.lru_cache(_QUERIES_REMEMBERED_MAX)
def _parse_question(body: bytes) -> _Question:
    """Extract the question from a DNS query given without its two ID bytes.

    The result is cached, because dnspython is slow to convert names to text.
    """
    message = _parse_query(body)
    asked = message.question[0]
    return _Question(
        asked.name.to_text(omit_final_dot=True),
        len(asked.name) <= 2,  # the label and the root
        asked.rdtype,
        asked.rdclass,
        min(max(ANSWER_MIN_BYTES, message.payload), ANSWER_MAX_BYTES),
    )


@functools.lru_cache(_QUERIES_REMEMBERED_MAX)
def _serialize_response(body: bytes, found: tuple[str, ...], code: dns.rcode.Rcode, bytes_max: int) -> bytes:
    """Build the DNS response to the query ``body``, with the addresses or names in ``found`` as answers.

    The two-byte message ID is left off both query and response, so that repeated queries can share a cached
    result.
    """
    query = _parse_query(body)
    response = dns.message.QueryMessage(id=0)
    response.flags = dns.flags.QR | dns.flags.RA | (query.flags & (dns.flags.RD | dns.flags.CD))
    response.question = [query.question[0]]
    response.set_rcode(code)
    try:
        if found:
            record = _pointer_record if query.question[0].rdtype == _PTR else _address_record
            _add_answer_records(response, [record(text) for text in found], bytes_max)
        # dnspython would shuffle again, with its own unseeded rng.
        return response.to_wire(want_shuffle=False)[2:]
    except dns.exception.DNSException:
        # DNS cannot express every name that a user may choose, such as one of 64 letters.
        return _serialize_response(body, (), dns.rcode.SERVFAIL, bytes_max)


@functools.lru_cache(_RECORDS_REMEMBERED_MAX)
def _address_record(address: str) -> dns.rdata.Rdata:
    return dns.rdata.from_text(_IN, _A if address_family_of(address) == 4 else _AAAA, address)


@functools.lru_cache(_RECORDS_REMEMBERED_MAX)
def _pointer_record(full_name: str) -> dns.rdata.Rdata:
    # Not from_text: a user's name may contain characters that are special in zone files.
    target = dns.name.from_text(full_name)
    return dns.rdtypes.ANY.PTR.PTR(_IN, _PTR, target)  # type: ignore[no-untyped-call]


def _add_answer_records(
    response: dns.message.Message, records: Sequence[dns.rdata.Rdata], bytes_max: int
) -> None:
    """Add as many records as fit in ``bytes_max``; set the TC bit if some do not (RFC 2181 section 9)."""
    question = response.question[0]
    if question.rdtype in _ADDRESS_RECORD_BYTES:
        name_bytes = sum(1 + len(label) for label in question.name.labels)
        head_bytes = _HEADER_BYTES + name_bytes + _QUESTION_TAIL_BYTES
        fitting = (bytes_max - head_bytes) // _ADDRESS_RECORD_BYTES[question.rdtype]
        if len(records) > fitting:
            records = records[:fitting]
            response.flags |= dns.flags.TC
    response.answer = [dns.rrset.from_rdata_list(question.name, TIME_TO_LIVE_S, records)]


def _header_only_error(query: bytes, code: dns.rcode.Rcode) -> bytes:
    """Return a header-only error response, echoing the query's ID, opcode and RD bit."""
    kept = int.from_bytes(query[2:4], "big") & _OPERATION_AND_RECURSION_BITS
    return query[:2] + (_RESPONSE_BIT | kept | code).to_bytes(2, "big") + bytes(8)
