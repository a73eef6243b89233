"""Keeps a node's etcd lease from expiring merely because the machine is overloaded.

The lease gets a much longer TTL in etcd than the node asked for. If a fault stops the renewals, Shoal revokes
the lease itself after the requested TTL. This module does so for a running node whose renewals are blocked.
For a dead or paused node, the supervisor process that started it does so
(shoal/cluster/live/lease_expiry.py).

This applies only to nodes that have a supervisor, and only to the stores of their own cluster.
"""

import asyncio
import contextlib
import math
import os
import signal
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from weakref import WeakSet

import msgspec

from shoal.kvstore.errors import LeaseExpired, StoreError
from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.etcd_connection import PING_S
from shoal.kvstore.store import Store
from shoal.kvstore.wrapper import StoreWrapper
from shoal.system.machine import timeouts

from ..config import NodeConfig
from ..tasks import TaskScope, report_unexpected_exception

FOLDER = "leases"
"""A folder in the node's directory, with a LeaseRevocationInfo file named PID-LEASE for each lease."""
RESTING_HOSTS_MIN, REST_S_PER_HOST = 16, 0.015
PATIENT_HOSTS_MIN, PING_S_PER_HOST = 51, 0.15
"""etcd shares the machine with all hosts. A new connection would have to fetch all that was under way."""
STORE_IS_STALLED = signal.SIGWINCH
"""Tells a node to check its store now. A node that has no handler yet ignores this signal."""
TICKS = 10
"""A TTL is measured as this many sleeps, so that a stall of any length counts as only one sleep."""

_open_stores: WeakSet[StallTolerantLeaseStore] = WeakSet()


class LeaseRevocationInfo(msgspec.Struct, frozen=True):
    """An etcd lease's id and TTL, and the addresses of the etcd that granted it.

    A node saves this in a file, so that its parent process can revoke the lease if the node dies or is
    paused.
    """

    lease: int
    ttl_s: int
    store: tuple[str, ...]


@dataclass(slots=True)
class _LeaseRenewalState:
    ttl_s: int
    ticks: int = 0
    """The number of ticks since the last renewal."""
    renewals: int = 0
    """The number of renewals in flight to etcd."""
    renewed_at: float = -math.inf
    confirmed_at: float = -math.inf
    """When the last renewal that etcd has confirmed began."""
    first_half: asyncio.Timeout | None = None
    """Ends half a TTL after the last renewal. Renewals postpone it, so a punctual node needs no ticks."""


def lease_ttl_margin_s() -> float:
    """Return how many seconds to add to an etcd lease's TTL, so that it survives a stall of the machine."""
    return timeouts.HANG_S * timeouts.timeout_scale_factor()


def watch_rest_s(config: NodeConfig) -> float:
    """Return how long a node's watch rests in a flood of changes, which grows with the cluster."""
    if config.role == "manager" or len(config.neighbors) < RESTING_HOSTS_MIN:
        return 0.0
    return REST_S_PER_HOST * len(config.neighbors)


def ping_timeout_s(config: NodeConfig) -> float:
    """Return after how long a node leaves a silent member of etcd, which grows in a large cluster."""
    hosts = len(config.neighbors) + 1
    return PING_S_PER_HOST * hosts if hosts >= PATIENT_HOSTS_MIN else PING_S


def open_store(
    config: NodeConfig, endpoints: tuple[str, ...], credentials: Callable[[], Any], supervisor: int
) -> Store:
    """Create a client for a swarm's etcd. Raises ValueError if ``endpoints`` is invalid.

    ``supervisor`` is the PID of the process that supervises this node, or 0 if there is none. If there is
    one, and the etcd belongs to the node's own cluster, the client keeps its leases from expiring merely
    because the machine is overloaded.
    """
    connect = partial(
        EtcdStore,
        endpoints,
        credentials=credentials,
        watch_rest_s=partial(watch_rest_s, config),
        ping_s=ping_timeout_s(config),
    )
    first, _, third, _ = config.underlay_address.split(".")
    block = f"{first}.0.{third}"  # the stores lie there also for the hosts in 127.1.K.0/24
    if supervisor and all(endpoint.startswith(f"{block}.") for endpoint in endpoints):
        # The kernel closes the connection to a local etcd that ends. But a member can also lose its leader.
        pause_s = config.idle_pause_s if len(endpoints) == 1 else 0.0
        etcd = connect(idle_pause_s=pause_s)
        store = StallTolerantLeaseStore(
            etcd, endpoints, config.directory / FOLDER, lambda: os.getppid() == supervisor, pause_s
        )
        store.on_doubt = etcd.doubt
        _open_stores.add(store)
        return store
    return connect()


