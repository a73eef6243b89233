"""Parses placement constraints, and evaluates them against nodes.

    node.role==worker    node.labels.zone != b    node.ip==192.168.65.0/24

Comparison is case-insensitive, except for label names. Source: swarmkit, manager/constraint.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network

from ..model.facts import SYSTEM
from ..model.member import NodeRecord

OPERATORS = ("==", "!=")
NODE_LABEL, ENGINE_LABEL = "node.labels.", "engine.labels."
REMEMBERED_MAX = 4096

_KEY = re.compile(r"[a-z_][a-z0-9\-_.]+", re.IGNORECASE | re.ASCII)
_VALUE = re.compile(r"[a-z0-9:\-_\s.*()?+\[\]\\^$|/]+", re.IGNORECASE | re.ASCII)


@dataclass(frozen=True, slots=True)
class Constraint:
    """A placement constraint: a node property must equal a value (==) or differ from it (!=)."""

    key: str
    is_equal: bool
    value: str

    def is_met(self, node: NodeRecord) -> bool:
        """Return whether a node satisfies this constraint."""
        if self.key.lower() == "node.ip":
            return self._matches_ip_address(node.lan_address)
        actual = _node_property(node, self.key)
        return actual is not None and (actual.lower() == self.value.lower()) == self.is_equal

    def _matches_ip_address(self, address: str) -> bool:
        try:
            network = IPv4Network(self.value, strict=False)
        except ValueError:
            return False
        return (IPv4Address(address) in network) == self.is_equal


def parse(text: str) -> Constraint:
    """Parse a constraint. Raises ValueError with the engine's message."""
    operator = next((operator for operator in OPERATORS if operator in text), None)
    if operator is None:
        raise ValueError(f"constraint expected one operator from {', '.join(OPERATORS)}")
    key, _, value = (part.strip() for part in text.partition(operator))
    if not _KEY.fullmatch(key):
        raise ValueError(f"key '{key}' is invalid")
    if not _VALUE.fullmatch(value):
        raise ValueError(f"value '{value}' is invalid")
    return Constraint(key, operator == "==", value)


def meets_constraints(node: NodeRecord, constraints: Iterable[str]) -> bool:
    """Return whether a node meets all placement constraints. A malformed constraint counts as not met."""
    return all(
        constraint is not None and constraint.is_met(node) for constraint in map(_parse_or_none, constraints)
    )


@lru_cache(REMEMBERED_MAX)
def _parse_or_none(text: str) -> Constraint | None:
    try:
        return parse(text)
    except ValueError:
        return None


def node_label_value(node: NodeRecord, key: str) -> str | None:
    """Return the value of the node label that a constraint key such as "node.labels.zone" refers to.

    Return "" if the node lacks that label, and None if the key does not refer to a label.
    """
    if len(key) > len(NODE_LABEL) and key[: len(NODE_LABEL)].lower() == NODE_LABEL:
        return node.labels.get(key[len(NODE_LABEL) :], "")
    if len(key) > len(ENGINE_LABEL) and key[: len(ENGINE_LABEL)].lower() == ENGINE_LABEL:
        return ""  # engines have no labels here
    return None


def _node_property(node: NodeRecord, key: str) -> str | None:
    known = {
        "node.id": node.id,
        "node.hostname": node.name,
        "node.role": node.role,
        "node.platform.os": SYSTEM,
        "node.platform.arch": node.resources.architecture,
    }
    return known.get(key.lower(), node_label_value(node, key))
