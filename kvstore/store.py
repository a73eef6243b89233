"""Defines the Store protocol, a small ordered map with revisions, leases and watches, and its values.

    commit(Transaction) ----> one revision ----> batch of events ----> every watch

A store maps text keys to byte values under one counter, the **revision**. A transaction compares
what its author read. If none of it has changed, all operations are applied at one new revision;
otherwise none is applied, and the answer holds the current values. This is etcd v3's model
(etcd.io/docs/v3.5/learning/api), reduced to what is used here. It knows nothing about networks.
"""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Protocol

import msgspec

OPERATIONS_MAX = 128
"""The maximum number of compares, and of operations, in one transaction (etcd's default limit)."""

VALUE_BYTES_MAX = 1_048_576
"""The maximum total size of the values in one transaction. It is below etcd's request limit of 1.5 MiB."""


class KeyValue(msgspec.Struct, frozen=True, gc=False):
    """Holds one stored key. ``modified`` is the revision of its last put; ``lease`` is 0 if it has none."""

    key: str
    value: bytes
    created: int
    modified: int
    lease: int = 0


class Compare(msgspec.Struct, frozen=True, gc=False):
    """A transaction's condition: ``key`` was last written at revision ``modified`` (0: it does not exist)."""

    key: str
    modified: int


def absent(key: str) -> Compare:
    """Require that the key does not exist when the transaction is applied."""
    return Compare(key, 0)


class Put(msgspec.Struct, frozen=True, gc=False):
    """Sets a key. With a lease, the key is deleted when the lease ends."""

    key: str
    value: bytes
    lease: int = 0


class Delete(msgspec.Struct, frozen=True, gc=False):
    """A transaction operation that deletes a key. Deleting a missing key does nothing, and emits no event."""

    key: str


@dataclass(frozen=True, slots=True)
class Transaction:
    """A set of puts and deletes that are applied atomically, and only if all conditions in ``compares`` hold.

    Raises ValueError if a key is empty or occurs in two operations, as etcd requires. It also does so for
    more than 128 compares or operations, or more than 1 MiB of values.
    """

    compares: tuple[Compare, ...] = ()
    operations: tuple[Put | Delete, ...] = ()

    def __post_init__(self) -> None:
        if len(self.compares) > OPERATIONS_MAX or len(self.operations) > OPERATIONS_MAX:
            raise ValueError(f"a transaction holds at most {OPERATIONS_MAX} compares and operations")
        keys = [operation.key for operation in self.operations]
        if len(set(keys)) != len(keys):
            raise ValueError("a transaction may name a key in one operation only")
        if "" in keys or any(compare.key == "" for compare in self.compares):
            raise ValueError("a key may not be empty")
        if sum(len(put.value) for put in self.operations if isinstance(put, Put)) > VALUE_BYTES_MAX:
            raise ValueError(f"a transaction holds at most {VALUE_BYTES_MAX} bytes of values")


@dataclass(frozen=True, slots=True)
class CommitResult:
    """The result of committing a transaction: whether it succeeded, and the store's revision afterwards.

    On failure, ``current`` maps each key in the transaction's conditions to its stored value, or to None if
    the key does not exist. The caller can thus tell which condition failed without reading the store again.
    On success, ``current`` is empty.
    """

    succeeded: bool
    revision: int
    current: Mapping[str, KeyValue | None] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class PrefixSnapshot:
    """Holds all keys with a prefix, in key order, as of one revision."""

    revision: int
    items: tuple[KeyValue, ...]


class KeyChangeEvent(msgspec.Struct, frozen=True, gc=False):
    """Describes one change of one key. ``item`` is None for a deletion."""

    key: str
    item: KeyValue | None


@dataclass(frozen=True, slots=True)
class WatchEventBatch:
    """Holds all changes of one revision under the watched prefix, in key order."""

    revision: int
    events: Sequence[KeyChangeEvent]


class Store(Protocol):
    """Defines the operations of a key-value store.

    Every method raises StoreUnavailable when the store cannot be reached. A commit, grant or
    revoke that was sent but not answered raises WriteOutcomeUnknown: it may have happened or not.
    """

    async def get(self, key: str) -> KeyValue | None:
        """Return the key with its present value, or None."""

    async def list(self, prefix: str) -> PrefixSnapshot:
        """Return all keys that start with the prefix, at one revision."""

    async def commit(self, transaction: Transaction) -> CommitResult:
        """Apply the transaction. Raises LeaseExpired if a put names a lease that is gone."""

    def watch(
        self, prefix: str, revision: int
    ) -> AbstractAsyncContextManager[AsyncIterator[WatchEventBatch]]:
        """Return a context manager that streams the changes under ``prefix``, starting at ``revision``.

        Revisions count from 1. Each revision's changes arrive as one batch, once, in order and without gaps.

        Entering waits until the watch is open. Iterating raises HistoryCompacted if history that far back is
        gone, or if the store has not reached the revision asked for (it has lost its data: list
        again), and StoreUnavailable if the connection broke or the reader fell too far behind
        (resume from the last revision seen + 1).
        """

    async def grant(self, ttl_s: float) -> int:
        """Create a lease that expires ``ttl_s`` seconds after its creation or last renewal; return its id.

        etcd rounds the TTL up to whole seconds. Raises ValueError unless ``ttl_s`` is above 0.
        """

    async def renew(self, lease: int) -> None:
        """Renew a lease, so that it lasts for another full TTL. Raises LeaseExpired if it is gone."""

    async def revoke(self, lease: int) -> None:
        """Revoke a lease, and atomically delete the keys attached to it. Does nothing if it is gone."""

    async def compact(self, revision: int) -> None:
        """Remove history up to and including this revision. A watch of that history raises HistoryCompacted.

        Does nothing if that history is gone already. Raises StoreError for a future revision.
        """

    async def close(self) -> None:
        """Close connections and files. Watches end with StoreUnavailable."""
