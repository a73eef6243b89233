"""`ip route add`, `change`, `replace`, `del` and `get`, with the errors of BusyBox and Linux."""

from __future__ import annotations

import errno
import os
from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import ip_interface

from ..model.address import format_ip, is_link_local, parse_ip
from ..stack.errors import os_error
from ..stack.interface import LOOPBACK, is_loopback
from ..stack.routes import Route
from ..stack.stack import Stack
from .options import Refusal
from .process import Process

ACTIONS = ("add", "change", "replace", "delete", "get")
NETLINK_CODE = 2
"""The exit code after an error of the kernel. After a wrong command line, it is 1."""


class WrongWord(Exception):
    """The command line is wrong; the text is the message of BusyBox."""


@dataclass(frozen=True, slots=True)
class _Request:
    """A route as the command line gives it."""

    network: bytes
    prefix: int
    has_host_bits: bool
    gateway: bytes | None
    interface: str


def act(process: Process, action: str, words: Sequence[str], version: int) -> int:
    """Perform one of ACTIONS; ``version`` is 4 or 6 if an option names it, else 0. Raises Refusal."""
    stack = process.sandbox.stack
    if not words:
        return process.fail('ip: command line is not complete, try "help"')
    try:
        if action == "get":
            if len(words) > 1:
                raise Refusal(f"route get {' '.join(words)}")
            process.stdout.write(_route_to(stack, _address(words[0], version)))
            return 0
        request = _parse(stack, words, version)
        if not process.is_network_admin:
            raise os_error(errno.EPERM)
        if stack.forwarding:
            raise Refusal(f"route {action} in the network of a host")
        if request.has_host_bits and len(request.network) == 4:
            raise os_error(errno.EINVAL)
        if action == "delete":
            _delete(stack, request)
        else:
            _add(stack, request, action)
    except WrongWord as error:
        return process.fail(f"ip: {error}")
    except OSError as error:
        return process.fail(f"ip: RTNETLINK answers: {os.strerror(error.errno or 0)}", NETLINK_CODE)
    return 0


def _parse(stack: Stack, words: Sequence[str], version: int) -> _Request:
    """Parse "PREFIX [via ADDRESS] [dev INTERFACE]". Raises Refusal, WrongWord."""
    target, *rest = words[1:] if words[0] == "to" and len(words) > 1 else words
    if not set(rest[::2]) <= {"via", "dev"} or target in ("via", "dev"):
        raise Refusal(f"the route {' '.join(words)}")
    if len(rest) % 2:
        raise WrongWord('command line is not complete, try "help"')
    given = dict(zip(rest[::2], rest[1::2], strict=True))
    if target == "default":
        target = "::/0" if version == 6 or (not version and ":" in given.get("via", "")) else "0.0.0.0/0"
    try:
        parsed = ip_interface(target)
    except ValueError:
        parsed = None
    if parsed is None or version not in (0, parsed.version):
        raise WrongWord(f'an inet prefix is expected rather than "{target.partition("/")[0]}"')
    gateway = _address(given["via"], parsed.version) if "via" in given else None
    interface = given.get("dev", "")
    if "dev" in given and interface not in stack.interfaces:
        raise WrongWord(f"can't find device '{interface}'")
    if interface == LOOPBACK or (gateway is not None and is_loopback(gateway)):
        raise Refusal("a route through lo")
    network = parsed.network.network_address.packed
    gateway = gateway if gateway and any(gateway) else None
    return _Request(network, parsed.network.prefixlen, network != parsed.packed, gateway, interface)


def _address(text: str, version: int) -> bytes:
    """Parse an address of an IP version, or with 0 of either. Raises WrongWord."""
    try:
        address = parse_ip(text)
    except ValueError:
        address = b""
    if not address or version not in (0, 4 if len(address) == 4 else 6):
        raise WrongWord(f'an inet address is expected rather than "{text}"')
    return address


def _add(stack: Stack, request: _Request, action: str) -> None:
    """Add a route, or put it in the place of the one to the same network. Raises OSError."""
    route = Route(request.network, request.prefix, request.gateway, _interface_of(stack, request))
    present = stack.routes.to_network(request.network, request.prefix)
    if present and action == "add":
        raise os_error(errno.EEXIST)
    if not present and action == "change":
        raise os_error(errno.ENOENT)
    for old in tuple(present):
        stack.routes.delete(old)
    stack.routes.insert(route)


def _interface_of(stack: Stack, request: _Request) -> str:
    """Return the interface of a new route. Its gateway must be a neighbour there. Raises OSError."""
    gateway = request.gateway
    if gateway is None:
        if not request.interface:
            raise os_error(errno.ENODEV)
        return request.interface
    is_ipv6 = len(gateway) != 4
    if stack.own.is_group(gateway) or (
        is_ipv6 and (stack.own.hold(gateway) or (is_link_local(gateway) and not request.interface))
    ):
        raise os_error(errno.EINVAL)
    if not (interface := stack.routes.link_of(gateway, request.interface)):
        raise os_error(errno.EHOSTUNREACH if is_ipv6 else errno.ENETUNREACH)
    return interface


def _delete(stack: Stack, request: _Request) -> None:
    """Delete the first route that has all that the request names. Raises OSError ESRCH."""
    for route in stack.routes.to_network(request.network, request.prefix):
        if request.gateway in (None, route.gateway) and request.interface in ("", route.interface):
            stack.routes.delete(route)
            return
    raise os_error(errno.ESRCH)


def _route_to(stack: Stack, address: bytes) -> str:
    """Return the output of `ip route get`. Raises OSError ENETUNREACH."""
    path, shown = stack.output.path_to(address), format_ip(address)
    local = "local " if path.interface.name == LOOPBACK else ""
    via = f" via {format_ip(path.next_hop)}" if path.next_hop != address else ""
    return f"{local}{shown}{via} dev {path.interface.name} src {format_ip(path.source)} \n"
