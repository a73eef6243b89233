"""The errors of a store.

Each row below shows an exception, below its base class, and its meaning:

    StoreError
    ├── StoreUnavailable            the store was not reached, and nothing was changed
    │   └── StoreFull               the store has no room for a write, and nothing was changed
    ├── WriteOutcomeUnknown         a write got no response, so it may or may not have been applied
    ├── HistoryCompacted            the requested history is gone, so the caller must list the keys again
    │   └── StoreRevisionWentBack   the store is behind the requested revision, with the same consequence
    └── LeaseExpired                the lease is gone, and so are its keys

An invalid argument (an empty key, a negative time) is a bug in the caller and raises ValueError.
"""


class StoreError(Exception):
    """The base of all errors that a Store raises on purpose."""


class StoreUnavailable(StoreError):
    """The store could not be reached; nothing was changed."""


class StoreFull(StoreUnavailable):
    """The store has no room for a write; nothing was changed."""


class WriteOutcomeUnknown(StoreError):
    """A write may or may not have been applied: it got no response, or the store reported being full."""


class HistoryCompacted(StoreError):
    """A watch asked for history that has been compacted."""

    def __init__(self, revision: int) -> None:
        super().__init__(f"history up to revision {revision} has been compacted")
        self.revision = revision


class StoreRevisionWentBack(HistoryCompacted):
    """A watch asked for a revision that the store has not reached yet.

    This means that the store has lost its data, or has been replaced by a different store.
    """

    def __init__(self, revision: int, asked: int) -> None:
        super().__init__(revision)
        self.args = (f"the store stands at revision {revision}, before {asked}: it has lost its data",)


class LeaseExpired(StoreError):
    """The lease does not exist any more."""

    def __init__(self, lease: int) -> None:
        super().__init__(f"lease {lease:x} has expired")
        self.lease = lease
