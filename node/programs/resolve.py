"""Resolves names as a C library does: /etc/hosts first, then the name servers of /etc/resolv.conf.

getent uses this resolver; nslookup queries a name server directly.
"""

import asyncio
import random
import re
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import dns.reversename

from ..model.address import LOOPBACK_IPV6, format_ip, join_address_and_port, parse_ip
from ..model.network import address_family_of
from ..stack.client_sockets import ClientSockets, DatagramSocket
from ..stack.stack import IpStack
from .options import ParsedArguments, UnsupportedUsage, read
from .process import Process

TIMEOUT_S = 5.0
"""The total timeout over all attempts, as in musl."""
ATTEMPTS = 2
DNS_PORT = 53
SERVERS_MAX = 3
NDOTS_MAX = 15
QUESTIONS_REMEMBERED_MAX = 1024


class NameNotResolved(Exception):
    """A host name could not be resolved.

    ``is_temporary`` is true if no name server responded, in which case a retry may succeed.
    """

    def __init__(self, name: str, *, is_temporary: bool = False) -> None:
        super().__init__(name)
        self.is_temporary = is_temporary


@dataclass(frozen=True, slots=True)
class ResolverSettings:
    """The settings in /etc/resolv.conf."""

    servers: tuple[str, ...]
    search: tuple[str, ...]
    ndots: int

    def names_to_try(self, name: str) -> list[str]:
        """Expand a host name with the search domains; return the names to try, in order.

        The unexpanded name comes first if it has at least `ndots` dots, and last otherwise.
        """
        if name.endswith("."):
            return [name]
        searched = [f"{name}.{domain}" for domain in self.search]
        return [name, *searched] if name.count(".") >= self.ndots else [*searched, name]


class NameResolver:
    """Looks up names with the files and the sockets of a container."""

    def __init__(self, sockets: ClientSockets, rng: random.Random) -> None:
        self._sockets, self._rng = sockets, rng

    @classmethod
    def of_process(cls, process: Process) -> NameResolver:
        """Return the resolver of a stub program."""
        return cls(process.sandbox.client_sockets(process.userland.files.read_text), process.rng)

    def read_settings(self) -> ResolverSettings:
        """Read /etc/resolv.conf."""
        servers: list[str] = []
        search: tuple[str, ...] = ()
        ndots = 1
        for line in self._sockets.read_file("/etc/resolv.conf").splitlines():
            words = line.split()
            if words[:1] == ["nameserver"] and len(words) > 1:
                servers.append(words[1])
            elif words[:1] == ["search"]:
                search = tuple(words[1:])
            elif words[:1] == ["options"]:
                for word in words[1:]:
                    if re.fullmatch("ndots:[0-9]+", word):
                        ndots = NDOTS_MAX if len(word) > len("ndots:15") else min(int(word[6:]), NDOTS_MAX)
        # If the file names no server, a C library queries localhost (resolv.conf(5)).
        return ResolverSettings(tuple(servers[:SERVERS_MAX]) or ("127.0.0.1",), search, ndots)

    async def resolve(self, name: str, version: int) -> list[str]:
        """Resolve a host name to one or more IP addresses. Raises NameNotResolved.

        ``version`` is 4, 6, or 0 for both IP versions. If ``name`` is already an IP address, it needs no
        lookup. Addresses of the same version keep the order in which the name server returned them.
        """
        stack = self._sockets.stack
        if is_ip_address(name):
            if version not in (0, address_family_of(name)):
                raise NameNotResolved(name)
            return [format_ip(parse_ip(name))]
        if found := _look_up_in_hosts_file(self._sockets.read_file("/etc/hosts"), name, version):
            return _sort_by_preference(stack, found)[:1]
        kinds = {4: [dns.rdatatype.A], 6: [dns.rdatatype.AAAA]}.get(version)
        if kinds is None:  # AAAA only if it could be used, as with AI_ADDRCONFIG
            has_ipv6 = any(interface.link_local for interface in stack.interfaces.values())
            kinds = [dns.rdatatype.A, dns.rdatatype.AAAA] if has_ipv6 else [dns.rdatatype.A]
        config, has_answer = self.read_settings(), False
        for candidate in config.names_to_try(name):
            for kind in kinds:
                if (response := await self.query(candidate, kind.name, config.servers)) is None:
                    break  # the other kind would only double the timeout
                has_answer = True
                found += [str(record.address) for record in _answer_records(response, kind)]
            if found:
                return _sort_by_preference(stack, found)
        raise NameNotResolved(name, is_temporary=not has_answer)

    async def query(self, name: str, kind: str, servers: tuple[str, ...]) -> dns.message.Message | None:
        """Query all servers in parallel, as musl does. Return the first response, or None on failure."""
        try:
            wire = _serialize_query(name, kind)
        except dns.exception.DNSException, ValueError:
            return None
        identity = self._rng.randrange(65536).to_bytes(2, "big")
        socket = await self._sockets.open_udp(has_ipv6=any(":" in server for server in servers))
        with closing(socket), suppress(OSError):
            for _ in range(ATTEMPTS):
                for server in servers:
                    socket.send(identity + wire[2:], (server, DNS_PORT))
                with suppress(TimeoutError):
                    async with asyncio.timeout(TIMEOUT_S / ATTEMPTS):
                        return await _receive_response(socket, identity)
        return None


