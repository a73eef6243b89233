"""Recognizes the system at a port by how it answers. No request needs a login, or changes anything.

Neither an image's name nor a port's number is proof: projects build their own images, move ports, and put
proxies in front of their servers.
"""

from collections.abc import Iterable
from typing import NamedTuple

from shoal.databases.record import Database, Part, Probe


class Answer(NamedTuple):
    """What a server has said about itself."""

    system: str
    part: Part = "member"
    failover_s: float = 0.0


async def recognize(probe: Probe, records: Iterable[Database]) -> Answer | None:
    """Return the first of these databases as which a port answers. Raises Unsupported."""
    for record in records:
        if role := await record.handshake(probe):
            return Answer(record.name, role.part, role.failover_s)
    return None
