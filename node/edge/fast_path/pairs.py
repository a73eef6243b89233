"""Decides which ports exchange frames directly: only where both nodes permit it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, TypeAlias

import msgspec

PAIRS_MAX = 65_536
"""Of the whole cluster. Further ones take the way through the switchboards."""

Mac: TypeAlias = Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{2}(:[0-9a-f]{2}){5}$")]
Interface: TypeAlias = Annotated[int, msgspec.Meta(gt=0, lt=1 << 31)]
"""The number of an interface in the fast path's network."""
Pairs: TypeAlias = Mapping[tuple[int, str], int]
"""From an interface and the destination of its frames to the interface that gets them."""


class Port(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A port of a node. ``segment`` is the same text on all nodes that share the segment."""

    segment: str
    mac: Mac


class Wanted(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A port sends frames to a hardware address, which its node knows at another node (or at its own)."""

    interface: Interface
    mac: Mac
    node: str


class Statement(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """All that one node permits and wants now. Nodes are named by their underlay addresses."""

    number: int
    """Its answer has the same number."""
    ports: dict[Interface, Port] = {}
    nodes: dict[str, tuple[str, ...]] = {}
    """By segment: with which nodes its ports may exchange frames directly."""
    wanted: tuple[Wanted, ...] = ()


def agreed(statements: Mapping[str, Statement]) -> Pairs:
    """Find the pairs that both nodes permit. ``statements`` are by node."""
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
    """The interfaces that send at least some of their frames directly."""
    return {interface for interface, _ in pairs}
