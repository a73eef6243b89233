"""Queues store transactions that would keep conflicting with each other, so that none of them starves.

Such transactions all check one shared "guard" key, as every creation of a network does. Within a node, a FIFO
lock lets one run at a time. Between nodes, a change that has had repeated conflicts writes a "ticket" to the
store, which lists the shared keys that it will write. Later changes wait for earlier tickets.

A ticket is deleted by its change's transaction, or when its lease ends. The queue gives only fairness; the
transactions' conditions keep the records correct. So a change stops waiting for a ticket whose node seems
dead. etcd's own lock works the same way (client/v3/concurrency).
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial

from shoal.kvstore.errors import StoreError, StoreUnavailable
from shoal.kvstore.store import OPERATIONS_MAX, Delete, Put, Store, Transaction
from shoal.system.machine import timeouts

from . import keys
from .view import View

GUARDS = (keys.NETWORKS_GUARD, keys.SERVICES_GUARD)
LOSSES_BEFORE_TICKET = 2
"""The number of conflicts after which a change writes a ticket to queue up with other nodes' changes.

A ticket costs two writes, which is more than a rare conflict costs.
"""


@dataclass(eq=False, repr=False)
class StoreWriteQueue:
    """The queue in which a node's conflicting changes to one store wait, so that one runs at a time.

    ``timeout_s`` limits how long a change may take once it has reached the front of the queue.
    """

    view: Callable[[], View]
    until: Callable[[Callable[[View], bool]], Awaitable[None]]
    timeout_s: float
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    moved_at: float = 0.0
    """When a change in the queue last succeeded, as a value of ``timeouts.now()``."""
    given_up: set[str] = field(default_factory=set)
    """The existing tickets for which a wait has timed out. Later changes do not wait for these tickets."""


class QueuedStoreWrite:
    """A store change that waits for its turn behind competing changes.

    Call ``leave_queue`` when it has ended.
    """

    def __init__(self, queue: StoreWriteQueue, store: Store) -> None:
        self._queue = queue
        self._store = store
        self._now = timeouts.now
        self.deadline = self._now() + queue.timeout_s
        """When the change times out, in ``timeouts.now()``. It is extended while the queue makes progress."""
        self._has_lock = False
        self._has_waited = False
        self._lease = 0

    @property
    def _queue_entry_key(self) -> str:
        return f"{keys.TURNS}{self._lease:x}"

    async def wait_for_turn(self, transaction: Transaction, losses: int) -> bool:
        """Wait until competing store changes that were queued earlier are done. Raises StoreUnavailable.

        Return True if the transaction may now be stale, so the caller must build it again. ``losses`` is the
        number of conflicts that this change has had so far.
        """
        is_guarded = any(compare.key in GUARDS for compare in transaction.compares)
        if is_guarded and not self._has_lock and await self._acquire_lock():
            return True
        if self._has_waited:
            self._has_waited = False
            return False
        ahead = self._earlier_queue_entries(transaction)
        has_ticket = (
            self._queue_entry_key in self._queue.view().turns
        )  # its lease may have ended in a long wait
        if is_guarded and not has_ticket and (ahead or losses >= LOSSES_BEFORE_TICKET):
            await self._write_queue_entry(transaction)
            ahead = self._earlier_queue_entries(transaction)
        elif not ahead:
            return False
        for ticket in ahead:
            try:
                async with timeouts.timeout(self._queue.timeout_s / 2):
                    await self._queue.until(partial(_is_queue_entry_gone, ticket))
            except TimeoutError:
                self._queue.given_up.add(ticket)  # its node may be dead
            self._queue.moved_at = self._now()
            self.deadline = self._now() + self._queue.timeout_s
        self._has_waited = True
        return True

    async def _acquire_lock(self) -> bool:
        """Acquire the lock that serialises this node's competing store changes; return whether it waited.

        Raises StoreUnavailable if the change's deadline has passed meanwhile.
        """
        queue = self._queue
        before = queue.view().revision, self._now()
        await queue.lock.acquire()  # each change ahead ends by its deadline
        self._has_lock = True
        self.deadline = max(self.deadline, queue.moved_at + queue.timeout_s)
        if self._now() >= self.deadline:
            raise StoreUnavailable("it did not answer the changes before this one in time")
        return before != (queue.view().revision, self._now())

    def _earlier_queue_entries(self, transaction: Transaction) -> list[str]:
        """Return the queue entries (tickets) of the earlier changes that compete with this transaction.

        Two changes compete if they write the same key. The oldest entry comes first.
        """
        view = self._queue.view()
        self._queue.given_up.intersection_update(view.turns)
        if not view.turns:
            return []
        own = view.revision_of_key(self._queue_entry_key) or view.revision + 1
        written = {operation.key for operation in transaction.operations}
        named = (ticket for ticket, text in view.turns.items() if written.intersection(text.split()))
        earlier = {ticket for ticket in named if view.revision_of_key(ticket) < own} - self._queue.given_up
        return sorted(earlier, key=lambda ticket: (view.revision_of_key(ticket), ticket))

    async def _write_queue_entry(self, transaction: Transaction) -> None:
        written = (operation.key for operation in transaction.operations)
        shared = " ".join(key for key in written if key in GUARDS or key.startswith(keys.LAST_ADDRESS))
        try:
            async with timeouts.timeout_at(self.deadline):
                self._lease = await self._store.grant(self._queue.timeout_s)
                put = Put(self._queue_entry_key, shared.encode(), self._lease)
                result = await self._store.commit(Transaction((), (put,)))
                await self._queue.until(lambda view: view.revision >= result.revision)
        except (TimeoutError, StoreError) as error:  # whatever became of the ticket, the change was not sent
            raise StoreUnavailable(str(error) or "it did not answer in time") from None

    def add_queue_entry_deletion(self, transaction: Transaction) -> Transaction:
        """Return the transaction, extended to delete this change's queue entry (ticket) from the store.

        It is unchanged if there is no entry, or if it already has the maximum number of operations.
        """
        if not self._lease or len(transaction.operations) >= OPERATIONS_MAX:
            return transaction
        return Transaction(transaction.compares, (*transaction.operations, Delete(self._queue_entry_key)))

    def record_success(self) -> None:
        """Record that this write was committed, which restarts the timeouts of writes queued behind it."""
        if self._has_lock:
            self._queue.moved_at = self._now()

    async def leave_queue(self) -> None:
        """Leave the queue of store changes: release the node's lock, and delete any entry in the store."""
        if self._has_lock:
            self._queue.lock.release()
        task = asyncio.current_task()
        if (
            self._lease
            and self._queue_entry_key in self._queue.view().turns
            and not (task and task.cancelling())
        ):
            with contextlib.suppress(TimeoutError, StoreError):  # then the lease expires
                async with timeouts.timeout_at(self.deadline):
                    await self._store.revoke(self._lease)


def _is_queue_entry_gone(ticket: str, view: View) -> bool:
    return ticket not in view.turns
