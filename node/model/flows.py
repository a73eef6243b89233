"""Counts the bytes and the drops of links, published ports and pairs of services, for the plots."""

from typing import Literal, NamedTuple

import msgspec

type FlowKind = Literal["link", "port", "pair", "way"]
type Sighting = Literal["sent", "arrived", "delivered", "balanced", "lost"]
"""Where packets were seen.

* "sent" and "arrived": on the fast path, before and after its NAT. Both come after its losses.
* "delivered": the switchboard has handed them to their receiver.
* "balanced": a balancer has sent them on to a task, by the switchboard.
"""


class CountingRequest(NamedTuple):
    """Asks a node to count flows for the next ``duration_s`` seconds."""

    duration_s: float
    ports: frozenset[int]
    """The ports that any host of the cluster publishes."""


class FlowTotal(msgspec.Struct, frozen=True, array_like=True):
    """What one node has counted in one direction. The flow's total is the sum over all nodes.

    The ends of a link are sites. Those of a port are its number, and "" for its clients. Those of a pair are
    services or containers, and "" for a balancer, which hides the other end of a dropped packet.

    A balancer also hides the sender of what arrives at a task. Those bytes have the kind "way" and no ends.
    The balancer's node tells whose they are: a port or pair with the same ``way`` has what was sent on it.
    """

    kind: FlowKind
    source: str
    destination: str
    bytes: int
    drops: int
    way: str = ""
    """The addresses of a balancer and a task."""


class FlowTotals(msgspec.Struct, frozen=True, kw_only=True):
    """The totals of the switchboard, or those of the fast path."""

    since: float
    """When the counting began, on the node's clock. Totals of different beginnings cannot be compared."""
    age_s: float = 0.0
    totals: tuple[FlowTotal, ...] = ()


class FlowCounts(msgspec.Struct, frozen=True, kw_only=True):
    """All that a node has counted."""

    switchboard: FlowTotals
    fast_path: FlowTotals | None = None
    is_partial: bool = False
    """Whether the fast path may carry frames that nobody counts. Those never cross a link."""


class AddressedFlow(NamedTuple):
    """The packets between two addresses, before the addresses are turned into names."""

    sighting: Sighting
    port: str
    """The switchboard port at which they were seen; "" if there is none."""
    source: bytes
    destination: bytes
    source_port: int
    """0 unless it is a published port, like ``destination_port``."""
    destination_port: int
    task: bytes = b""
    """The task that a balancer has chosen. The other addresses are those from before its NAT."""
    balancer: bytes = b""
    senders: tuple[str, ...] = ()
    """The names of the sending container, if a fault between containers has the nodes pass them on."""
