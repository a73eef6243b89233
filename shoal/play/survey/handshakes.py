"""Recognizes the system at a port by how it answers. No request needs a login, or changes anything.

Neither an image's name nor a port's number is proof: projects build their own images, move ports, and put
proxies in front of their servers.
"""

import json
import re
import struct
from collections.abc import Awaitable, Callable, Sequence
from typing import Literal, NamedTuple

import bson

from shoal.play.ready_clients.probing import PortProbe

type Part = Literal["member", "coordinator", "router", "proxy", "no store"]
"""What a server does for its store. A "proxy" answers like a server, but runs another program."""
_SSL_REQUEST = struct.pack("!ii", 8, 80877103)
"""PostgreSQL answers this with one letter."""
_OP_QUERY, _OP_REPLY, _REQUEST_ID = 2004, 1, 0x5A0A1
"""MongoDB has dropped OP_QUERY for all but this first question, which every version therefore answers."""
_MYSQL_PROTOCOL, _MYSQL_ERROR = 10, 0xFF
"""The first byte of a greeting: the version of the protocol, or a refusal such as that of a full server."""


class Answer(NamedTuple):
    """What a server has said about itself."""

    system: str
    part: Part = "member"
    failover_s: float = 0.0


type Handshake = Callable[[PortProbe], Awaitable[Answer | None]]


async def recognize(probe: PortProbe, systems: Sequence[str]) -> Answer | None:
    """Return what answers at a port, if it is one of these systems. Raises Unsupported."""
    for handshake in dict.fromkeys(HANDSHAKES[system] for system in systems):
        if answer := await handshake(probe):
            return answer
    return None


async def _greeting(probe: PortProbe) -> Answer | None:
    """Recognize the servers that speak first."""
    greeting = await probe.exchange(b"", lambda data: data.endswith((b"\r\n", b"\0")))
    if greeting.startswith(b"INFO {"):
        try:
            has_store = json.loads(greeting.partition(b"\r\n")[0].removeprefix(b"INFO ")).get("jetstream")
        except ValueError:
            return None
        return Answer("nats", "member" if has_store else "no store")
    is_one_packet = int.from_bytes(greeting[:3], "little") == len(greeting) - 4 > 0
    if is_one_packet and greeting[3] == 0 and greeting[4] in (_MYSQL_PROTOCOL, _MYSQL_ERROR):
        return Answer("mariadb" if b"MariaDB" in greeting else "mysql")
    return None


async def _redis(probe: PortProbe) -> Answer | None:
    role = await probe.exchange(b"*1\r\n$4\r\nROLE\r\n")
    if re.match(rb"\*\d+\r\n\$8\r\nsentinel\r\n", role):
        masters = await probe.exchange(b"*2\r\n$8\r\nSENTINEL\r\n$7\r\nMASTERS\r\n")
        waits_ms = re.findall(rb"down-after-milliseconds\r\n\$\d+\r\n(\d+)", masters)
        return Answer("redis", "coordinator", max(map(int, waits_ms), default=0) / 1000)
    if re.match(rb"\*\d+\r\n\$\d\r\n(master|slave)\r\n|-(NOAUTH|NOPERM|DENIED|LOADING|ERR) ", role):
        return Answer("redis")
    return None


async def _postgres(probe: PortProbe) -> Answer | None:
    return Answer("postgres") if await probe.exchange(_SSL_REQUEST) in (b"S", b"N") else None


async def _mongodb(probe: PortProbe) -> Answer | None:
    query = struct.pack("<i", 0) + b"admin.$cmd\0" + struct.pack("<ii", 0, -1) + bson.encode({"isMaster": 1})
    request = struct.pack("<iiii", 16 + len(query), _REQUEST_ID, 0, _OP_QUERY) + query
    reply = await probe.exchange(
        request, lambda data: len(data) >= max(4, int.from_bytes(data[:4], "little"))
    )
    if reply[8:16] != struct.pack("<ii", _REQUEST_ID, _OP_REPLY):
        return None
    try:
        hello = bson.decode(reply[36:])  # after the header and the fixed fields of OP_REPLY
    except bson.InvalidBSON:
        return None
    if hello.get("msg") == "isdbgrid":
        return Answer("mongodb", "router")
    return Answer("mongodb", "coordinator" if hello.get("arbiterOnly") or "configsvr" in hello else "member")


async def _etcd(probe: PortProbe) -> Answer | None:
    versions = await probe.get_json("/version")
    return Answer("etcd") if isinstance(versions, dict) and "etcdserver" in versions else None


async def _consul(probe: PortProbe) -> Answer | None:
    leader = await probe.get_json("/v1/status/leader")
    return Answer("consul") if isinstance(leader, str) and re.fullmatch(r"(.+:\d+)?", leader) else None


async def _zookeeper(probe: PortProbe) -> Answer | None:
    reply = await probe.exchange(b"srvr")
    is_server = reply.startswith((b"Zookeeper version:", b"This ZooKeeper instance", b"srvr is not executed"))
    return Answer("zookeeper") if is_server else None


HANDSHAKES: dict[str, Handshake] = {
    "redis": _redis,
    "postgres": _postgres,
    "mysql": _greeting,
    "mariadb": _greeting,
    "nats": _greeting,
    "etcd": _etcd,
    "consul": _consul,
    "mongodb": _mongodb,
    "zookeeper": _zookeeper,
}
