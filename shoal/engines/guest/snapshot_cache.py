"""Caches running guests that hold a snapshot of the deployed system, so that runs need not boot again.

A guest boots, deploys, and takes a snapshot (patch/snapshot.c). It then plays one seed after another, each
from that snapshot. The available memory limits the number of such guests.

A guest learns a run's seed only after the snapshot, and a freshly booted guest gets the same messages. So a
run has the same result with or without a snapshot.
"""

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from shoal.engines.guest.machine import STALLS_US, BootConfig, GuestMachine
from shoal.engines.guest.messages import Deploy
from shoal.system.machine.room import available_memory_bytes

FIRST_ROOT_SEEDS = 4
SEED_PERIOD = len(STALLS_US) * 1_000_000
"""Seeds this far apart have the same root, and stall threads alike. So no root runs out of seeds."""
WORKING_BYTES = 1 << 30
"""The memory that a guest is expected to use in addition to its archives."""
IDLE_S = 120.0
"""An unused snapshot ends after this time, since nobody tells a worker of Dask that a search is over."""


def boot_seed_for(seed: int) -> int:
    """Return the seed for the boot and deployment phase of the run with the given ``seed``.

    Consecutive seeds share a boot seed, so that they can start from one snapshot. The groups grow in size:
    seeds 0 to 3 map to 0, seeds 4 to 15 to 1, seeds 16 to 35 to 2, and so on. A short search thus covers
    several different boots, while a long search spends little time booting.
    """
    return math.isqrt(seed % SEED_PERIOD // FIRST_ROOT_SEEDS)


@dataclass(frozen=True, slots=True)
class SnapshotKey:
    """The boot parameters and the Deploy message, which together determine a guest's snapshot."""

    owner: object
    """What owns the archive files of ``boot``."""
    boot: BootConfig
    deploy: Deploy


@dataclass(frozen=True, slots=True)
class _IdleGuest:
    root: SnapshotKey
    machine: GuestMachine
    expiry: threading.Timer


class SnapshotCache:
    """A thread-safe pool of running guests, each of which holds a snapshot of a deployed system.

    If no idle guest has the wanted snapshot, a new guest replaces the guest that has been idle longest. So
    the pool never has more guests than were in use at once. That suffices because consecutive seeds share a
    snapshot.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._idle: list[_IdleGuest] = []
        self._lent = 0
        self._capacity = 0

    @contextmanager
    def borrow_guest(self, root: SnapshotKey) -> Iterator[GuestMachine]:
        """Lend a guest from the pool to the caller, who must play exactly one complete run on it.

        ``root`` specifies how the guest is booted and what is deployed in it. An idle guest with a matching
        snapshot is reused. Otherwise a new guest starts, and takes a snapshot if there is enough memory. If
        the caller raises an exception, the guest is stopped.
        """
        machine = self._acquire_guest(root)
        try:
            if not machine.is_running:
                machine.start()
                machine.queue_message(root.deploy)
            yield machine
        except BaseException:
            machine.close()
            raise
        finally:
            self._release_guest(root, machine)

    def stop_idle_guests_of(self, owner: object) -> None:
        """Stop the idle guests that belong to ``owner``."""
        with self._lock:
            for idle in [idle for idle in self._idle if idle.root.owner is owner]:
                self._remove_idle_guest(idle).close()

    def _acquire_guest(self, root: SnapshotKey) -> GuestMachine:
        with self._lock:
            if not self._lent and not self._idle:
                self._capacity = max_snapshots_fitting_in_memory(root.boot)
            if self._lent >= self._capacity:
                return GuestMachine(root.boot)
            self._lent += 1
            for idle in self._idle:
                if idle.root == root:
                    return self._remove_idle_guest(idle)
            if self._idle:
                self._remove_idle_guest(self._idle[0]).close()
            return GuestMachine(root.boot, takes_snapshot=True)

    def _release_guest(self, root: SnapshotKey, machine: GuestMachine) -> None:
        if not machine.takes_snapshot:
            machine.close()
            return
        with self._lock:
            self._lent -= 1
            if machine.is_running:
                expiry = threading.Timer(IDLE_S, self._expire_idle_guest, [machine])
                expiry.daemon = True
                self._idle.append(_IdleGuest(root, machine, expiry))
                expiry.start()

    def _expire_idle_guest(self, machine: GuestMachine) -> None:
        with self._lock:
            for idle in [idle for idle in self._idle if idle.machine is machine]:
                self._remove_idle_guest(idle).close()

    def _remove_idle_guest(self, idle: _IdleGuest) -> GuestMachine:
        self._idle.remove(idle)
        idle.expiry.cancel()
        return idle.machine


def max_snapshots_fitting_in_memory(boot: BootConfig) -> int:
    """Estimate how many guest kernels, each with a snapshot, fit into the real machine's available memory.

    A snapshot is assumed to double a guest's memory use.
    """
    return available_memory_bytes() // (2 * (boot.archive_bytes + WORKING_BYTES))


SNAPSHOTS = SnapshotCache()
"""The cache that all experiments of this process share, so that one memory limit covers them all."""
