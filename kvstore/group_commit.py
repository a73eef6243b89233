"""Merges concurrent transactions into a single transaction, so that they share a call and a revision.

A call to etcd, and its watch event on every node, cost more than the keys in them. A transaction is sent at
once if no other is in flight. Transactions that arrive meanwhile form the next group. Each has the outcome
that it would have had alone, in the order of arrival. A transaction that waits behind a slow group is sent
separately: it would otherwise pay the store's latency twice, and miss a deadline that it could have met.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from .errors import StoreError, WriteOutcomeUnknown
from .store import CommitResult, Store, Transaction

WAIT_S_MAX = 0.5
"""How long a transaction waits for its group to be sent, before it is sent separately."""


@dataclass(slots=True, eq=False)
class _PendingCommit:
    transaction: Transaction
    outcome: CommitResult | StoreError | None = None
    is_in_flight: bool = False


class TransactionBatcher:
    """Merges concurrent transactions into groups, and commits each group to a store as one transaction.

    The transactions must not use leases. One group is in flight at a time. The callback ``pace`` throttles
    the commits: it is called with the previous group's revision, and the next group keeps collecting
    transactions until the callback returns.
    """

    def __init__(self, store: Store, pace: Callable[[int], Awaitable[None]]) -> None:
        self._pace = pace
        self._revision = 0
        self._store = store
        self._waiting: dict[_PendingCommit, None] = {}
        self._sending = asyncio.Lock()

    async def commit(self, transaction: Transaction) -> CommitResult:
        """Commit a transaction, merged with concurrent transactions if possible, and return its result."""
        own = _PendingCommit(transaction)
        self._waiting[own] = None
        try:
            while own.outcome is None:
                if await self._try_acquire_send_lock():
                    try:
                        while own.outcome is None:
                            await self._commit_waiting_transactions()
                    finally:
                        self._sending.release()
                elif not own.is_in_flight:
                    break
        finally:
            del self._waiting[own]
        if own.outcome is None:
            return await self._store.commit(transaction)
        if isinstance(own.outcome, StoreError):
            raise own.outcome
        return own.outcome

    async def _try_acquire_send_lock(self) -> bool:
        """Acquire the lock for sending a group of transactions to the store; return False on a timeout."""
        try:
            async with asyncio.timeout(WAIT_S_MAX):
                return await self._sending.acquire()
        except TimeoutError:
            return False

    async def _commit_waiting_transactions(self) -> None:
        await self._pace(self._revision)
        group: list[_PendingCommit] = []
        merged = Transaction()
        for pending in self._waiting:
            if pending.outcome is not None:
                continue
            if (longer := _merge_transactions(merged, pending.transaction)) is None:
                break
            merged = longer
            group.append(pending)
            pending.is_in_flight = True
        outcome: CommitResult | StoreError = WriteOutcomeUnknown("it did not answer in time")  # if cancelled
        try:
            outcome = await self._store.commit(merged)
            self._revision = outcome.revision if outcome.succeeded else 0
        except StoreError as error:
            outcome = error
        finally:
            for pending in group:
                pending.is_in_flight = False
            if isinstance(outcome, CommitResult) and not outcome.succeeded:
                # A transaction fails only if its own compares failed. The others go with the next group.
                group = [
                    pending for pending in group if _has_failed_compare(pending.transaction, outcome)
                ] or group
            for pending in group:
                pending.outcome = outcome


def _merge_transactions(first: Transaction, second: Transaction) -> Transaction | None:
    """Merge two transactions into one, or return None if they must be committed separately.

    They cannot be merged if ``second`` has a condition on a key that ``first`` writes, or if the merged
    transaction would be too large.
    """
    operations = {operation.key: operation for operation in first.operations}
    if any(compare.key in operations for compare in second.compares):
        return None
    operations |= {operation.key: operation for operation in second.operations}
    try:
        return Transaction(tuple(dict.fromkeys(first.compares + second.compares)), tuple(operations.values()))
    except ValueError:
        return None


def _has_failed_compare(transaction: Transaction, result: CommitResult) -> bool:
    compared = ((compare, result.current.get(compare.key)) for compare in transaction.compares)
    return any(compare.modified != (item.modified if item else 0) for compare, item in compared)
