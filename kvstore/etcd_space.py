"""Makes room in an etcd that has reached its quota (etcd.io, "Maintenance").

Such an etcd raises the alarm NOSPACE, and refuses writes until somebody disarms it. Deleted and replaced
values keep their space until the history is compacted, and each member's file is defragmented.
"""

import asyncio
import contextlib
import math
from collections.abc import Callable, Sequence

from aetcd import rpc

from shoal.system.machine import timeouts

from .errors import StoreError
from .etcd_connection import EtcdConnection, EtcdRefused
from .etcd_messages import MATCHES_ALL, encode_key
from .store import CommitResult, KeyValue, Transaction

MAINTENANCE_TIMEOUT_S = 300.0
"""A defragmentation copies the whole database."""
FUTILE_S = 60.0
"""How long a shrinking that has not helped is not repeated, unless keys are deleted. It stalls etcd."""


class EtcdSpaceReclaimer:
    """Frees the space of an etcd for one client, one attempt at a time.

    ``connect`` opens a connection to one of the ``endpoints``, with MAINTENANCE_TIMEOUT_S.
    """

    def __init__(self, endpoints: Sequence[str], connect: Callable[[str], EtcdConnection]) -> None:
        self._endpoints, self._connect = endpoints, connect
        self._attempt: asyncio.Task[bool] | None = None
        self._keys = 0
        """The number of keys at the last attempt."""
        self._futile_until = -math.inf

    async def make_room(self, etcd: EtcdConnection) -> bool:
        """Discard the history, shrink the files and disarm the alarm. Return False if etcd has failed.

        The work outlasts a caller that gives up.
        """
        if self._attempt is None or self._attempt.done():
            self._attempt = asyncio.ensure_future(self._try(etcd))  # noqa: TID251 - its result is read
        await asyncio.wait([attempt := self._attempt])
        return not attempt.cancelled() and attempt.result()

    async def note_still_full(self, etcd: EtcdConnection) -> None:
        """Note that a write has not fitted in spite of that, and let smaller writes in. Raises StoreError."""
        self._futile_until = timeouts.now() + FUTILE_S
        await _disarm_alarm(etcd)

    def cancel(self) -> None:
        """End the attempt that is under way."""
        if self._attempt is not None:
            self._attempt.cancel()

    async def _try(self, etcd: EtcdConnection) -> bool:
        try:
            newest = await _count_keys(etcd)
            if newest.count < self._keys or timeouts.now() > self._futile_until:
                await self._shrink_members(newest.header.revision)
            self._keys = newest.count
            await _disarm_alarm(etcd)
        except StoreError:
            return False
        return True

    async def _shrink_members(self, revision: int) -> None:
        for endpoint in self._endpoints:
            member = self._connect(endpoint)
            try:
                with contextlib.suppress(StoreError):  # the others can go on without this member
                    await _shrink_member(member, revision)
            finally:
                await member.close()
        self._futile_until = -math.inf


async def _count_keys(etcd: EtcdConnection) -> rpc.RangeResponse:
    request = rpc.RangeRequest(key=MATCHES_ALL, range_end=MATCHES_ALL, count_only=True)
    return await etcd.call_idempotent(etcd.kv.Range, request)


async def _shrink_member(member: EtcdConnection, revision: int) -> None:
    # Unlike a read, this fails at once if the member is down.
    await member.call_if_reachable(member.maintenance.Status, rpc.StatusRequest())
    with contextlib.suppress(EtcdRefused):  # it is compacted already
        await member.call_idempotent(
            member.kv.Compact, rpc.CompactionRequest(revision=revision, physical=True)
        )
    await member.call_idempotent(member.maintenance.Defragment, rpc.DefragmentRequest())


async def _disarm_alarm(etcd: EtcdConnection) -> None:
    """Let etcd accept the writes that fit into its quota again. Raises StoreError."""
    raised = await etcd.call_idempotent(etcd.maintenance.Alarm, rpc.AlarmRequest(action=rpc.AlarmRequest.GET))
    for alarm in raised.alarms:
        if alarm.alarm == rpc.NOSPACE:
            request = rpc.AlarmRequest(
                action=rpc.AlarmRequest.DEACTIVATE, memberID=alarm.memberID, alarm=alarm.alarm
            )
            await etcd.call_idempotent(etcd.maintenance.Alarm, request)


async def delete_separately(
    etcd: EtcdConnection, transaction: Transaction, current: dict[str, KeyValue | None]
) -> CommitResult:
    """Apply a transaction of deletions key by key, if the keys in ``current`` meet its conditions.

    This is not atomic, but it is the only way out for an etcd 3.4 whose present values exceed its quota:
    that version then refuses every transaction. Raises StoreError.
    """
    answer = await _count_keys(etcd)
    if any(modified_at(current[compare.key]) != compare.modified for compare in transaction.compares):
        return CommitResult(False, answer.header.revision, current)
    for deletion in transaction.operations:
        request = rpc.DeleteRangeRequest(key=encode_key(deletion.key))
        answer = await etcd.call_mutating(etcd.kv.DeleteRange, request)
    return CommitResult(True, answer.header.revision)


def modified_at(item: KeyValue | None) -> int:
    """Return the revision of a key's last change, as a Compare has it."""
    return 0 if item is None else item.modified
