"""Decides which ports exchange frames directly: only where both nodes permit it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, TypeAlias

import msgspec

PAIRS_MAX = 65_536
"""Limit for the whole cluster. The frames of further pairs pass the switchboards."""

Mac: TypeAlias = Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{2}(:[0-9a-f]{2}){5}$")]
Interface: TypeAlias = Annotated[int, msgspec.Meta(gt=0, lt=1 << 31)]
"""An interface index in the fast path's network namespace."""
Pairs: TypeAlias = Mapping[tuple[int, str], int]
"""Maps (source interface, destination MAC address) to the interface that receives the frames."""


class Port(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A port of a node. ``segment`` is the same string on all nodes that share the segment."""

    segment: str
    mac: Mac


class Wanted(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A request for a direct pair: ``interface`` sends to ``mac``, which is on ``node`` (maybe the same)."""

    interface: Interface
    mac: Mac
    node: str


class Statement(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A node's complete set of permissions and wanted pairs. Nodes are named by their underlay addresses."""

    number: int
    """A sequence number, echoed in the response."""
    ports: dict[Interface, Port] = {}
    nodes: dict[str, tuple[str, ...]] = {}
    """By segment: with which nodes its ports may exchange frames directly."""
    wanted: tuple[Wanted, ...] = ()


def agreed(statements: Mapping[str, Statement]) -> Pairs:
    """Return the wanted pairs that both nodes permit. ``statements`` is keyed by node."""
    places = {
        (port.segment, port.mac): (node, interface)
        for node, statement in statements.items()
        for interface, port in statement.ports.items()
    }
    pairs: dict[tuple[int, str], int] = {}
    for node, statement in statements.items():
        for one in statement.wanted:
            port = statement.ports.get(one.interface)
            if port is None or len(pairs) >= PAIRS_MAX:
                continue
            other, interface = places.get((port.segment, one.mac), ("", 0))
            if (
                other == one.node
                and interface != one.interface
                and _permits(statement, port.segment, other)
                and _permits(statements[other], port.segment, node)
            ):
                pairs[one.interface, one.mac] = interface
    return pairs


def _permits(statement: Statement, segment: str, node: str) -> bool:
    return node in statement.nodes.get(segment, ())


def ends(pairs: Iterable[tuple[int, str]]) -> set[int]:
    """Return the interfaces that send at least some of their frames directly."""
    return {interface for interface, _ in pairs}
