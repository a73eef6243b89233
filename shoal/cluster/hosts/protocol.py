"""Defines what a command and a host's operator port say to each other, inside mutual TLS.

A client that offers the ALPN name CALLS (RFC 7301) calls the methods of the classes in PARTS. Each message
is MessagePack after its length, and the annotations of a method are its schema. Any other client speaks the
Engine API. gRPC would need a second port for that, and does not tell when a caller's connection ends, which
is when its journal and its crash points must go.
"""

import asyncio
import functools
import inspect
import ssl
import struct
from pathlib import Path
from typing import Any, NamedTuple, get_type_hints

import msgspec

from shoal.cluster.hosts.disks import HostDisks
from shoal.cluster.hosts.logs import HostLogs
from shoal.cluster.hosts.machine import HostMachine
from shoal.cluster.hosts.output import HostOutput
from shoal.cluster.hosts.power import HostPower
from shoal.cluster.record import ClusterError, ClusterTimedOut
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY
from shoal.system.decoding import prepared

CALLS = "shoal-host/1"
PARTS: dict[str, type] = {
    "power": HostPower,
    "logs": HostLogs,
    "output": HostOutput,
    "disks": HostDisks,
    "machine": HostMachine,
}
ERRORS: dict[str, type[Exception]] = {"timeout": ClusterTimedOut, "cluster": ClusterError, "os": OSError}
"""The errors that a call can raise, by their names in a response. The first that fits is taken."""
LENGTH = struct.Struct("!I")
REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX = 1 << 16, 1 << 26


class Request(msgspec.Struct, frozen=True):
    """A call of a method of one of the PARTS."""

    part: str
    method: str
    arguments: tuple[Any, ...] = ()


class Response(msgspec.Struct, frozen=True):
    """The result of a call, with the host's monotonic time and Unix time at its end, in seconds."""

    monotonic_time: float
    wall_time: float
    result: Any
    """The method's return value, or the message of the error."""
    error: str = ""


class Signature(NamedTuple):
    """The types of a method's parameters, and of its result."""

    parameters: tuple[Any, ...]
    result: Any


@functools.cache
def signature_of(part: str, method: str) -> Signature:
    """Return the types of a public method of one of the PARTS. Raises ClusterError for any other name."""
    function = vars(PARTS[part]).get(method) if part in PARTS else None
    if method.startswith("_") or not inspect.isfunction(function):
        raise ClusterError(f"the host has no call {part}.{method}: use the same Shoal on all machines")
    types = get_type_hints(function)
    result = types.pop("return")
    return Signature(tuple(types.values()), result)


def result_of(request: Request, response: Response) -> Any:
    """Return the result of a call, or raise its error."""
    if response.error:
        raise ERRORS.get(response.error, ClusterError)(str(response.result))
    try:
        return msgspec.convert(response.result, prepared(signature_of(request.part, request.method).result))
    except msgspec.ValidationError as error:
        raise ClusterError(
            f"a host's answer is unreadable ({error}): use the same Shoal on all machines"
        ) from None


def encode(message: Request | Response) -> bytes:
    """Encode a message, with its length."""
    body = msgspec.msgpack.encode(message)
    return LENGTH.pack(len(body)) + body


def body_length(head: bytes, most: int) -> int:
    """Return the length that a message announces. Raises OSError if it is missing or too large."""
    if len(head) < LENGTH.size:
        raise ConnectionResetError("it has closed the connection")
    (length,) = LENGTH.unpack(head)
    if length > most:
        raise OSError(f"a message has more than {most} bytes")
    return int(length)


async def read_body(reader: asyncio.StreamReader, most: int) -> bytes:
    """Read the next message. Raises OSError."""
    try:
        return await reader.readexactly(body_length(await reader.readexactly(LENGTH.size), most))
    except asyncio.IncompleteReadError:
        raise ConnectionResetError("it has closed the connection") from None


def client_context(certificates: Path, *, for_calls: bool) -> ssl.SSLContext:
    """Return the TLS context of an operator. Call ``check_node_name`` on each connection. Raises OSError."""
    context = ssl.create_default_context(cafile=certificates / AUTHORITIES)
    context.check_hostname = False
    context.load_cert_chain(certificates / CERTIFICATE, certificates / KEY)
    if for_calls:
        context.set_alpn_protocols([CALLS])
    return context


def check_node_name(connection: ssl.SSLObject | ssl.SSLSocket, node: str) -> None:
    """Raise OSError unless the server's certificate is that of ``node``.

    The address would prove too little: hosts in containers can return with each other's addresses.
    """
    certificate: Any = connection.getpeercert()
    subject = dict(attribute for name in certificate["subject"] for attribute in name)
    is_node = subject.get("organizationalUnitName") in ("swarm-manager", "swarm-worker")
    if not is_node or subject.get("commonName") != node:
        raise OSError(f"the address now belongs to {subject.get('commonName')}")


def split_address(address: str) -> tuple[str, int]:
    """Split host:port. Raises OSError."""
    host, _, port = address.rpartition(":")
    if not port.isdecimal() or int(port) > 0xFFFF:
        raise OSError(f'"{address}" is not host:port')
    return host, int(port)