async def address_of(process: Process, name: str, version: int = 0) -> str:
    """Resolve a host name to its preferred IP address.

    ``version`` is 4, 6, or 0 for either IP version. Raises NameNotResolved.
    """
    return (await NameResolver.of_process(process).resolve(name, version))[0]


async def resolve_host_name(process: Process, name: str) -> list[str]:
    """Resolve a host name to its IPv4 addresses. Raises NameNotResolved."""
    return await NameResolver.of_process(process).resolve(name, 4)


def requested_ip_version(process: Process, options: ParsedArguments) -> int:
    """Return the IP version selected by the option -4 or -6, or by a command name such as ping6.

    Return 0 if the command line does not select a version.
    """
    if "-6" in options or process.arguments[0].endswith("6"):
        return 6
    return 4 if "-4" in options else 0


def _sort_by_preference(stack: IpStack, addresses: list[str]) -> list[str]:
    """Sort a mix of IPv4 and IPv6 addresses so that the best destination is first, as the musl libc does.

    Addresses with a route come first. Then the precedence of RFC 6724 section 6 applies: ::1 and global IPv6
    addresses, then IPv4, then unique local IPv6 addresses (fc00::/7).
    """
    if len({address_family_of(address) for address in addresses}) == 1:
        return addresses

    def rank(text: str) -> tuple[bool, int]:
        address = parse_ip(text)
        # A host is the exception: the ports of services and of the real machine are not at ::1.
        is_usable = not (stack.forwarding and address == LOOPBACK_IPV6) and (
            stack.own.is_local(address) or stack.routes.find_route(address) is not None
        )
        if len(address) == 4:
            return not is_usable, 1
        is_unique_local = address[0] & 0xFE == 0xFC
        return not is_usable, 2 if is_unique_local else 0

    return sorted(addresses, key=rank)


async def reverse_lookup(process: Process, address: str) -> str:
    """Look up the host name of an IP address in /etc/hosts, then by reverse DNS. Raises NameNotResolved."""
    for line in process.userland.files.read_text("/etc/hosts").splitlines():
        words = line.partition("#")[0].split()
        if len(words) > 1 and words[0] == address:
            return words[1]
    resolver = NameResolver.of_process(process)
    response = await resolver.query(reverse_dns_name(address), "PTR", resolver.read_settings().servers)
    names = [] if response is None else _answer_records(response, dns.rdatatype.PTR)
    if not names:
        raise NameNotResolved(address, is_temporary=response is None)
    return str(names[0].target.to_text(omit_final_dot=True))


