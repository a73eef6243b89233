"""The cache of snapshots keeps its bound. Its guests are fakes here."""

from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from shoal.engines.guest import snapshot_cache
from shoal.engines.guest.shrink import seeds_likely_to_fail_alike
from shoal.engines.guest.snapshot_cache import (
    SnapshotCache,
    SnapshotKey,
    boot_seed_for,
    max_snapshots_fitting_in_memory,
)
from tests.shoal.engines.guest.processes import until


class FakeMachine:
    def __init__(self, boot, *, takes_snapshot=False):
        self.takes_snapshot, self.is_running = takes_snapshot, False

    def start(self):
        self.is_running = True

    def queue_message(self, message):
        pass

    def close(self):
        self.is_running = False


@pytest.fixture
def cache(monkeypatch):
    monkeypatch.setattr(snapshot_cache, "GuestMachine", FakeMachine)
    monkeypatch.setattr(snapshot_cache, "max_snapshots_fitting_in_memory", lambda _: 2)
    yield (made := SnapshotCache())
    made.stop_idle_guests_of(None)


def used(cache, boot):
    with cache.borrow_guest(SnapshotKey(None, boot, "deploy")) as machine:
        return machine


def test_a_snapshot_serves_its_root_until_another_root_replaces_it(cache):
    first = used(cache, 1)
    assert used(cache, 1) is first
    second = used(cache, 2)
    assert (first.is_running, second.is_running) == (False, True)


@pytest.mark.parametrize(("owner", "deploy"), [(None, "another deploy"), ("another owner", "deploy")])
def test_the_same_boot_is_not_enough_to_share_a_snapshot(cache, owner, deploy):
    first = used(cache, 1)
    with cache.borrow_guest(SnapshotKey(owner, 1, deploy)) as second:
        assert second is not first
    cache.stop_idle_guests_of(owner)


@pytest.mark.parametrize("seed", [0, 3, 15, 40, 10**9, 700001200350019])
def test_the_seeds_of_a_shrink_candidate_share_the_snapshot_of_the_failure(seed):
    seeds = seeds_likely_to_fail_alike(seed)
    assert (seeds[0], len({*seeds}), {*map(boot_seed_for, seeds)}) == (seed, 6, {boot_seed_for(seed)})


def test_a_run_for_which_there_is_no_room_boots(cache):
    with ExitStack() as stack:
        machines = [stack.enter_context(cache.borrow_guest(SnapshotKey(None, 1, "deploy"))) for _ in range(3)]
    assert [machine.takes_snapshot for machine in machines] == [True, True, False]
    assert [machine.is_running for machine in machines] == [True, True, False]


def test_an_interrupted_guest_is_not_used_again(cache):
    with pytest.raises(KeyboardInterrupt), cache.borrow_guest(SnapshotKey(None, 1, "deploy")) as machine:
        raise KeyboardInterrupt
    assert used(cache, 1) is not machine
    assert not machine.is_running


def test_an_idle_snapshot_expires(cache, monkeypatch):
    monkeypatch.setattr(snapshot_cache, "IDLE_S", 0)
    machine = used(cache, 1)
    until(lambda: not machine.is_running)


def test_a_guest_that_does_not_fit_twice_gets_no_snapshot():
    assert max_snapshots_fitting_in_memory(SimpleNamespace(archive_bytes=1 << 50)) == 0


def test_the_seeds_of_each_root():
    assert [boot_seed_for(seed) for seed in (0, 3, 4, 15, 16, 35, 36, 99)] == [0, 0, 1, 1, 2, 2, 3, 4]
