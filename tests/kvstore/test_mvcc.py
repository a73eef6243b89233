"""VersionedKeyValueState against a naive model that keeps every revision of everything for ever."""

from dataclasses import dataclass

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, invariant, multiple, rule

from shoal.kvstore.errors import HistoryCompacted, LeaseExpired, StoreError, StoreRevisionWentBack
from shoal.kvstore.mvcc import FIRST_REVISION, HISTORY_BATCHES_MAX, VersionedKeyValueState
from shoal.kvstore.store import (
    OPERATIONS_MAX,
    VALUE_BYTES_MAX,
    CommitResult,
    Compare,
    Delete,
    KeyChangeEvent,
    KeyValue,
    PrefixSnapshot,
    Put,
    Transaction,
    WatchEventBatch,
    absent,
)

KEYS = ("", "a", "a/", "a/1", "a/2", "a0", "b", "é", "\uffff", "\U0001f433")
keys = st.sampled_from(KEYS[1:])
prefixes = st.sampled_from(KEYS)
seconds = st.integers(0, 12).map(lambda quarters: quarters / 4)


class Model(RuleBasedStateMachine):
    """The model: a list of all states there ever were, and a table of leases."""

    leases = Bundle("leases")

    @initialize()
    def start(self) -> None:
        self.mvcc = VersionedKeyValueState()
        self.now = 0.0
        self.states: list[dict[str, KeyValue]] = [{}, {}]  # by revision, from 0
        self.deadlines: dict[int, tuple[float, float]] = {}
        self.compacted = 0

    @property
    def items(self) -> dict[str, KeyValue]:
        return self.states[-1]

    @property
    def revision(self) -> int:
        return len(self.states) - 1

    def living(self, lease: int) -> bool:
        return lease in self.deadlines and self.deadlines[lease][0] > self.now

    def step(self, changes: dict[str, KeyValue | None]) -> WatchEventBatch | None:
        """The model's next state; changes that change nothing make none."""
        real = {key: item for key, item in sorted(changes.items()) if item or key in self.items}
        if not real:
            return None
        after = {**self.items, **real}
        self.states.append({key: item for key, item in after.items() if item})
        return WatchEventBatch(self.revision, tuple(KeyChangeEvent(key, item) for key, item in real.items()))

    def end_lease(self, lease: int) -> WatchEventBatch | None:
        del self.deadlines[lease]
        return self.step({key: None for key, item in self.items.items() if item.lease == lease})

    @rule(
        compared=st.lists(st.tuples(keys, st.sampled_from((0, 0, 0, 1, -1))), max_size=3),
        operations=st.dictionaries(keys, st.one_of(st.none(), st.binary(max_size=2)), max_size=4),
        lease=st.one_of(st.just(0), leases),
    )
    def apply(self, compared: list[tuple[str, int]], operations: dict[str, bytes | None], lease: int) -> None:
        standing = {key: self.items[key].modified if key in self.items else 0 for key, _ in compared}
        compares = tuple(Compare(key, max(0, standing[key] + error)) for key, error in compared)
        holds = all(standing[compare.key] == compare.modified for compare in compares)
        transaction = Transaction(
            compares,
            tuple(
                Delete(key) if value is None else Put(key, value, lease) for key, value in operations.items()
            ),
        )
        puts = [key for key, value in operations.items() if value is not None]
        if holds and lease and puts and not self.living(lease):
            with pytest.raises(LeaseExpired):
                self.mvcc.apply_transaction(transaction, self.now)
            return
        result, batch = self.mvcc.apply_transaction(transaction, self.now)
        if not holds:
            assert batch is None
            assert result == CommitResult(
                False, self.revision, {compare.key: self.items.get(compare.key) for compare in compares}
            )
            return
        following = self.revision + 1
        expected: dict[str, KeyValue | None] = {}
        for key, value in operations.items():
            created = self.items[key].created if key in self.items else following
            expected[key] = None if value is None else KeyValue(key, value, created, following, lease)
        assert batch == self.step(expected)
        assert result == CommitResult(True, self.revision)

    @rule(target=leases, ttl_s=seconds)
    def grant(self, ttl_s: float) -> object:
        if ttl_s == 0:
            with pytest.raises(ValueError, match="longer"):
                self.mvcc.grant_lease(ttl_s, self.now)
            return multiple()
        lease = self.mvcc.grant_lease(ttl_s, self.now)
        assert lease not in self.deadlines
        self.deadlines[lease] = (self.now + ttl_s, ttl_s)
        return lease

    @rule(lease=leases)
    def renew(self, lease: int) -> None:
        if self.living(lease):
            self.mvcc.renew_lease(lease, self.now)
            _, ttl_s = self.deadlines[lease]
            self.deadlines[lease] = (self.now + ttl_s, ttl_s)
        else:
            with pytest.raises(LeaseExpired):
                self.mvcc.renew_lease(lease, self.now)

    @rule(lease=leases)
    def revoke(self, lease: int) -> None:
        batch = self.mvcc.revoke_lease(lease)
        assert batch == (self.end_lease(lease) if lease in self.deadlines else None)

    @rule(passed=seconds)
    def time_passes(self, passed: float) -> None:
        self.now += passed
        due = sorted((deadline, lease) for lease, (deadline, _) in self.deadlines.items())
        batches = [self.end_lease(lease) for deadline, lease in due if deadline <= self.now]
        assert list(self.mvcc.expire_leases(self.now)) == [batch for batch in batches if batch]

    @rule(back=st.integers(-1, 3))
    def compact(self, back: int) -> None:
        revision = self.revision - back
        if revision > self.revision:
            with pytest.raises(StoreError, match="cannot compact"):
                self.mvcc.compact(revision)
        else:
            self.mvcc.compact(revision)
            self.compacted = max(self.compacted, revision)

    @rule(prefix=prefixes, back=st.integers(-3, 6))
    def look_back(self, prefix: str, back: int) -> None:
        revision = self.revision - back
        if revision < 1:
            with pytest.raises(ValueError, match="no revision"):
                self.mvcc.batches_since(prefix, revision)
        elif revision > self.revision + 1:
            with pytest.raises(StoreRevisionWentBack):
                self.mvcc.batches_since(prefix, revision)
        elif max(revision, 2) <= self.compacted:
            with pytest.raises(HistoryCompacted) as caught:
                self.mvcc.batches_since(prefix, revision)
            assert caught.value.revision == self.compacted
        else:
            assert self.mvcc.batches_since(prefix, revision) == self.differences(prefix, revision)

    def differences(self, prefix: str, revision: int) -> list[WatchEventBatch]:
        """What has changed from state to state, seen from outside."""
        batches = []
        for later in range(max(revision, 2), self.revision + 1):
            before, after = self.states[later - 1], self.states[later]
            changed = [key for key in sorted({*before, *after}) if before.get(key) != after.get(key)]
            events = tuple(KeyChangeEvent(key, after.get(key)) for key in changed if key.startswith(prefix))
            if events:
                batches.append(WatchEventBatch(later, events))
        return batches

    @invariant()
    def the_same_stands(self) -> None:
        if not hasattr(self, "mvcc"):
            return
        assert self.mvcc.revision == self.revision
        for prefix in KEYS:
            below = [item for key, item in sorted(self.items.items()) if key.startswith(prefix)]
            assert self.mvcc.list_prefix(prefix) == PrefixSnapshot(self.revision, tuple(below))
        assert all(self.mvcc.get(key) == self.items.get(key) for key in KEYS)
        assert self.mvcc.next_lease_expiry() == min((end for end, _ in self.deadlines.values()), default=None)


