"""Keeps an in-memory copy (a view) of a store up to date, and commits changes to the store.

Only the store's watch events update the view, and each update is passed to listeners. A commit therefore
waits until its own change has come back through the watch.

A node has two such caches: one for the swarm's store, which all nodes share over etcd, and one for its own
store of local networks and containers.
"""

import asyncio
import contextlib
import random
from collections.abc import Awaitable, Callable
from functools import partial

from shoal.kvstore.errors import StoreError, StoreFull, StoreUnavailable, WriteOutcomeUnknown
from shoal.kvstore.follow import Snapshot, list_and_watch_prefix
from shoal.kvstore.group_commit import TransactionBatcher
from shoal.kvstore.store import CommitResult, Store, Transaction, WatchEventBatch
from shoal.system.machine import timeouts

from ..errors import Unavailable
from ..interfaces import Clock
from ..model.causes import StepRecorder
from . import keys
from .recorded_changes import CausesOfWrite, ChangeRecorder
from .turns import QueuedStoreWrite, StoreWriteQueue
from .view import Changes, View

CHANGE_TIMEOUT_S = 4.0
"""Timeout for a whole change, including retries, so that a client gets a response within five seconds.

Waiting for earlier changes does not count, as long as they make progress (turns.py).
"""
ATTEMPTS_MAX = 64
"""Maximum number of attempts at a change whose transactions keep conflicting."""
PACE_S = 0.05
"""How long a group of changes waits at most for the watch event of the group before it."""

COMPARE_AFTER_S = 1.0
"""How long a read waits for the view before it looks whether only foreign keys have changed."""

Plan = Callable[[View], Transaction]
Commit = Callable[[Transaction], Awaitable[CommitResult]]
Fold = Callable[[View, Snapshot | WatchEventBatch], tuple[View, Changes]]
"""Applies a snapshot or watch events to a view. Returns the view (maybe the same object) and the changes."""


def update_view_in_place(view: View, update: Snapshot | WatchEventBatch) -> tuple[View, Changes]:
    """Apply a snapshot or a batch of watch events by mutating the view."""
    return view, view.apply_update(update)


