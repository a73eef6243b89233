"""Nodes that know the same share a view. A node that knows less does not see the rest."""

from shoal.engines.simulator.shared_views import SharedViewCache
from shoal.engines.simulator.store_latency import merge_watch_event_batches
from shoal.kvstore.follow import Snapshot
from shoal.kvstore.store import KeyChangeEvent, KeyValue, WatchEventBatch
from shoal.node.state import keys
from shoal.node.state.view import View


def batch(revision: int, text: str) -> WatchEventBatch:
    item = KeyValue(keys.LAST_ADDRESS + "n", text.encode(), 1, revision)
    return WatchEventBatch(revision, (KeyChangeEvent(item.key, item),))


def test_a_batch_is_folded_once_and_shows_to_those_who_heard_of_it() -> None:
    shared_views = SharedViewCache()
    start, _ = shared_views.apply_update(View(), Snapshot(1, ()))
    first, changes = shared_views.apply_update(start, batch(2, "10.0.0.2"))
    assert shared_views.apply_update(start, batch(2, "10.0.0.2")) == (first, changes)
    assert (first.last_address("n"), start.last_address("n")) == ("10.0.0.2", "")


def test_who_lists_the_store_joins_those_whose_view_is_equal_and_nobody_else() -> None:
    shared_views = SharedViewCache()
    start, _ = shared_views.apply_update(View(), Snapshot(1, ()))
    first, _ = shared_views.apply_update(start, batch(2, "10.0.0.2"))
    (event,) = batch(2, "10.0.0.2").events
    assert event.item is not None
    assert shared_views.apply_update(View(), Snapshot(2, (event.item,)))[0] is first
    assert shared_views.apply_update(View(), Snapshot(2, ()))[0] is not first


def test_gathered_updates_are_one_batch_as_of_the_last() -> None:
    shared_views = SharedViewCache()
    gathered = merge_watch_event_batches([batch(2, "10.0.0.2"), batch(3, "10.0.0.3")])
    view, _ = shared_views.apply_update(View(), gathered)
    assert (view.revision, view.last_address("n")) == (3, "10.0.0.3")