def _answer_records(response: dns.message.Message, kind: dns.rdatatype.RdataType) -> list[Any]:
    """Return the records of one type in a response's answer section."""
    return [record for rrset in response.answer for record in rrset if record.rdtype == kind]


@lru_cache(QUESTIONS_REMEMBERED_MAX)
def _serialize_query(name: str, kind: str) -> bytes:
    """Return a DNS query in wire format.

    The result is cached, so the caller must put a new query ID in the first two bytes.
    """
    message = dns.message.make_query(name, kind)
    message.flags |= dns.flags.RD
    return message.to_wire()


async def _receive_response(socket: DatagramSocket, identity: bytes) -> dns.message.Message:
    while True:
        data, _ = await socket.receive()
        if data[:2] == identity:
            try:
                return _parse_response(data[2:])
            except dns.exception.DNSException:
                continue


@lru_cache(QUESTIONS_REMEMBERED_MAX)
def _parse_response(body: bytes) -> dns.message.Message:
    """Parse a DNS response, given without its two-byte query ID so that the result can be cached.

    The caller must not modify the returned message.
    """
    return dns.message.from_wire(b"\0\0" + body)


def reverse_dns_name(address: str) -> str:
    """Return the reverse lookup name of an address: "3.1.0.10.in-addr.arpa" for "10.0.1.3"."""
    return dns.reversename.from_address(address).to_text(omit_final_dot=True)


def is_ip_address(text: str) -> bool:
    """Whether a text is an IPv4 or IPv6 address."""
    try:
        parse_ip(text)
    except ValueError:
        return False
    return True


def _look_up_in_hosts_file(text: str, name: str, version: int) -> list[str]:
    found = []
    for line in text.splitlines():
        words = line.partition("#")[0].split()
        if (
            len(words) > 1
            and name.lower() in (word.lower() for word in words[1:])
            and is_ip_address(words[0])
        ):
            found.append(words[0])
    return [address for address in found if version in (0, address_family_of(address))]


async def nslookup(process: Process) -> int:
    """Query a name server directly and print its answers: `nslookup NAME [SERVER]`."""
    words, resolver = read(process, least=1, most=2).words, NameResolver.of_process(process)
    server = await address_of(process, words[1]) if len(words) > 1 else resolver.read_settings().servers[0]
    name, kinds = (
        (reverse_dns_name(words[0]), ("PTR",)) if is_ip_address(words[0]) else (words[0], ("A", "AAAA"))
    )
    answers = [await resolver.query(name, kind, (server,)) for kind in kinds]
    out = process.stdout.write
    if answers == [None] * len(kinds):
        out(";; connection timed out; no servers could be reached\n\n")
        return 1
    out(f"Server:\t\t{server}\nAddress:\t{join_address_and_port(server, DNS_PORT)}\n\n")
    code = 1
    for answer in answers:
        if answer is None:
            continue
        if answer.rcode() != dns.rcode.NOERROR:
            out(f"** server can't find {name}: {dns.rcode.to_text(answer.rcode())}\n\n")
            continue
        code = 0
        out("Non-authoritative answer:\n")
        for rrset in answer.answer:
            for record in rrset:
                if record.rdtype == dns.rdatatype.PTR:
                    out(f"{name}\tname = {record.target.to_text(omit_final_dot=True)}\n")
                elif record.rdtype in (dns.rdatatype.A, dns.rdatatype.AAAA):
                    out(f"Name:\t{rrset.name.to_text(omit_final_dot=True)}\nAddress: {record.address}\n")
        out("\n")
    return code


async def getent(process: Process) -> int:
    """Resolve a name and print its address: `getent hosts NAME`."""
    database, name = read(process, least=2, most=2).words
    if database != "hosts":
        raise UnsupportedUsage(f"the database {database}")
    # The first line of /etc/hosts, whatever the C library: that is 127.0.0.1 for localhost.
    listed = _look_up_in_hosts_file(process.userland.files.read_text("/etc/hosts"), name, 0)
    process.stdout.write(f"{listed[0] if listed else await address_of(process, name):<15} {name}\n")
    return 0
