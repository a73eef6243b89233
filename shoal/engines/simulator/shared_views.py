"""Lets simulated nodes share their views (in-memory copies of the store), which speeds up large swarms.

The first node to receive a batch of store changes applies it to a copy of its view. Other nodes with the same
old view reuse that copy when they receive the batch. A shared view is never modified, so a node that lags
behind keeps seeing its old revision.
"""

from collections import OrderedDict
from dataclasses import dataclass
from functools import lru_cache

from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import WatchEventBatch
from shoal.node.state.records import decode_stored_value
from shoal.node.state.view import Changes, View

KEYS_MAX = 600_000
"""The limit on the total number of keys in cached views. Some nodes lag many batches behind others, so the
cache keeps as many as fit: more in a small world than in a large one."""
FOLDS_MIN = 8
"""The cache keeps at least this many results, whatever their size."""
RECORDS_MAX = 65_536

_decode = lru_cache(RECORDS_MAX)(decode_stored_value)
"""Nodes that start at different times list the same values."""


@dataclass(frozen=True, slots=True)
class CachedViewUpdate:
    """A cache entry: a node's view of the store before and after one update.

    The cache key contains the id() of the old view. Keeping that view alive here prevents reuse of its id.
    """

    before: View
    update: Snapshot | WatchEventBatch
    after: View
    changes: Changes


class SharedViewCache:
    """Caches the view that results from each store update, so that all simulated nodes can share it."""

    def __init__(self) -> None:
        self._folds: OrderedDict[tuple[int, int], CachedViewUpdate] = OrderedDict()
        """(id of the old view, or 0 for an empty one; revision of the changes) -> result."""
        self._keys = 0

    def apply_update(self, view: View, update: Snapshot | WatchEventBatch) -> tuple[View, Changes]:
        """Return (new view, changes) for applying a store update to ``view``, which is not modified.

        If another node has already applied the same update to the same view, its result is reused.
        """
        key = id(view) if view.revision else 0, update.revision
        folded = self._folds.get(key)
        if folded is None or folded.update != update:
            after = view.independent_copy()
            changes = after.apply_update(update, _decode)
            folded = CachedViewUpdate(view, update, self._intern_view(after), changes)
            self._add_to_cache(key, folded)
        return folded.after, folded.changes

    def _add_to_cache(self, key: tuple[int, int], folded: CachedViewUpdate) -> None:
        if (old := self._folds.pop(key, None)) is not None:
            self._keys -= len(old.after.revisions)
        self._folds[key] = folded
        self._keys += len(folded.after.revisions)
        while self._keys > KEYS_MAX and len(self._folds) > FOLDS_MIN:
            self._keys -= len(self._folds.popitem(last=False)[1].after.revisions)

    def _intern_view(self, view: View) -> View:
        """Return a cached view with the same content as ``view``, or ``view`` itself if there is none."""
        if view.undecodable:
            return view  # unreadable records make it depend on what the node has seen before
        for folded in reversed(self._folds.values()):
            other = folded.after
            # Two swarms that were formed by the same steps have the same keys and revisions.
            is_same_swarm = (other.revision, other.swarm) == (view.revision, view.swarm)
            if is_same_swarm and other.revisions == view.revisions:
                return other
        return view
