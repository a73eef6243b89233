"""What is told of the history of an address."""

from dataclasses import replace

import pytest

from shoal.kvstore.store import Delete, Put, Transaction, absent
from shoal.node.state import keys
from shoal.runs.checks.invariants import linearizability
from shoal.runs.checks.invariants.linearizability import LinearizabilityInvariant
from shoal.runs.checks.invariants.runner import InvariantRunner
from shoal.scenario.results.outcomes import verdict_of
from shoal.testbed.exchanges import StoreTransactionRecord
from tests.shoal.runs.checks.invariants.snapshots import moment

KEY = keys.address("n1", "10.0.1.2")


def take(holder: str, start: float, end: float, succeeded: bool | None = True) -> StoreTransactionRecord:
    transaction = Transaction((absent(KEY),), (Put(KEY, holder.encode()),))
    return StoreTransactionRecord("node-1", "swarm", start, end, transaction, succeeded)


def release(holder: str, start: float, end: float, succeeded: bool | None = True) -> StoreTransactionRecord:
    transaction = Transaction((), (Delete(keys.endpoint("n1", holder)), Delete(KEY)))
    return StoreTransactionRecord("node-1", "swarm", start, end, transaction, succeeded)


def told(*operations: StoreTransactionRecord) -> list[str]:
    """What is said when these have ended, and long after."""
    invariant = LinearizabilityInvariant()
    for operation in operations:
        assert not list(invariant.check_store_operation(operation))
        assert not list(invariant.find_violations(moment(operation.end)))
    return [v.sentence for at in (100.0, 200.0) for v in invariant.find_violations(moment(at))]


def test_an_address_goes_from_hand_to_hand() -> None:
    assert told(take("a", 0, 1), release("a", 2, 3), take("b", 4, 5)) == []
    assert told(take("b", 0, 5), release("a", 1, 4), take("a", 0.5, 3)) == [], "they overlap"
    assert told(take("a", 0, 1), take("b", 2, 3, succeeded=False)) == []


def test_an_unanswered_release_may_have_happened_at_any_time_or_never() -> None:
    assert told(take("a", 0, 1), release("a", 2, 3, None), take("b", 30, 31)) == []
    assert told(take("a", 0, 1), release("a", 2, 3, None), release("a", 30, 31)) == []


def test_two_who_take_the_same_address_are_found() -> None:
    (what,) = told(take("a", 0, 1), take("b", 2, 3))
    assert what == (
        "10.0.1.2 in network web: no order of these operations is possible: "
        "taken by a between 0.000 s and 1.000 s, taken by b between 2.000 s and 3.000 s"
    )


def test_a_release_of_what_is_anothers_by_now_is_found() -> None:
    (what,) = told(take("a", 0, 1), release("a", 2, 3), take("b", 4, 5), release("a", 6, 7))
    assert "released by a between 6.000 s and 7.000 s" in what


def test_what_is_under_way_may_explain_what_has_ended() -> None:
    invariant = LinearizabilityInvariant()
    for operation in (take("a", 0, 1), take("b", 5, 6)):
        list(invariant.check_store_operation(operation))
    assert not list(invariant.find_violations(moment(6.5))), "a release may be under way"
    list(invariant.check_store_operation(release("a", 4, 7)))
    assert not list(invariant.find_violations(moment(50)))


def test_what_a_frozen_node_has_begun_may_explain_what_has_ended() -> None:
    invariant = LinearizabilityInvariant()
    for operation in (take("a", 0, 1), take("b", 5, 6)):
        list(invariant.check_store_operation(operation))
    assert not list(invariant.find_violations(moment(4.5, frozen=("node-2",)))), "it released before it froze"
    assert not list(invariant.find_violations(moment(50, frozen=("node-2",))))
    assert not list(invariant.find_violations(moment(50.5))), "it has just woken up"
    list(invariant.check_store_operation(release("a", 4, 51)))
    assert not list(invariant.find_violations(moment(60)))
    again = LinearizabilityInvariant()
    for operation in (take("a", 0, 1), take("b", 5, 6)):
        list(again.check_store_operation(operation))
    list(again.find_violations(moment(4.5, frozen=("node-2",))))
    assert list(again.find_violations(moment(60))), "nothing came of it"


