"""Tells which nodes can run tasks."""

from __future__ import annotations

from collections.abc import Set

from ...model.member import NodeRecord
from ...state.view import View


class Nodes:
    """The nodes of the swarm by id. ``down`` and ``given_up``: see Moment."""

    def __init__(self, view: View, down: Set[str], given_up: Set[str]) -> None:
        self.by_id = {record.id: record for record in view.nodes.values()}
        self._members = view.members
        self._down = down
        self._given_up = given_up

    def in_order(self) -> list[NodeRecord]:
        """Return all nodes: node-2 comes before node-10."""
        return sorted(self.by_id.values(), key=lambda node: (len(node.name), node.name))

    def is_lost(self, identity: str) -> bool:
        """Return whether a node is down, or does not belong to the swarm any more."""
        record = self.by_id.get(identity)
        return record is None or record.name in self._down

    def is_given_up(self, identity: str) -> bool:
        """Return whether nobody will hear of a node's tasks: it is removed, or has been down for a day."""
        record = self.by_id.get(identity)
        return record is None or record.name in self._given_up

    def can_keep(self, identity: str) -> bool:
        """Return whether the tasks of a node can go on: it is not lost, and the user has not drained it."""
        record = self.by_id.get(identity)
        return record is not None and record.availability != "drain" and record.name not in self._down

    def accepts(self, record: NodeRecord) -> bool:
        """Return whether a node can get new tasks."""
        return record.availability == "active" and record.name in self._members
