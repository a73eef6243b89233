"""Resolves names as libc does: /etc/hosts first, then the container's DNS server."""

from __future__ import annotations

import _socket as real
import json
from typing import Any

from ..link import simulation
from ..link.simulation import READABLE, CachedIoChannelState
from ..threads.scheduler import wait_for

INET = int(real.AF_INET)
NAME_MAX = 255
_KINDS = ((int(real.SOCK_STREAM), 6), (int(real.SOCK_DGRAM), 17))
_GAI_MESSAGES = {
    int(real.EAI_NONAME): "Name or service not known",
    int(real.EAI_AGAIN): "Temporary failure in name resolution",
}
_queries = 0


def is_ipv4_address(host: str) -> bool:
    """Return whether a string is an IPv4 address."""
    try:
        real.inet_pton(real.AF_INET, host)
    except OSError:
        return False
    return True


def _run_lookup(what: str, about: str) -> Any:
    """Have the simulator do a DNS lookup, and return its result, or an EAI_* code on failure.

    ``what`` is "resolve" if ``about`` is a host name, or "name_of" if it is an address.
    """
    global _queries
    _queries += 1
    query = CachedIoChannelState(-_queries)
    simulation.queue_syscall(json.dumps([what, query.number, about]))
    wait_for(None, lambda: query.ready & READABLE)
    del simulation.channels[query.number]
    simulation.queue_syscall(f'["close",{query.number},false]')
    return query.data


def resolve(host: str) -> list[str]:
    """Return the addresses of a name. Raises gaierror."""
    is_name = len(host) <= NAME_MAX and host.isprintable()
    found: list[str] | int = _run_lookup("resolve", host) if is_name else int(real.EAI_NONAME)
    if isinstance(found, int):
        raise real.gaierror(found, _GAI_MESSAGES.get(found, "Non-recoverable failure in name resolution"))
    return found


def resolve_host(host: Any) -> str:
    """Return the IPv4 address for a host argument: an address, a name, "" (any) or "<broadcast>"."""
    if isinstance(host, (bytes, bytearray)):
        host = bytes(host).decode("idna")
    if host == "":
        return "0.0.0.0"
    if host == "<broadcast>":
        return "255.255.255.255"
    return host if is_ipv4_address(host) else resolve(host)[0]


def resolve_socket_address(address: Any, call: str) -> tuple[str, int]:
    """Validate and resolve the (host, port) argument of a socket call. Raises TypeError, OverflowError."""
    if not isinstance(address, tuple):
        raise TypeError(f"{call}(): AF_INET address must be tuple, not {type(address).__name__}")
    if len(address) != 2:
        raise TypeError(f"{call}(): AF_INET address must be a pair (host, port)")
    host, port = address
    if not isinstance(host, (str, bytes, bytearray)):
        raise TypeError("str, bytes or bytearray expected, not " + type(host).__name__)
    port = port.__index__()
    if not 0 <= port <= 65535:
        raise OverflowError(f"{call}(): port must be 0-65535.")
    return resolve_host(host), port


def _resolve_port(port: Any) -> int:
    if port is None:
        return 0
    if isinstance(port, (str, bytes)):
        text = port if isinstance(port, str) else port.decode()
        try:
            return int(text or "0") if not text or text.isdecimal() else real.getservbyname(text)
        except OSError:
            raise real.gaierror(real.EAI_SERVICE, "Servname not supported for ai_socktype") from None
    return int(port)


def getaddrinfo(
    host: Any,
    port: Any,
    family: int = 0,
    type: int = 0,
    proto: int = 0,
    flags: int = 0,
) -> list[tuple[int, int, int, str, tuple[str, int]]]:
    """Replace socket.getaddrinfo. Only IPv4 is supported."""
    if isinstance(host, bytes):
        host = host.decode("idna")
    number = _resolve_port(port)
    if family not in (0, INET) or (host and ":" in host):
        raise real.gaierror(real.EAI_ADDRFAMILY, "Address family for hostname not supported")
    if not host:
        if port is None:
            raise real.gaierror(real.EAI_NONAME, _GAI_MESSAGES[int(real.EAI_NONAME)])
        found = ["0.0.0.0" if flags & real.AI_PASSIVE else "127.0.0.1"]
    elif is_ipv4_address(host):
        found = [host]
    elif flags & real.AI_NUMERICHOST:
        raise real.gaierror(real.EAI_NONAME, _GAI_MESSAGES[int(real.EAI_NONAME)])
    else:
        found = resolve(host)
    kinds = [(kind, protocol) for kind, protocol in _KINDS if type in (0, kind) and proto in (0, protocol)]
    name = host if flags & real.AI_CANONNAME and host else ""
    return [(INET, kind, protocol, name, (address, number)) for address in found for kind, protocol in kinds]


class ContainerHostname:
    """Holds the container's host name."""

    name = "localhost"


def gethostname() -> str:
    """Replace socket.gethostname: return the container's host name."""
    return ContainerHostname.name


def gethostbyname_ex(host: str) -> tuple[str, list[str], list[str]]:
    """Replace socket.gethostbyname_ex. The list of aliases is always empty."""
    return host, [], [host] if is_ipv4_address(host) else resolve(host)


def gethostbyaddr(host: str) -> tuple[str, list[str], list[str]]:
    """Replace socket.gethostbyaddr with a reverse lookup in the simulation. Raises herror."""
    address = resolve_host(host)
    name: str | int = _run_lookup("name_of", address)
    if isinstance(name, int):
        raise real.herror(1, "Unknown host")
    return name, [], [address]


def getnameinfo(address: Any, flags: int) -> tuple[str, str]:
    """Replace socket.getnameinfo with a reverse lookup in the simulation. Raises gaierror."""
    host, port = address[:2]
    if not is_ipv4_address(host):
        raise real.gaierror(real.EAI_NONAME, _GAI_MESSAGES[int(real.EAI_NONAME)])
    service = str(port)
    if not flags & real.NI_NUMERICSERV:
        try:
            service = real.getservbyport(port, "udp" if flags & real.NI_DGRAM else "tcp")
        except OSError:
            service = str(port)
    if flags & real.NI_NUMERICHOST:
        return host, service
    try:
        return gethostbyaddr(host)[0], service
    except real.herror:
        if flags & real.NI_NAMEREQD:
            raise real.gaierror(real.EAI_NONAME, _GAI_MESSAGES[int(real.EAI_NONAME)]) from None
        return host, service
