"""A node's copy of one store: typed, indexed, and as of one revision.

View.apply_update applies a snapshot or a batch of watch events, and returns the records that have changed.

A node decides everything from its views. Only the store's watch changes them.
"""

from collections.abc import Callable, Iterator, KeysView, Mapping
from copy import copy
from dataclasses import dataclass
from functools import cached_property

from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import KeyValue, WatchEventBatch

from ..errors import Unavailable
from ..model.compensation import PluginUndoCallRecord
from ..model.container import ContainerRecord
from ..model.encryption import KeyRing
from ..model.image import ImageRecord
from ..model.join_token import JoinTokens
from ..model.member import FormerNode, Member, NodeRecord
from ..model.mount import VolumeRecord
from ..model.network import EndpointRecord, NetworkRecord
from ..model.swarm import SwarmRecord
from ..model.visible import escape_control_characters
from . import keys
from .codec import UndecodableRecord
from .network_index import NetworkIndex
from .records import Record, decode_stored_value
from .service_index import ServiceIndex

Decode = Callable[[str, bytes], Record | str]


@dataclass(frozen=True, slots=True)
class Change:
    """A record was created (``before`` is None), deleted (``after`` is None) or changed."""

    before: Record | None
    after: Record | None


class Changes(tuple[Change, ...]):
    """The record changes, in order, that one snapshot or batch of watch events has made to a view."""

    @cached_property
    def _cache_by_record_types(self) -> dict[tuple[type, ...], tuple[Change, ...]]:
        return {}

    def of_record_types(self, *kinds: type) -> tuple[Change, ...]:
        """Return only the changes that affect records of the given types. The result is cached."""
        if (matching := self._cache_by_record_types.get(kinds)) is None:
            matching = tuple(change for change in self if isinstance(change.after or change.before, kinds))
            self._cache_by_record_types[kinds] = matching
        return matching