TestAgainstTheModel = Model.TestCase


def put(key: str, value: bytes = b"", lease: int = 0) -> Transaction:
    """Set one key."""
    return Transaction(operations=(Put(key, value, lease),))


def test_history_compacts_itself_beyond_its_bound() -> None:
    machine = VersionedKeyValueState()
    for _ in range(HISTORY_BATCHES_MAX + 10):
        machine.apply_transaction(put("a"), now=0)
    newest = FIRST_REVISION + HISTORY_BATCHES_MAX + 10
    assert machine.revision == newest
    oldest = newest - HISTORY_BATCHES_MAX
    with pytest.raises(HistoryCompacted, match=f"up to revision {oldest} "):
        machine.batches_since("", oldest)
    assert [batch.revision for batch in machine.batches_since("", oldest + 1)] == list(
        range(oldest + 1, newest + 1)
    )


@dataclass
class Paper:
    """A journal that keeps what it hears, or refuses it."""

    written: list[WatchEventBatch]
    full: bool = False

    def write(self, batch: WatchEventBatch) -> None:
        if self.full:
            raise StoreError("no paper left")
        self.written.append(batch)


def test_what_the_journal_refuses_has_not_happened() -> None:
    paper = Paper([])
    machine = VersionedKeyValueState(paper.write)
    lease = machine.grant_lease(10, now=0)
    machine.apply_transaction(put("a", b"1", lease), now=0)
    stood = machine.list_prefix("")
    paper.full = True
    for attempt in (
        lambda: machine.apply_transaction(put("a", b"2"), now=1),
        lambda: machine.revoke_lease(lease),
        lambda: list(machine.expire_leases(now=11)),
    ):
        with pytest.raises(StoreError, match="no paper"):
            attempt()
    assert machine.list_prefix("") == stood
    assert machine.next_lease_expiry() == 10
    assert len(machine.batches_since("", 1)) == 1
    assert paper.written == [WatchEventBatch(2, (KeyChangeEvent("a", KeyValue("a", b"1", 2, 2, lease)),))]


def test_a_state_given_back_goes_on_where_it_was() -> None:
    machine = VersionedKeyValueState(revision=7, items=[KeyValue("a", b"1", created=7, modified=7)])
    with pytest.raises(HistoryCompacted):
        machine.batches_since("", 7)
    _, batch = machine.apply_transaction(Transaction(operations=(Delete("a"),)), now=0)
    assert machine.batches_since("", 8) == [batch] == [WatchEventBatch(8, (KeyChangeEvent("a", None),))]


@pytest.mark.parametrize(
    ("compares", "operations"),
    [
        ((), (Put("a", b""), Delete("a"))),
        ((), (Delete(""),)),
        ((absent(""),), ()),
        ((), (Put("a", bytes(VALUE_BYTES_MAX)), Put("b", b"x"))),
        ((), tuple(Delete(str(number)) for number in range(OPERATIONS_MAX + 1))),
        ((absent("a"),) * (OPERATIONS_MAX + 1), ()),
    ],
)
def test_a_transaction_that_etcd_would_refuse_cannot_be_made(
    compares: tuple[Compare, ...], operations: tuple[Put | Delete, ...]
) -> None:
    with pytest.raises(ValueError, match=r"transaction|empty"):
        Transaction(compares, operations)
