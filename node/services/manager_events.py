"""Emits swarm-scoped events for `docker events` on managers (moby: daemon/events.go, daemon/cluster).

The events come from changes to services, nodes, networks, secrets and configs in the swarm's store, so all
managers emit the same events. Tasks cause no swarm events, but their containers emit events on their node.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ..model.member import Member, NodeRecord
from ..model.network import NetworkRecord
from ..model.service import ConfigRecord, LeaderRecord, SecretRecord, ServiceRecord
from ..state.engine_events import EngineEventBus
from ..state.records import Record
from ..state.store_cache import StoreCache
from ..state.view import Change
from ..swarm.membership import Membership

Attributes = dict[str, str]


class ManagerEventEmitter:
    """Turns changes in the swarm's store into engine events while this node is a manager."""

    def __init__(self, cache: StoreCache, membership: Membership, events: EngineEventBus) -> None:
        self._cache = cache
        self._membership = membership
        self._events = events
        self._knows_swarm = False
        cache.listeners.append(self._on_store_changes)

    def _on_store_changes(self, changes: tuple[Change, ...]) -> None:
        """Emit Docker events for changed swarm records. The initial load of the store causes no events."""
        knew, self._knows_swarm = self._knows_swarm, self._cache.view.revision > 0
        if not knew or not self._membership.is_manager:
            return
        nodes = {record.id: record for record in self._cache.view.nodes.values()}
        for change in changes:
            for event in events_for_store_change(change, nodes):
                self._events.emit(event.kind, event.action, event.actor, event.attributes, "swarm")


class SwarmObjectEvent(NamedTuple):
    """An engine event about one swarm object, without its time and scope."""

    kind: str
    action: str
    actor: str
    attributes: Attributes


def events_for_store_change(change: Change, nodes: Mapping[str, NodeRecord]) -> Iterator[SwarmObjectEvent]:
    """Yield the Docker events for one changed record in the swarm's store. ``nodes`` maps ids to nodes."""
    before, after = change.before, change.after
    match after or before:
        case ServiceRecord() as service:
            yield _change_event(
                "service",
                change,
                service.id,
                {"name": service.spec.name, **_service_attributes(before, after)},
            )
        case NodeRecord() as node:
            yield _change_event(
                "node", change, node.id, {"name": node.name, **_node_attributes(before, after)}
            )
        case NetworkRecord() as network:
            yield _change_event("network", change, network.id, {"name": network.name, "type": network.driver})
        case SecretRecord() as secret:
            yield _change_event("secret", change, secret.id, {"name": secret.name})
        case ConfigRecord() as config:
            yield _change_event("config", change, config.id, {"name": config.name})
        case Member() as member if (before is None or after is None) and member.id in nodes:
            yield _liveness_event(nodes[member.id], is_alive=after is not None)
        case LeaderRecord():
            if isinstance(before, LeaderRecord) and before.node in nodes:
                yield _leadership_event(nodes[before.node], leads=False)
            if isinstance(after, LeaderRecord) and after.node in nodes:
                yield _leadership_event(nodes[after.node], leads=True)


def _change_event(kind: str, change: Change, identity: str, attributes: Attributes) -> SwarmObjectEvent:
    if change.before is None:
        action = "create"
    elif change.after is None:
        action = "remove"
    else:
        action = "update"
    return SwarmObjectEvent(kind, action, identity, attributes)


def _old_and_new_attributes(name: str, before: str, after: str) -> Attributes:
    return {} if before == after else {f"{name}.new": after, f"{name}.old": before}


def _service_attributes(before: Record | None, after: Record | None) -> Attributes:
    """Return event attributes for what changed in a service: image, replica count, update state."""
    if not isinstance(before, ServiceRecord) or not isinstance(after, ServiceRecord):
        return {}
    attributes = _old_and_new_attributes(
        "image", _image_name(before), _image_name(after)
    ) | _old_and_new_attributes("replicas", _replica_count(before), _replica_count(after))
    if after.update is not None:
        state = _old_and_new_attributes(
            "updatestate", before.update.state if before.update else "", after.update.state
        )
        attributes |= {name: value for name, value in state.items() if value}
    return attributes


def _image_name(service: ServiceRecord) -> str:
    container = service.spec.task_template.container_spec
    return container.image if container is not None else ""


def _replica_count(service: ServiceRecord) -> str:
    replicated = service.spec.mode.replicated
    return str(replicated.replicas) if replicated is not None else ""


def _node_attributes(before: Record | None, after: Record | None) -> Attributes:
    if not isinstance(before, NodeRecord) or not isinstance(after, NodeRecord):
        return {}
    return _old_and_new_attributes(
        "availability", before.availability, after.availability
    ) | _old_and_new_attributes("role", before.role, after.role)


def _liveness_event(node: NodeRecord, *, is_alive: bool) -> SwarmObjectEvent:
    old, new = ("down", "ready") if is_alive else ("ready", "down")
    attributes = {"name": node.name, **_old_and_new_attributes("state", old, new)}
    if node.role == "manager":
        old, new = ("unreachable", "reachable") if is_alive else ("reachable", "unreachable")
        attributes |= _old_and_new_attributes("reachability", old, new)
    return SwarmObjectEvent("node", "update", node.id, attributes)


def _leadership_event(node: NodeRecord, *, leads: bool) -> SwarmObjectEvent:
    old, new = ("false", "true") if leads else ("true", "false")
    return SwarmObjectEvent(
        "node", "update", node.id, {"name": node.name, **_old_and_new_attributes("leader", old, new)}
    )