def doubt_stores() -> None:
    """Have this process check its stores soon, because the supervisor has seen an etcd stall."""
    for store in _open_stores:
        store.doubt()


class StallTolerantLeaseStore(StoreWrapper):
    """A store wrapper whose leases do not expire merely because the machine is overloaded.

    Time counts towards a lease's TTL only while this process is running and is not waiting for etcd to answer
    a renewal. For ``pause_s`` after a renewal in etcd, punctual renewals are only counted here.
    """

    def __init__(
        self,
        inner: Store,
        endpoints: tuple[str, ...],
        folder: Path,
        is_supervised: Callable[[], bool],
        pause_s: float = 0.0,
    ) -> None:
        super().__init__(inner)
        self._endpoints, self._folder, self._is_supervised = endpoints, folder, is_supervised
        self._pause_s = min(pause_s, lease_ttl_margin_s() / 2)  # the rest of the margin is for stalls
        self._held: dict[int, _LeaseRenewalState] = {}
        self._tasks = TaskScope(report_unexpected_exception)
        self.on_doubt: Callable[[], None] = lambda: None

    def doubt(self) -> None:
        """End the pause, so that the next renewal shows whether etcd answers."""
        for held in self._held.values():
            held.confirmed_at = -math.inf
        self.on_doubt()

    async def grant(self, ttl_s: float) -> int:
        if self._is_supervised() and ttl_s > 0:
            lease = await self._inner.grant(ttl_s + lease_ttl_margin_s())
            note = LeaseRevocationInfo(lease, math.ceil(ttl_s), self._endpoints)  # etcd rounds up, too
            with contextlib.suppress(OSError):  # without a note, only a short TTL notices a death
                self._folder.mkdir(exist_ok=True)
                self._revocation_file_path(lease).write_bytes(msgspec.json.encode(note))
                if not self._tasks.is_closed:
                    self._held[lease] = _LeaseRenewalState(note.ttl_s)
                    self._tasks.start(self._revoke_when_expired(note, self._held[lease]), "expiry of a lease")
                return lease
        return await self._inner.grant(ttl_s)

    async def renew(self, lease: int) -> None:
        if (held := self._held.get(lease)) is None:
            self.on_doubt()  # there may be no supervisor that would tell of a stall
            return await self._inner.renew(lease)
        if held.ticks >= TICKS or not self._is_supervised():
            raise LeaseExpired(lease)
        now = asyncio.get_running_loop().time()
        if now - held.renewed_at >= held.ttl_s:  # if the node was paused, the supervisor has revoked it
            held.confirmed_at = -math.inf
        held.ticks, held.renewed_at = 0, now
        if held.first_half is not None and not held.first_half.expired():
            held.first_half.reschedule(now + held.ttl_s / 2)
        if now - held.confirmed_at < self._pause_s:
            return None
        held.renewals += 1
        try:
            await self._inner.renew(lease)
            held.confirmed_at = now
        finally:
            held.renewals -= 1

    async def close(self) -> None:
        await self._tasks.close()
        await self._inner.close()

    def _revocation_file_path(self, lease: int) -> Path:
        return self._folder / f"{os.getpid()}-{lease:x}"

    async def _revoke_when_expired(self, note: LeaseRevocationInfo, held: _LeaseRenewalState) -> None:
        now = asyncio.get_running_loop().time
        while held.ticks < TICKS:
            if (half_at := held.renewed_at + note.ttl_s / 2) > now():
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout_at(half_at) as held.first_half:
                        await asyncio.Event().wait()
                held.first_half = None
                if held.renewed_at + note.ttl_s / 2 <= now() and not held.renewals:
                    held.ticks = TICKS // 2
                continue
            await asyncio.sleep(note.ttl_s / TICKS)
            if not held.renewals:
                held.ticks += 1
        await revoke(self._inner, note.lease, self._revocation_file_path(note.lease))
        del self._held[note.lease]


async def revoke(store: Store, lease: int, note: Path) -> None:
    """Revoke an etcd lease, and then delete ``note``, the file that describes the lease.

    If etcd reports an error, the revocation is retried until a timeout expires.
    """
    deadline = timeouts.Deadline()
    while not deadline.is_over():  # then etcd ends it by itself
        try:
            await store.revoke(lease)
            break
        except StoreError:
            await asyncio.sleep(timeouts.STEP_S)
    with contextlib.suppress(OSError):
        note.unlink()  # noqa: ASYNC240 - a small local file