class StoreCache:
    """Keeps an in-memory view of a store up to date, and commits optimistic transactions to the store.

    After each update of the view, the callbacks in ``listeners`` are called in order with the changed
    records.
    """

    def __init__(
        self, name: str, store: Store, clock: Clock, rng: random.Random, fold: Fold = update_view_in_place
    ) -> None:
        self.name = name
        self.store = store
        self.view = View()
        self.changes = ChangeRecorder(StepRecorder(), is_etcd=False)
        """Records the writes and watch events for a trace. An agent replaces it before any part listens."""
        self.is_present = True
        """Whether the store exists. It is False for the swarm's store while the node is in no swarm."""
        self.connected = False
        self.reason = "not connected yet"
        self.since = clock.now()
        """When ``connected`` was last set, on the node's clock."""
        self.committed = 0
        """The newest revision that this node committed itself."""
        self.folded_at = clock.now()
        """When the view last changed, on the node's clock."""
        self.report: Callable[[str, BaseException], None] | None = None
        """Called with (description, exception) when a listener raises. If None, the exception propagates."""
        self.listeners: list[Callable[[Changes], None]] = []
        self.connection_listeners: list[Callable[[bool, str], None]] = []
        """Called when the connection to the store breaks, with the reason, and when it is back."""
        self._idle_revisions = range(0)
        """Revisions that have changed only keys outside Shoal's root, and so come with no watch event."""
        self._clock = clock
        self._rng = rng
        self._fold = fold
        self._folded: asyncio.Event | None = None
        """An event that the next update of the view sets; None if no task waits for an update."""
        self._groups = TransactionBatcher(store, self._let_view_catch_up)
        self._queue = StoreWriteQueue(lambda: self.view, self.wait_until, CHANGE_TIMEOUT_S)

    @property
    def recorder(self) -> StepRecorder:
        """The recorder of the host's steps."""
        return self.changes.recorder

    async def watch_store_changes(self) -> None:
        """Watch the store and apply each change to the view, until cancelled. Nothing else fills the view."""
        async for update in list_and_watch_prefix(
            self.store,
            keys.ROOT,
            sleep=self._clock.sleep,
            random=self._rng,
            on_state=self._on_connection_state,
        ):
            self._apply_update(update)

    def clear_view(self) -> None:
        """Clear the view when the node leaves the swarm. Listeners see every record as deleted."""
        self.is_present = self.connected = False
        self.reason, self.committed = "not connected yet", 0
        self._idle_revisions = range(0)
        self._apply_update(Snapshot(0, ()))

    def _apply_update(self, update: Snapshot | WatchEventBatch) -> None:
        if self.recorder.is_on:
            attribute = self.changes.record_update(self.view, update)
            self.view, changes = self._fold(self.view, update)
            with self.recorder.acting_for(()):
                self._notify_listeners(attribute(changes))
        else:
            self.view, changes = self._fold(self.view, update)
            self._notify_listeners(changes)

    def _notify_listeners(self, changes: Changes) -> None:
        self.folded_at = self._clock.now()
        for listener in self.listeners:
            try:
                listener(changes)
            except Exception as error:  # a bug in one listener must not stop the watch
                if self.report is None:
                    raise
                self.report(f"listener of the {self.name} store", error)
        if self._folded is not None:
            folded, self._folded = self._folded, None
            folded.set()

    def _on_connection_state(self, connected: bool, reason: str) -> None:
        self.connected = connected
        self.reason = reason
        self.since = self._clock.now()
        with self.recorder.acting_for(()):
            for listener in self.connection_listeners:
                listener(connected, reason)

    @property
    def seconds_since_disconnect(self) -> float:
        """Seconds since the connection to the store was lost; 0 while connected."""
        return 0.0 if self.connected else max(0.0, self._clock.now() - self.since)

    async def wait_until(self, condition: Callable[[View], bool]) -> None:
        """Wait until ``condition`` returns True for this node's view of the store."""
        while not condition(self.view):
            if self._folded is None:
                self._folded = asyncio.Event()
            await self._folded.wait()

    async def catch_up(self) -> None:
        """Wait until the view has every change that the store has confirmed so far. Raises Unavailable."""
        reason = "it did not answer in time"
        try:
            async with timeouts.timeout(CHANGE_TIMEOUT_S):
                newest = (await self.store.list(keys.NOTHING)).revision
                reason = "its watch is stalled" if self.connected else self.reason
                await self._wait_for_revision(newest)
                return
        except StoreError as error:
            reason = str(error)
        except TimeoutError:
            pass
        raise Unavailable(
            f"the {self.name} store cannot be reached, so this host does not know the swarm's objects "
            f"({reason}); running containers are not affected"
        )

    async def _wait_for_revision(self, revision: int) -> None:
        def is_current(view: View) -> bool:
            idle = self._idle_revisions
            return view.revision >= revision or (view.revision in idle and revision in idle)

        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(COMPARE_AFTER_S):
                await self.wait_until(is_current)
                return
        listed = await self.store.list(keys.ROOT)
        if {item.key: item.modified for item in listed.items} == self.view.revisions:
            self._idle_revisions = range(self.view.revision, listed.revision + 1)
        await self.wait_until(is_current)

    async def commit_change(
        self, plan: Plan, *, grouped: bool = False, causes_of: CausesOfWrite | None = None
    ) -> int:
        """Commit a change to the store, wait until the view reflects it, and return its revision.

        The callback ``plan`` builds the transaction from the view. After a conflict it is called again with
        the newer view, and may raise an error if the change is no longer possible. If ``grouped`` is set, the
        change may be merged with concurrent changes (kvstore/group_commit.py). A caller that works for
        several tells a trace the causes of each key with ``causes_of``.

        Raises Unavailable if the store is unreachable, or if the change depends on an undecodable record.
        """
        turn = QueuedStoreWrite(self._queue, self.store)
        commit: Commit = self._groups.commit if grouped else self.store.commit
        if self.recorder.is_on:
            commit = partial(self.commit_recorded, commit=commit, causes_of=causes_of)
        try:
            return await self._commit_and_await_view(plan, turn, commit)
        finally:
            await turn.leave_queue()

    async def commit_recorded(
        self, transaction: Transaction, commit: Commit, causes_of: CausesOfWrite | None = None
    ) -> CommitResult:
        """Await ``commit(transaction)``, and record it if a tracer looks."""
        if not self.recorder.is_on:
            return await commit(transaction)
        write = self.changes.describe_write(self.view, transaction, causes_of)
        try:
            with self.recorder.working(f"{self.recorder.host} waits for a store", write.causes):
                result = await commit(transaction)
        except StoreError, asyncio.CancelledError:
            write.record_failure("no answer")
            raise
        if result.succeeded:
            write.record_success(result.revision)
        else:
            write.record_failure("refused, because another write came first")
        return result

    async def _commit_and_await_view(self, plan: Plan, turn: QueuedStoreWrite, commit: Commit) -> int:
        try:
            committed = self.committed = await self._commit_with_retries(plan, turn, commit)
        except StoreFull as error:
            raise Unavailable(
                f"the {self.name} store is full, so nothing was changed ({error}): remove configs or secrets"
            ) from None
        except StoreUnavailable as error:
            raise self._unavailable_error(str(error)) from None
        except WriteOutcomeUnknown as error:
            raise Unavailable(
                f"the {self.name} store did not confirm the change, so it may have happened or not "
                f"({error}); check before you try again"
            ) from None
        try:
            async with timeouts.timeout_at(turn.deadline):
                await self.wait_until(lambda view: view.revision >= committed)
        except TimeoutError:
            raise Unavailable(
                f"the change was made (revision {committed} of the {self.name} store), "
                "but this host has not seen it yet: its watch is stalled"
            ) from None
        turn.record_success()
        return committed

    async def _commit_with_retries(self, plan: Plan, turn: QueuedStoreWrite, commit: Commit) -> int:
        for losses in range(ATTEMPTS_MAX):
            transaction = plan(self.view)
            while transaction.operations and await turn.wait_for_turn(transaction, losses):
                transaction = plan(self.view)
            if not transaction.operations:
                return self.view.revision
            # Writing an undecodable key would overwrite its new value with one based on a stale record.
            self.view.require_decodable_records(
                *(clause.key for clause in (*transaction.compares, *transaction.operations))
            )
            try:
                async with timeouts.timeout_at(turn.deadline):
                    result = await commit(turn.add_queue_entry_deletion(transaction))
            except TimeoutError:
                raise WriteOutcomeUnknown("it did not answer in time") from None
            if result.succeeded:
                return result.revision
            try:
                async with timeouts.timeout_at(turn.deadline):
                    await self.wait_until(make_conflict_seen_predicate(transaction))
            except TimeoutError:
                raise self._unavailable_error("its watch is stalled") from None
        raise Unavailable(f"the {self.name} store is too busy: {ATTEMPTS_MAX} attempts had conflicts")

    async def _let_view_catch_up(self, revision: int) -> None:
        """Wait briefly for the view to reach ``revision``, which throttles the commits of a lagging node."""
        if self.view.revision < revision:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(PACE_S):
                    await self.wait_until(lambda view: view.revision >= revision)

    def _unavailable_error(self, reason: str) -> Unavailable:
        return Unavailable(
            f"the {self.name} store cannot be reached, so nothing was changed ({reason}); "
            "running containers are not affected"
        )


def make_conflict_seen_predicate(transaction: Transaction) -> Callable[[View], bool]:
    """Return a predicate that is true once a view contains the write that made the transaction fail."""

    def shows_conflicting_write(view: View) -> bool:
        return any(view.revision_of_key(compare.key) != compare.modified for compare in transaction.compares)

    return shows_conflicting_write
