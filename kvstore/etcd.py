"""Implements the key-value Store protocol (store.py) on an etcd v3 cluster that many nodes share.

From the aetcd library it uses only the generated gRPC messages and stubs. The library's client does not
report when a write's outcome is unknown, and its watcher loses events when a connection breaks.
"""

import math
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from ipaddress import AddressValueError, IPv4Address
from typing import Any

import grpc
from aetcd import rpc

from . import etcd_space
from .errors import LeaseExpired, StoreError, StoreFull, StoreUnavailable, WriteOutcomeUnknown
from .etcd_connection import PING_S, EtcdConnection, EtcdOutOfSpace, EtcdRefused
from .etcd_listing import list_prefix
from .etcd_messages import (
    MATCHES_ALL,
    decode_compared_keys,
    decode_key_value,
    encode_key,
    encode_transaction,
)
from .etcd_watch import QUIET_S, EtcdWatch
from .store import CommitResult, KeyValue, PrefixSnapshot, Put, Transaction, WatchEventBatch
from .watch_pacing import WatchPacer

CALL_TIMEOUT_S = 2.0


class EtcdStore:
    """A key-value Store (kvstore/store.py) that is backed by an etcd cluster.

    The first call starts gRPC, after which the process must not fork. A read, or a page of a list, takes at
    most ``call_timeout_s``. A write may take that long to connect, and that long again for the response.
    """

    def __init__(
        self,
        endpoints: Sequence[str],
        call_timeout_s: float = CALL_TIMEOUT_S,
        credentials: Callable[[], Any] = lambda: None,
        idle_pause_s: float = 0.0,
        watch_rest_s: Callable[[], float] = lambda: 0.0,
        ping_s: float = PING_S,
    ) -> None:
        """Configure the client without connecting yet. Raises ValueError for invalid endpoints.

        Each endpoint is "host:port". If there are several, their hosts must be IPv4 addresses.
        ``credentials()`` returns gRPC credentials, or None without TLS. When it returns a different object,
        the certificates have changed, and the client opens a new connection.
        ``idle_pause_s`` is the least time between checks that a silent etcd still answers, until doubt().
        With ``watch_rest_s()``, a busy watch rests so long, and then joins revisions (watch_pacing.py).
        A connection is closed if etcd answers no ping within ``ping_s``.
        """
        self._target = grpc_target(endpoints)
        self._name = f"etcd at {', '.join(endpoints)}"
        self._timeout_s = call_timeout_s
        self._quiet_s = max(QUIET_S, idle_pause_s)
        self._credentials, self._ping_s = credentials, ping_s
        self._connection: EtcdConnection | None = None
        self._former_connection: EtcdConnection | None = None
        """The connection before the last change of certificates: watches may still use it."""
        self._closed = False
        self._pacer = WatchPacer(watch_rest_s)
        self._watches: dict[EtcdWatch, None] = {}
        self._space = etcd_space.EtcdSpaceReclaimer(tuple(endpoints), self._connect_for_maintenance)

    async def get(self, key: str) -> KeyValue | None:
        etcd = self._current_connection()
        answer = await etcd.call_idempotent(etcd.kv.Range, rpc.RangeRequest(key=encode_key(key)))
        return decode_key_value(answer.kvs[0]) if answer.kvs else None

    async def list(self, prefix: str) -> PrefixSnapshot:
        listed = await list_prefix(self._current_connection(), prefix)
        self._pacer.await_revision(listed.revision)
        return listed

    async def commit(self, transaction: Transaction) -> CommitResult:
        """Apply the transaction. If etcd has reached its quota, make room and try once more."""
        try:
            return await self._commit_once(transaction)
        except EtcdOutOfSpace:
            if not await self._space.make_room(self._current_connection()):
                raise
        try:
            result = await self._commit_once(transaction)
        except EtcdOutOfSpace as full:
            return await self._commit_without_room(transaction, full)
        if not result.succeeded and transaction.operations:
            raise WriteOutcomeUnknown(f"{self._name} was full")  # it may conflict with its own first attempt
        return result

    async def _commit_without_room(self, transaction: Transaction, full: EtcdOutOfSpace) -> CommitResult:
        """Apply a transaction that only deletes. Refuse any other with StoreFull, if it has had no effect."""
        written = {put.key for put in transaction.operations if isinstance(put, Put)}
        try:
            await self._space.note_still_full(self._current_connection())
            current = {compare.key: await self.get(compare.key) for compare in transaction.compares}
        except StoreError:
            raise full from None
        if not written:
            return await etcd_space.delete_separately(self._current_connection(), transaction, current)
        for compare in transaction.compares:
            if compare.key in written and etcd_space.modified_at(current[compare.key]) == compare.modified:
                raise StoreFull(f"{self._name} has reached its quota")
        raise full

    def _connect_for_maintenance(self, endpoint: str) -> EtcdConnection:
        return EtcdConnection(endpoint, self._name, etcd_space.MAINTENANCE_TIMEOUT_S, self._credentials())

    async def _commit_once(self, transaction: Transaction) -> CommitResult:
        etcd = self._current_connection()
        # A transaction without operations changes nothing, so its outcome is never unknown.
        call = etcd.call_mutating if transaction.operations else etcd.call_idempotent
        try:
            answer = await call(etcd.kv.Txn, encode_transaction(transaction))
        except EtcdRefused as refused:
            leases = [put.lease for put in transaction.operations if isinstance(put, Put) and put.lease]
            if refused.code is grpc.StatusCode.NOT_FOUND and leases:
                raise LeaseExpired(leases[0]) from refused
            raise
        self._pacer.await_revision(answer.header.revision)
        current = {} if answer.succeeded else decode_compared_keys(transaction, answer)
        return CommitResult(answer.succeeded, answer.header.revision, current)

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[AsyncIterator[WatchEventBatch]]:
        watch = EtcdWatch(self._current_connection().watch, prefix, revision, self._quiet_s, self._pacer)
        self._watches[watch] = None
        try:
            await watch.open(self._newest_revision)
            yield watch
        finally:
            del self._watches[watch]
            await watch.close()

    async def grant(self, ttl_s: float) -> int:
        """Create a lease. etcd rounds the TTL up to whole seconds, and to at least 1.5 election timeouts."""
        if not ttl_s > 0:
            raise ValueError(f"a lease must live longer than {ttl_s} s")
        etcd = self._current_connection()
        request = rpc.LeaseGrantRequest(TTL=math.ceil(ttl_s))
        try:
            answer = await etcd.call_mutating(etcd.lease.LeaseGrant, request)
        except EtcdOutOfSpace:
            if not await self._space.make_room(self._current_connection()):
                raise
            answer = await etcd.call_mutating(etcd.lease.LeaseGrant, request)
        return int(answer.ID)

    async def renew(self, lease: int) -> None:
        etcd = self._current_connection()
        answer = await etcd.call_streaming_rpc_once(
            etcd.lease.LeaseKeepAlive, rpc.LeaseKeepAliveRequest(ID=lease)
        )
        if answer.TTL <= 0:
            raise LeaseExpired(lease)

    async def revoke(self, lease: int) -> None:
        etcd = self._current_connection()
        try:
            await etcd.call_mutating(etcd.lease.LeaseRevoke, rpc.LeaseRevokeRequest(ID=lease))
        except EtcdRefused as refused:
            if refused.code is not grpc.StatusCode.NOT_FOUND:
                raise

    async def compact(self, revision: int) -> None:
        etcd = self._current_connection()
        try:
            await etcd.call_idempotent(etcd.kv.Compact, rpc.CompactionRequest(revision=revision))
        except EtcdRefused as refused:
            newest_revision = await self._newest_revision()
            if refused.code is not grpc.StatusCode.OUT_OF_RANGE:
                raise
            if revision > newest_revision:
                raise StoreError(
                    f"cannot compact up to revision {revision}: the store stands at {newest_revision}"
                ) from refused

    async def close(self) -> None:
        self._closed = True
        self._space.cancel()
        for watch in self._watches:
            watch.end_with_error(StoreUnavailable(f"the connection to {self._name} is closed"))
        for connection in (self._connection, self._former_connection):
            if connection is not None:
                await connection.close()

    def doubt(self) -> None:
        """Have the watches check that etcd answers, in spite of ``idle_pause_s``."""
        for watch in self._watches:
            watch.doubt()

    def _current_connection(self) -> EtcdConnection:
        if self._closed:
            raise StoreUnavailable(f"the connection to {self._name} is closed")
        credentials = self._credentials()
        if self._connection is None or self._connection.credentials is not credentials:
            self._former_connection = self._connection
            self._connection = EtcdConnection(
                self._target, self._name, self._timeout_s, credentials, self._quiet_s, self._ping_s
            )
            self._connection.on_timeout = self.doubt
        return self._connection

    async def _newest_revision(self) -> int:
        """Return the newest revision of the whole etcd cluster, not that of one member that lags behind."""
        etcd = self._current_connection()
        answer = await etcd.call_idempotent(etcd.kv.Range, rpc.RangeRequest(key=MATCHES_ALL, count_only=True))
        return int(answer.header.revision)


def grpc_target(endpoints: Sequence[str]) -> str:
    """Convert etcd's "host:port" endpoints to a gRPC target string. Raises ValueError if they are invalid."""
    if not endpoints:
        raise ValueError("etcd needs at least one endpoint, as host:port")
    for endpoint in endpoints:
        host, colon, port = endpoint.rpartition(":")
        if not (host and colon and port.isdecimal()):
            raise ValueError(f"{endpoint!r} is no endpoint of etcd: write host:port")
        if len(endpoints) > 1:
            try:
                IPv4Address(host)
            except AddressValueError:
                raise ValueError(
                    f"{endpoint!r}: of several endpoints, each must be an IPv4 address"
                ) from None
    return endpoints[0] if len(endpoints) == 1 else f"ipv4:{','.join(endpoints)}"
