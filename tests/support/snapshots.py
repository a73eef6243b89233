"""A snapshot of a node that has sent one ping, with whatever a test changes in it."""

from typing import Any

import msgspec

from shoal.node.model.metrics import Frames, NodeMetrics

AT = "2026-01-01T00:00:00.000Z"
FRAMES = Frames(
    transmitted=1,
    transmitted_bytes=98,
    received=0,
    received_bytes=0,
    copies=0,
    delivered=1,
    encapsulated=0,
    answered=0,
)


def snapshot(**changes: Any) -> NodeMetrics:
    """See the module."""
    return msgspec.structs.replace(NodeMetrics(node="node-1", at=AT, frames=FRAMES), **changes)
