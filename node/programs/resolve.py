"""Resolves names as a C library does: /etc/hosts first, then the name servers of /etc/resolv.conf.

getent uses this resolver; nslookup queries a name server directly.
"""

from __future__ import annotations

import asyncio
import re
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import dns.reversename

from ..model.address import parse_ipv4
from ..stack.sockets import UdpSocket
from .options import Refusal, read
from .process import Process

TIMEOUT_S = 5.0
"""The total timeout over all attempts, as in musl."""
ATTEMPTS = 2
DNS_PORT = 53
SERVERS_MAX = 3
NDOTS_MAX = 15
QUESTIONS_REMEMBERED_MAX = 1024


class NoAddress(Exception):
    """Name resolution failed. ``is_temporary``: no name server responded, so a retry may succeed."""

    def __init__(self, name: str, *, is_temporary: bool = False) -> None:
        super().__init__(name)
        self.is_temporary = is_temporary


@dataclass(frozen=True, slots=True)
class Settings:
    """The settings in /etc/resolv.conf."""

    servers: tuple[str, ...]
    search: tuple[str, ...]
    ndots: int


def settings(process: Process) -> Settings:
    """Read /etc/resolv.conf."""
    servers: list[str] = []
    search: tuple[str, ...] = ()
    ndots = 1
    for line in process.userland.files.text("/etc/resolv.conf").splitlines():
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
    return Settings(tuple(servers[:SERVERS_MAX]) or ("127.0.0.1",), search, ndots)


async def address_of(process: Process, name: str) -> str:
    """Return the first address of a name; an address is returned as it is. Raises NoAddress."""
    return (await addresses_of(process, name))[0]


async def addresses_of(process: Process, name: str) -> list[str]:
    """Return all addresses of a name, at least one, in the order of the name server. Raises NoAddress."""
    if is_address(name):
        return [name]
    if (found := _in_hosts_file(process, name)) is not None:
        return [found]
    asked, has_answer = settings(process), False
    for candidate in _candidates(name, asked):
        response = await query(process, candidate, "A", asked.servers)
        has_answer |= response is not None
        if response is not None and (addresses := _records(response, dns.rdatatype.A)):
            return [str(record.address) for record in addresses]
    raise NoAddress(name, is_temporary=not has_answer)


async def name_of(process: Process, address: str) -> str:
    """Return the name of an address. Raises NoAddress if it has none."""
    for line in process.userland.files.text("/etc/hosts").splitlines():
        words = line.partition("#")[0].split()
        if len(words) > 1 and words[0] == address:
            return words[1]
    response = await query(process, reverse_name(address), "PTR", settings(process).servers)
    names = [] if response is None else _records(response, dns.rdatatype.PTR)
    if not names:
        raise NoAddress(address, is_temporary=response is None)
    return str(names[0].target.to_text(omit_final_dot=True))


def _records(response: dns.message.Message, kind: dns.rdatatype.RdataType) -> list[Any]:
    """Return the records of one type in a response's answer section."""
    return [record for rrset in response.answer for record in rrset if record.rdtype == kind]


async def query(
    process: Process, name: str, kind: str, servers: tuple[str, ...]
) -> dns.message.Message | None:
    """Query all servers in parallel, as musl does. Return the first response, or None on failure."""
    try:
        wire = _question(name, kind)
    except (dns.exception.DNSException, ValueError):
        return None
    identity = process.rng.randrange(65536).to_bytes(2, "big")
    socket = process.sandbox.udp_socket()
    try:
        for _ in range(ATTEMPTS):
            for server in servers:
                socket.send(identity + wire[2:], (server, DNS_PORT))
            try:
                async with asyncio.timeout(TIMEOUT_S / ATTEMPTS):
                    return await _answer(socket, identity)
            except TimeoutError:
                continue
    except OSError:
        return None
    finally:
        socket.close()
    return None


@lru_cache(QUESTIONS_REMEMBERED_MAX)
def _question(name: str, kind: str) -> bytes:
    """Serialize a query, cached. The caller replaces the ID in the first two bytes."""
    message = dns.message.make_query(name, kind)
    message.flags |= dns.flags.RD
    return message.to_wire()


async def _answer(socket: UdpSocket, identity: bytes) -> dns.message.Message:
    while True:
        data, _ = await socket.receive()
        if data[:2] == identity:
            try:
                return _parsed(data[2:])
            except dns.exception.DNSException:
                continue


@lru_cache(QUESTIONS_REMEMBERED_MAX)
def _parsed(body: bytes) -> dns.message.Message:
    """Parse a response whose ID was cut off. The result is cached, so do not mutate it."""
    return dns.message.from_wire(b"\0\0" + body)


def reverse_name(address: str) -> str:
    """Return the reverse lookup name of an address: "3.1.0.10.in-addr.arpa" for "10.0.1.3"."""
    return dns.reversename.from_address(address).to_text(omit_final_dot=True)


def is_address(text: str) -> bool:
    """Whether a text is an IPv4 address."""
    try:
        parse_ipv4(text)
    except ValueError:
        return False
    return True


def _in_hosts_file(process: Process, name: str) -> str | None:
    for line in process.userland.files.text("/etc/hosts").splitlines():
        words = line.partition("#")[0].split()
        if len(words) > 1 and name.lower() in (word.lower() for word in words[1:]) and is_address(words[0]):
            return words[0]
    return None


def _candidates(name: str, asked: Settings) -> list[str]:
    """Return the names to query, in order; with fewer than ndots dots, the search domains come first."""
    if name.endswith("."):
        return [name]
    searched = [f"{name}.{domain}" for domain in asked.search]
    return [name, *searched] if name.count(".") >= asked.ndots else [*searched, name]


async def nslookup(process: Process) -> int:
    """nslookup NAME [SERVER]"""
    words = read(process, least=1, most=2).words
    server = await address_of(process, words[1]) if len(words) > 1 else settings(process).servers[0]
    name, kinds = (reverse_name(words[0]), ("PTR",)) if is_address(words[0]) else (words[0], ("A", "AAAA"))
    answers = [await query(process, name, kind, (server,)) for kind in kinds]
    out = process.stdout.write
    if answers == [None] * len(kinds):
        out(";; connection timed out; no servers could be reached\n\n")
        return 1
    out(f"Server:\t\t{server}\nAddress:\t{server}:{DNS_PORT}\n\n")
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
                elif record.rdtype == dns.rdatatype.A:
                    out(f"Name:\t{rrset.name.to_text(omit_final_dot=True)}\nAddress: {record.address}\n")
        out("\n")
    return code


async def getent(process: Process) -> int:
    """getent hosts NAME"""
    database, name = read(process, least=2, most=2).words
    if database != "hosts":
        raise Refusal(f"the database {database}")
    process.stdout.write(f"{await address_of(process, name):<15} {name}\n")
    return 0
