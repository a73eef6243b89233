"""The orchestrator's view of which nodes can run tasks."""

from collections.abc import Set

from ...model.member import NodeRecord
from ...state.view import View


class Nodes:
    """Tells the orchestrator which of the swarm's nodes can keep their tasks or accept new tasks.

    ``down`` names the nodes that are down. ``given_up`` names the nodes that have been down for so long that
    their tasks count as orphaned.
    """

    def __init__(self, view: View, down: Set[str], given_up: Set[str]) -> None:
        self.by_id = {record.id: record for record in view.nodes.values()}
        self._members = view.members
        self._down = down
        self._given_up = given_up

    def sorted_by_name(self) -> list[NodeRecord]:
        """Return all nodes in natural order of name: node-2 before node-10."""
        return sorted(self.by_id.values(), key=lambda node: (len(node.name), node.name))

    def is_lost(self, identity: str) -> bool:
        """Return whether a node is down, or does not belong to the swarm any more."""
        record = self.by_id.get(identity)
        return record is None or record.name in self._down

    def are_tasks_orphaned(self, identity: str) -> bool:
        """Return whether a node's tasks count as orphaned: it was removed, or has been down for a day."""
        record = self.by_id.get(identity)
        return record is None or record.name in self._given_up

    def can_keep_tasks(self, identity: str) -> bool:
        """Return whether a node may keep its tasks: it is not removed, down or drained."""
        record = self.by_id.get(identity)
        return record is not None and record.availability != "drain" and record.name not in self._down

    def accepts_new_tasks(self, record: NodeRecord) -> bool:
        """Return whether a node can get new tasks."""
        return record.availability == "active" and self.is_alive(record)

    def is_alive(self, record: NodeRecord) -> bool:
        """Return whether a node holds its lease."""
        return record.name in self._members
