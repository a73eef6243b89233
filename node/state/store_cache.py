"""Follows a store: keeps a view that is folded from its watch, and commits changes to it.

    commit ---> Store ---> watch ---> View.fold ---> listeners (the reconciler)
       \\                                 |
        `--- waits until the view has the revision of its own change

A node has two ledgers: the swarm's, which all nodes share over etcd, and its own for local networks and
containers.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable

from shoal.kvstore.errors import OutcomeUnknown, StoreUnavailable
from shoal.kvstore.follow import Snapshot, follow
from shoal.kvstore.store import Batch, Store, Transaction

from ..errors import Unavailable
from ..interfaces import Clock
from . import keys
from .view import Change, View

CHANGE_TIMEOUT_S = 4.0
"""The time for a whole change, so that a caller gets an answer within five seconds."""
ATTEMPTS_MAX = 64
"""How often one change is tried while others are quicker."""

Plan = Callable[[View], Transaction]
Fold = Callable[[View, Snapshot | Batch], tuple[View, tuple[Change, ...]]]
"""Takes a view and news of the store; returns the new view, which may be the same object, and the changes."""


def fold_in_place(view: View, update: Snapshot | Batch) -> tuple[View, tuple[Change, ...]]:
    """Fold the news into the view itself."""
    return view, view.fold(update)


class StoreCache:
    """A store, the view of it, and the changes that this node commits.

    ``listeners`` are called with the changes of every fold, in the order in which they were added.
    """

    def __init__(
        self, name: str, store: Store, clock: Clock, rng: random.Random, fold: Fold = fold_in_place
    ) -> None:
        self.name = name
        self.store = store
        self.view = View()
        self.is_present = True
        """Whether the store exists. The swarm's does not while the node belongs to no swarm."""
        self.connected = False
        self.reason = "not connected yet"
        self.since = clock.now()
        """When it was connected, or disconnected, on the node's clock."""
        self.committed = 0
        """The newest revision that this node committed itself."""
        self.folded_at = clock.now()
        """When the view last changed, on the node's clock."""
        self.report: Callable[[str, BaseException], None] | None = None
        """Hears of bugs in listeners."""
        self.listeners: list[Callable[[tuple[Change, ...]], None]] = []
        self.connection_listeners: list[Callable[[bool, str], None]] = []
        """Called when the connection to the store breaks, with the reason, and when it is back."""
        self._clock = clock
        self._rng = rng
        self._fold = fold
        self._folded: asyncio.Event | None = None
        """Set by the next fold; None if no task waits for it."""

    async def follow(self) -> None:
        """Fold what the store sends, for ever. State reaches the node on no other path."""
        async for update in follow(
            self.store, keys.ROOT, sleep=self._clock.sleep, random=self._rng, on_state=self._on_state
        ):
            self._apply(update)

    def forget(self) -> None:
        """Empty the view, because the node has left the store: all records are gone for its parts."""
        self.is_present = self.connected = False
        self.reason, self.committed = "not connected yet", 0
        self._apply(Snapshot(0, ()))

    def _apply(self, update: Snapshot | Batch) -> None:
        self.view, changes = self._fold(self.view, update)
        self.folded_at = self._clock.now()
        for listener in self.listeners:
            try:
                listener(changes)
            except Exception as error:  # the node must go on hearing of changes
                if self.report is None:
                    raise
                self.report(f"listener of the {self.name} store", error)
        if self._folded is not None:
            folded, self._folded = self._folded, None
            folded.set()

    def _on_state(self, connected: bool, reason: str) -> None:
        self.connected = connected
        self.reason = reason
        self.since = self._clock.now()
        for listener in self.connection_listeners:
            listener(connected, reason)

    @property
    def away_s(self) -> float:
        """For how many seconds the store has not been reached; 0 while it is."""
        return 0.0 if self.connected else max(0.0, self._clock.now() - self.since)

    async def until(self, condition: Callable[[View], bool]) -> None:
        """Return as soon as the view meets the condition."""
        while not condition(self.view):
            if self._folded is None:
                self._folded = asyncio.Event()
            await self._folded.wait()

    async def change(self, plan: Plan) -> int:
        """Commit what ``plan`` makes of the view, and return its revision once the view shows it.

        If another node was quicker, ``plan`` is called again with the newer view; it raises its own error if
        the change has become impossible. Raises Unavailable if the store cannot be reached, or if a record
        that the change depends on cannot be read.
        """
        deadline = asyncio.get_running_loop().time() + CHANGE_TIMEOUT_S
        try:
            committed = self.committed = await self._commit(plan, deadline)
        except StoreUnavailable as error:
            raise self._unavailable(str(error)) from None
        except OutcomeUnknown as error:
            raise Unavailable(
                f"the {self.name} store did not confirm the change, so it may have happened or not "
                f"({error}); check before you try again"
            ) from None
        try:
            async with asyncio.timeout_at(deadline):
                await self.until(lambda view: view.revision >= committed)
        except TimeoutError:
            raise Unavailable(
                f"the change was made (revision {committed} of the {self.name} store), "
                "but this node has not seen it yet: its watch is stalled"
            ) from None
        return committed

    async def _commit(self, plan: Plan, deadline: float) -> int:
        for _ in range(ATTEMPTS_MAX):
            transaction = plan(self.view)
            if not transaction.operations:
                return self.view.revision
            # Writing a key that could not be read would replace new content by old.
            self.view.require(*(each.key for each in (*transaction.compares, *transaction.operations)))
            try:
                async with asyncio.timeout_at(deadline):
                    result = await self.store.commit(transaction)
            except TimeoutError:
                raise OutcomeUnknown("it did not answer in time") from None
            if result.succeeded:
                return result.revision
            try:
                async with asyncio.timeout_at(deadline):
                    await self.until(shows_conflict(transaction))
            except TimeoutError:
                raise self._unavailable("its watch is stalled") from None
        raise Unavailable(f"the {self.name} store is too busy: {ATTEMPTS_MAX} attempts had conflicts")

    def _unavailable(self, reason: str) -> Unavailable:
        return Unavailable(
            f"the {self.name} store cannot be reached, so nothing was changed ({reason}); "
            "running containers are not affected"
        )


def shows_conflict(transaction: Transaction) -> Callable[[View], bool]:
    """A condition: the view shows the change with which the transaction conflicted."""

    def check(view: View) -> bool:
        return any(view.modified(compare.key) != compare.modified for compare in transaction.compares)

    return check
