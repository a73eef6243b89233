"""Watches a prefix on etcd over a dedicated gRPC stream, and groups the events into one batch per revision.

Opening a watch checks that etcd still has the requested history. When the stream has been silent for a
second, the watch sends a progress request. If that gets no response, the stream counts as broken.
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from itertools import groupby
from typing import Any

import grpc.aio
from aetcd import rpc

from shoal.system.machine import timeouts

from .errors import HistoryCompacted, StoreError, StoreRevisionWentBack, StoreUnavailable
from .etcd_connection import BROKEN_STREAM_ERRORS, error_text
from .etcd_messages import decode_event, prefix_range
from .store import WatchEventBatch
from .watch_pacing import WatchPacer, merge_batches

CREATE_TIMEOUT_S = 2.0
"""How long etcd may take to open a watch."""

QUIET_S = 1.0
"""After this time without a message, send etcd a progress request."""

PROGRESS_TIMEOUT_S = 2.0
"""Timeout of the progress request. After it the watch counts as broken, even if TCP has not noticed."""

ONLY_WITH_LEADER = (("hasleader", "true"),)
"""Makes a member without a leader cancel the watch instead of going silent (etcd: v3rpc/interceptor.go)."""


class EtcdWatch(AsyncIterator[WatchEventBatch]):
    """An async iterator over the changes to an etcd key prefix, with one batch of events per revision.

    Call open() before iterating, and close() at the end.
    """

    def __init__(
        self,
        stub: rpc.WatchStub,
        prefix: str,
        revision: int,
        quiet_s: float = QUIET_S,
        pacer: WatchPacer | None = None,
    ) -> None:
        """Prepare to watch ``prefix`` from ``revision`` on. Raises ValueError if the revision is below 1."""
        if revision < 1:
            raise ValueError(f"there is no revision {revision}")
        self._stub, self._quiet_s = stub, quiet_s
        self._range = prefix_range(prefix)
        self._revision = revision
        """The first revision that has not been queued yet."""
        self._pacer = pacer or WatchPacer(lambda: 0.0)
        self._is_resting = False
        self._batches: deque[WatchEventBatch] = deque()
        self._unfinished: list[rpc.Event] = []
        self._reading: asyncio.Task[rpc.WatchResponse] | None = None
        self._ended: StoreError | None = None
        self._doubted: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Done if etcd has been doubted since its last message."""

    async def open(self, newest: Callable[[], Awaitable[int]]) -> None:
        """Open the watch on etcd, and wait until it is established. Raises StoreUnavailable.

        ``newest()`` fetches the etcd cluster's latest revision, to check whether etcd has lost its data.
        """
        etcd_revision = await self._create_stream(self._revision)
        if etcd_revision >= self._revision:
            # The watch begins in the past. etcd refuses history that was compacted, but not at exactly the
            # compacted revision: there it leaves out deletions (mvcc/key_index.go, compact). So ask for the
            # revision before as well: only if etcd still has that one is the history complete.
            self._call.cancel()
            await self._create_stream(max(self._revision - 1, 1))
        elif etcd_revision < self._revision - 1 and (etcd_revision := await newest()) < self._revision - 1:
            # The whole cluster is behind, not just this member: it never reached the revision seen before.
            self._ended = StoreRevisionWentBack(etcd_revision, self._revision)

    async def close(self) -> None:
        """Close the stream."""
        self._call.cancel()
        if self._reading is not None:
            await asyncio.gather(self._reading, return_exceptions=True)  # the result does not matter
            self._reading = None

    def end_with_error(self, error: StoreError) -> None:
        """Cancel the watch's stream, so that iterating raises ``error`` after the batches already queued."""
        self._ended = error
        self._call.cancel()

    def doubt(self) -> None:
        """Check that etcd answers after QUIET_S of silence, and not only after the longer ``quiet_s``."""
        if not self._doubted.done():
            self._doubted.set_result(None)

    async def __anext__(self) -> WatchEventBatch:
        while not self._batches:
            if self._ended is not None:
                raise self._ended
            if self._is_resting or (not self._unfinished and self._pacer.should_rest(self._revision - 1)):
                await self._rest()
            self._queue_batches(await self._next_response())
        return self._batches.popleft()

    # -- the stream -------------------------------------------------------------------------------

    async def _create_stream(self, start: int) -> int:
        """Open a gRPC watch stream that begins at revision ``start``, and return etcd's current revision."""
        key, range_end = self._range
        create = rpc.WatchCreateRequest(key=key, range_end=range_end, start_revision=start, fragment=True)
        self._call = self._stub.Watch(metadata=ONLY_WITH_LEADER, wait_for_ready=True)
        try:
            async with timeouts.timeout(CREATE_TIMEOUT_S):
                await self._call.write(rpc.WatchRequest(create_request=create))
                created = await self._call.read()
        except TimeoutError as error:
            raise StoreUnavailable("etcd did not open a watch in time") from error
        except BROKEN_STREAM_ERRORS as error:
            raise StoreUnavailable(f"etcd did not open a watch: {error_text(error)}") from error
        if created is grpc.aio.EOF or created.canceled:
            raise _error_for_ended_watch(created)
        return int(created.header.revision)

    async def _rest(self) -> None:
        """Close the stream for a while, and open it again where it has ended (watch_pacing.py)."""
        self._is_resting = True
        await self.close()
        await self._pacer.rest()
        if self._ended is not None:
            raise self._ended
        last = self._revision - 1  # open() explains why the stream begins one revision early
        if await self._create_stream(last) < last:
            self._ended = StoreUnavailable("etcd has gone back to an earlier revision")
            raise self._ended
        self._is_resting = False

    async def _next_response(self) -> rpc.WatchResponse:
        """Return the next message of etcd's watch stream.

        If the caller is cancelled, the pending read continues, and the next call returns its message.
        """
        if self._reading is None:
            self._reading = asyncio.ensure_future(self._call.read())  # noqa: TID251 - its result is read
        reading = self._reading
        await self._wait_while_trusted(reading)
        try:
            if not reading.done():
                await self._request_progress(reading)
            if reading.cancelled() or self._ended is not None:
                raise self._ended or StoreUnavailable("the watch is closed")
            response = reading.result()
        except TimeoutError as error:
            self._ended = StoreUnavailable("etcd has gone silent")
            raise self._ended from error
        except BROKEN_STREAM_ERRORS as error:
            self._ended = StoreUnavailable(f"the watch on etcd broke off: {error_text(error)}")
            raise self._ended from error
        self._reading = None
        if self._doubted.done():
            self._doubted = asyncio.get_running_loop().create_future()
        return response

    async def _wait_while_trusted(self, reading: asyncio.Task[rpc.WatchResponse]) -> None:
        """Wait for a message, or until the silence needs a check."""
        await asyncio.wait([reading], timeout=QUIET_S)
        if not reading.done() and self._quiet_s > QUIET_S:
            ends: list[asyncio.Future[Any]] = [reading, self._doubted]
            await asyncio.wait(ends, timeout=self._quiet_s - QUIET_S, return_when=asyncio.FIRST_COMPLETED)

    async def _request_progress(self, reading: asyncio.Task[rpc.WatchResponse]) -> None:
        """Check that etcd is alive: send it a progress request, and wait for any message on the stream.

        Raises TimeoutError. TCP alone would take minutes to notice a frozen server.
        """
        async with timeouts.timeout(PROGRESS_TIMEOUT_S):
            with contextlib.suppress(
                *BROKEN_STREAM_ERRORS
            ):  # it has just ended: the pending read has the error
                await self._call.write(rpc.WatchRequest(progress_request=rpc.WatchProgressRequest()))
            await asyncio.wait([reading])

    def _queue_batches(self, response: rpc.WatchResponse) -> None:
        """Queue the events of an etcd watch response, as one batch per revision.

        If etcd splits a revision over several responses, its events are held back until all have arrived.
        """
        if response is grpc.aio.EOF or response.canceled:
            self._ended = _error_for_ended_watch(response)
            raise self._ended
        self._unfinished.extend(response.events)
        revisions = [list(events) for _, events in groupby(self._unfinished, key=event_revision)]
        # etcd may fragment between any two events: the last revision may continue in the next response.
        self._unfinished = revisions.pop() if response.fragment and revisions else []
        batches = []
        for events in revisions:
            if event_revision(events[0]) >= self._revision:
                changes = sorted(map(decode_event, events), key=lambda change: change.key)
                batches.append(WatchEventBatch(event_revision(events[0]), tuple(changes)))
        self._pacer.count_revisions(len(batches))
        if batches:
            self._revision = batches[-1].revision + 1
            self._batches.extend([merge_batches(batches)] if self._pacer.is_flooded else batches)


def event_revision(message: rpc.Event) -> int:
    """Return the revision of a put or delete event."""
    return int(message.kv.mod_revision)


def _error_for_ended_watch(response: rpc.WatchResponse) -> StoreError:
    """Return the error for a watch that etcd has ended."""
    if response is grpc.aio.EOF:
        return StoreUnavailable("etcd has ended the watch")
    if response.compact_revision:
        return HistoryCompacted(response.compact_revision)
    return StoreUnavailable(f"etcd has ended the watch: {response.cancel_reason}")