def test_a_service_gives_its_address_back_when_it_is_removed_or_changed() -> None:
    service = keys.SERVICES + "web"
    for change in (Delete(service), Put(service, b"{}")):
        transaction = Transaction((), (change, Delete(KEY)))
        released = StoreTransactionRecord("node-1", "swarm", 3.0, 4.0, transaction, True)
        assert told(take("web", 1.0, 2.0), released, take("b", 5.0, 6.0)) == []


def test_what_networks_reserve_goes_with_them() -> None:
    network = Transaction((), (Put(KEY, b"gateway"),))
    removal = Transaction((), (Delete(KEY),))
    assert (
        told(
            StoreTransactionRecord("node-1", "swarm", 0, 1, network, True),
            StoreTransactionRecord("node-2", "swarm", 2, 3, removal, True),
        )
        == []
    )


def hand_to_hand(count: int, start: float) -> list[StoreTransactionRecord]:
    moments = [(f"c{number}", start + 10 * number) for number in range(count)]
    return [
        operation
        for name, at in moments
        for operation in (take(name, at, at + 1), release(name, at + 2, at + 3))
    ]


def test_an_unanswered_operation_does_not_end_the_checks_of_its_address() -> None:
    before = take("lost", -1001, -1000, None), *hand_to_hand(30, -900)
    assert told(*before, take("a", 0, 1)) == []
    assert len(told(*before, take("a", 0, 1), take("b", 2, 3))) == 1


def test_an_unanswered_release_explains_only_one_change_of_the_owner() -> None:
    once = take("a", 0, 1), release("a", 2, 3, None), take("b", 10, 11), release("b", 20, 21)
    assert told(*once, take("a", 30, 31)) == []
    assert len(told(*once, take("a", 30, 31), take("b", 40, 41))) == 1


def runner_after(operations: list[StoreTransactionRecord], at: float) -> InvariantRunner:
    invariant = LinearizabilityInvariant()
    runner = InvariantRunner([invariant], lambda _: None, lambda: 0.0)
    for operation in operations:
        invariant.check_store_operation(operation)
    runner.on_snapshot(moment(at))
    return runner


@pytest.mark.parametrize("limit", ["OPERATIONS_MAX", "STEPS_MAX"])
def test_a_check_that_gives_up_makes_the_run_undecided(monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    assert verdict_of(runner_after(hand_to_hand(5, 0), 100).outcomes())
    monkeypatch.setattr(linearizability, limit, 3)
    assert verdict_of(runner_after(hand_to_hand(5, 0), 100).outcomes()).undecided == (
        'the invariant "linear" gave up: 10.0.1.2 in network web has too many operations that overlap or '
        "have no answer",
    )


def test_the_last_seconds_of_a_run_are_checked_too() -> None:
    assert verdict_of(runner_after([take("a", 0, 1)], 3.5).outcomes())
    assert verdict_of(runner_after([take("a", 0, 1), take("b", 2, 3)], 3.5).outcomes()).word == "undecided"


def test_an_invariant_that_was_never_checked_makes_the_run_undecided() -> None:
    runner = InvariantRunner([LinearizabilityInvariant()], lambda _: None, lambda: 0.0)
    runner.on_snapshot(replace(moment(1), is_consistent=False))
    assert "no invariant was checked" in str(verdict_of(runner.outcomes()))
    runner.on_snapshot(moment(2))
    runner.has_events = False
    assert verdict_of(runner.outcomes())
    assert "only in a simulation" in str(verdict_of(runner.outcomes(["linear"])))