class View:
    """An in-memory copy of one store: its decoded records by type, and the last revision of each key."""

    def __init__(self) -> None:
        self.revision = 0
        self.networks: dict[str, NetworkRecord] = {}
        self.index = NetworkIndex()
        self.services = ServiceIndex()
        self.members: dict[str, Member] = {}
        self.member_changes = 0
        """Incremented whenever ``members`` changes, so that caches can detect it."""
        self.nodes: dict[str, NodeRecord] = {}
        self.former_nodes: dict[str, NodeRecord] = {}
        """The nodes that have left and whose names now belong to other nodes, keyed by id."""
        self.swarm: SwarmRecord | None = None
        self.containers: dict[str, ContainerRecord] = {}
        self.images: dict[str, ImageRecord] = {}
        self.volumes: dict[str, VolumeRecord] = {}
        self.compensations: dict[int, PluginUndoCallRecord] = {}
        self.join_tokens: JoinTokens | None = None
        self.key_ring: KeyRing | None = None
        self.turns: dict[str, str] = {}
        """Maps the ticket key of each waiting change to the shared keys that it will write (turns.py)."""
        self.undecodable: dict[str, str] = {}
        """Keys whose value this node cannot read, with the reason. The last readable record stays in the
        view, so that running containers keep their networks, but no change may rely on it."""
        self._endpoints: dict[str, dict[str, EndpointRecord]] = {}
        self._on_nodes: dict[str, dict[str, EndpointRecord]] = {}
        self._addresses: dict[str, dict[str, str]] = {}
        self.revisions: dict[str, int] = {}
        """Every key and the revision of its last change as seen here."""
        self._records: dict[str, Record] = {}
        self._texts: dict[str, str] = {}

    def independent_copy(self) -> View:
        """Return an independent copy of the view, which can be updated without changing the original."""
        fork = copy(self)
        fork.index, fork.services = self.index.independent_copy(), self.services.independent_copy()
        fork.networks, fork.members, fork.nodes = self.networks.copy(), self.members.copy(), self.nodes.copy()
        fork.containers, fork.compensations = self.containers.copy(), self.compensations.copy()
        fork.volumes, fork.former_nodes = self.volumes.copy(), self.former_nodes.copy()
        fork.undecodable, fork.images = self.undecodable.copy(), self.images.copy()
        fork._endpoints = {key: inner.copy() for key, inner in self._endpoints.items()}
        fork._on_nodes = {key: inner.copy() for key, inner in self._on_nodes.items()}
        fork._addresses = {key: inner.copy() for key, inner in self._addresses.items()}
        fork.revisions, fork._records = self.revisions.copy(), self._records.copy()
        fork._texts, fork.turns = self._texts.copy(), self.turns.copy()
        return fork

    def revision_of_key(self, key: str) -> int:
        """Return the revision of the key's last change as seen here; 0 if the key does not exist."""
        return self.revisions.get(key, 0)

    def require_decodable_records(self, *prefixes: str) -> None:
        """Raise Unavailable if the stored value of any of the given keys could not be decoded.

        Call this before building a change that depends on those values. An argument that ends with a slash
        matches every key with that prefix.
        """
        for key, reason in self.undecodable.items():
            if any(key == text or (text.endswith("/") and key.startswith(text)) for text in prefixes):
                raise Unavailable(
                    f"{escape_control_characters(key)} in the store cannot be read here ({reason}), "
                    "so nothing is changed "
                    "that depends on it: use the version that wrote it, or correct or delete it"
                )

    def network_endpoints(self, network_id: str) -> Mapping[str, EndpointRecord]:
        """Return a network's endpoints by id, in order of creation."""
        return self._endpoints.get(network_id, {})

    def all_endpoints(self) -> Iterator[EndpointRecord]:
        """Yield the endpoints of all networks."""
        for endpoints in self._endpoints.values():
            yield from endpoints.values()

    def endpoints_on_node(self, node: str) -> Mapping[str, EndpointRecord]:
        """Return the named node's endpoints by id, in order of creation."""
        return self._on_nodes.get(node, {})

    def nodes_with_endpoints(self) -> KeysView[str]:
        """Return the names of the nodes that have endpoints."""
        return self._on_nodes.keys()

    def allocated_addresses(self, network_id: str) -> Mapping[str, str]:
        """Return a network's allocated addresses, mapped to their owners."""
        return self._addresses.get(network_id, {})

    def last_address(self, network_id: str) -> str:
        """Return the last address allocated in each subnet, separated by spaces; "" if there was none."""
        return self._texts.get(keys.LAST_ADDRESS + network_id, "")

    def last_allocated_vni_or_port(self, guard: str) -> int:
        """Return the most recently allocated VNI or published port, or 0 if none has been allocated.

        ``guard`` is the store key that holds the number: there is one key for VNIs, and one for ports.
        """
        return int(self._texts.get(guard) or 0)

    def apply_update(
        self, update: Snapshot | WatchEventBatch, decode: Decode = decode_stored_value
    ) -> Changes:
        """Apply watch events or a snapshot, and return the changes. Keys not in a snapshot are deleted."""
        changes: list[Change] = []
        if isinstance(update, Snapshot):
            present = {item.key for item in update.items}
            for key in sorted(self.revisions.keys() - present):  # endpoints go before their networks
                self._apply_delete(key, changes)
            for item in update.items:
                self._apply_put(item, decode, changes)
            self.revision = 0  # revisions restart if the store has lost its data
        else:
            for event in update.events:
                if event.item is None:
                    self._apply_delete(event.key, changes)
                else:
                    self._apply_put(event.item, decode, changes)
        self.revision = max(self.revision, update.revision)
        return Changes(changes)

    def _apply_put(self, item: KeyValue, decode: Decode, changes: list[Change]) -> None:
        key, is_known = item.key, self.revisions.get(item.key) == item.modified
        self.revisions[key] = item.modified
        try:
            content = decode(key, item.value)
        except UndecodableRecord as error:
            self.undecodable[key] = escape_control_characters(str(error))
            if key.startswith(keys.ADDRESSES):
                _mark_address_taken(self._addresses, key, "")  # taken, though the owner is not known
            return
        self.undecodable.pop(key, None)
        if isinstance(content, str):
            if key.startswith(keys.ADDRESSES):
                _mark_address_taken(self._addresses, key, content)
            elif key.startswith(keys.TURNS):
                self.turns[key] = content
            else:
                self._texts[key] = content
            return
        before = self._records.get(key)
        if is_known and before == content:
            return
        if isinstance(before, NetworkRecord):
            self.index.remove(before)
        elif isinstance(before, EndpointRecord):
            self._on_nodes[before.node].pop(before.id)
        self._records[key] = content
        self._index_record(key, content)
        changes.append(Change(before, content))

    def _apply_delete(self, key: str, changes: list[Change]) -> None:
        self.revisions.pop(key, None)
        self._texts.pop(key, None)
        self.turns.pop(key, None)
        self.undecodable.pop(key, None)
        if key.startswith(keys.ADDRESSES):
            network_id, _, address = key.removeprefix(keys.ADDRESSES).partition("/")
            held = self._addresses.get(network_id, {})
            held.pop(address, None)
            if not held:
                self._addresses.pop(network_id, None)
        elif (record := self._records.pop(key, None)) is not None:
            self._unindex_record(record)
            changes.append(Change(record, None))

    def _index_record(self, key: str, record: Record) -> None:
        match record:
            case NetworkRecord():
                self.networks[record.id] = record
                self.index.add(record)
            case EndpointRecord():
                self._endpoints.setdefault(record.network, {})[record.id] = record
                self._on_nodes.setdefault(record.node, {})[record.id] = record
                self.services.add(record)
            case Member():
                self.members[record.name] = record
                self.member_changes += 1
            case NodeRecord():
                self.nodes[record.name] = record
            case FormerNode():
                self.former_nodes[record.id] = record.record
            case SwarmRecord():
                self.swarm = record
            case ContainerRecord():
                self.containers[record.id] = record
            case VolumeRecord():
                self.volumes[record.name] = record
            case ImageRecord():
                self.images[record.id] = record
            case PluginUndoCallRecord():
                self.compensations[record.number] = record
            case JoinTokens():
                self.join_tokens = record
            case KeyRing():
                self.key_ring = record
            case _:
                self.services.add(record)

    def _unindex_record(self, record: Record) -> None:
        match record:
            case NetworkRecord():
                del self.networks[record.id]
                self.index.remove(record)
            case EndpointRecord():
                for index, key in ((self._endpoints, record.network), (self._on_nodes, record.node)):
                    held = index.get(key, {})
                    held.pop(record.id, None)
                    if not held:
                        index.pop(key, None)
                self.services.remove(record)
            case Member():
                self.members.pop(record.name, None)
                self.member_changes += 1
            case NodeRecord():
                self.nodes.pop(record.name, None)
            case FormerNode():
                self.former_nodes.pop(record.id, None)
            case SwarmRecord():
                self.swarm = None
            case ContainerRecord():
                self.containers.pop(record.id, None)
            case VolumeRecord():
                self.volumes.pop(record.name, None)
            case ImageRecord():
                self.images.pop(record.id, None)
            case PluginUndoCallRecord():
                self.compensations.pop(record.number, None)
            case JoinTokens():
                self.join_tokens = None
            case KeyRing():
                self.key_ring = None
            case _:
                self.services.remove(record)


def _mark_address_taken(addresses: dict[str, dict[str, str]], key: str, owner: str) -> None:
    network_id, _, address = key.removeprefix(keys.ADDRESSES).partition("/")
    addresses.setdefault(network_id, {})[address] = owner
