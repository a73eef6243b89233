"""Keys take turns in the search, and its work is counted in calls to the model."""

import dataclasses
import random
import tracemalloc
from collections.abc import Hashable
from dataclasses import replace
from typing import Any

import pytest

from shoal.judge import IMPOSSIBLE, CasRegister, Model, Operation, Outcome, linearizability, linearizable
from shoal.judge.contradiction import find_linearizability_violation
from shoal.judge.search import STEPS_MAX, LinearizationSearch
from tests.shoal.judge.test_search import every_order

STOPPED = "the search stopped early because another key had failed"


class Text(Model):
    """A user's own model, which does not say that `get` is a read. It counts its calls."""

    initial, calls = "", 0

    def step(self, state: Any, operation: Operation) -> Hashable:
        self.calls += 1
        if operation.function == "get":
            return state if operation.returned(state) else IMPOSSIBLE
        return operation.argument if operation.function == "put" else state + operation.argument


class CountedRegister(CasRegister):
    calls = 0

    def step(self, state: Any, operation: Operation) -> Hashable:
        self.calls += 1
        return super().step(state, operation)


def appends(key: Hashable, letters: str, result: str) -> list[Operation]:
    """Concurrent appends, and then a get. The search tries the reverse order last."""
    return [
        *(Operation("a", "append", key, letter, None, 0, 1, Outcome.OK) for letter in letters),
        Operation("b", "get", key, None, result, 2, 3, Outcome.OK),
    ]


def served(rng: random.Random, model: Model, key: str, count: int) -> list[Operation]:
    """Overlapping operations of a server that sometimes loses a write or a response. Times often tie."""
    found, state = [], model.initial
    for at in range(count):
        argument: Any
        if isinstance(model, Text):
            function, argument = rng.choice(("get", "put", "append")), rng.choice("ab")
        else:
            function, value = rng.choice(("read", "write", "cas")), rng.randrange(3)
            argument = (rng.randrange(3), value) if function == "cas" else value
        result = state == argument[0] if function == "cas" else state if function in ("get", "read") else None
        begin, end = at - rng.randrange(3), at + rng.randrange(3)
        operation = Operation("a", function, key, argument, result, begin, end, Outcome.OK)
        if rng.random() < 0.6:
            state = model.step(state, operation)
        found.append(operation.unanswered() if rng.random() < 0.2 else operation)
    return found


@pytest.mark.parametrize("model", [Text(), CasRegister(0)], ids=["own model", "register"])
@pytest.mark.parametrize("paused_bytes", [0, 10**6], ids=["restarted", "resumed"])
def test_many_short_turns_agree_with_trying_every_order(
    model: Model, paused_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(linearizability, "FIRST_STEPS", 2)
    monkeypatch.setattr(linearizability, "FIRST_STEPS_PER_OPERATION", 0)
    monkeypatch.setattr(linearizability, "PAUSED_BYTES_MAX", paused_bytes)
    monkeypatch.setattr("shoal.judge.search.CACHED_MAX", 3)
    words = set()
    for seed in range(100):
        by_key = {key: served(random.Random(f"{seed}{key}"), model, key, 5) for key in "xyz"}
        wrong = {key for key, found in by_key.items() if not every_order(model, found)}
        verdict = linearizable([operation for found in by_key.values() for operation in found], model)
        failed = {finding.operations[-1].key for finding in verdict.findings}
        stopped = {reason.split()[1] for reason in verdict.undecided if STOPPED in reason}
        assert failed <= wrong <= failed | stopped, seed
        assert bool(failed) == bool(wrong), seed
        assert wrong or not stopped, seed
        words.add(verdict.word)
    assert words >= {"passed", "failed"}


@pytest.mark.parametrize("model", [Text(), CasRegister(0)], ids=["own model", "register"])
def test_a_finding_names_the_first_impossible_response_and_enough_others(model: Model) -> None:
    checked = 0
    for seed in range(300):
        found = served(random.Random(seed), model, "x", 5)
        for finding in linearizable(found, model).findings:
            named = [
                operation if operation in finding.operations else operation.unanswered()
                for operation in found
            ]
            assert not every_order(model, named), seed
            assert every_order(
                model,
                [operation if operation.end < finding.at else operation.unanswered() for operation in found],
            ), seed
            checked += 1
    assert checked > 10


def test_an_easy_wrong_key_is_found_without_searching_a_hard_one_to_its_end() -> None:
    model = Text()
    verdict = linearizable([*appends("hard", "abcdefghi", "ihgfedcba"), *appends("easy", "ab", "a")], model)
    assert [finding.operations[-1].key for finding in verdict.findings] == ["easy"]
    assert verdict.undecided == (
        f"key hard has 10 operations, and {STOPPED}: "
        "fix that failure first, or call linearizable with every_key=True",
    )
    assert model.calls < 10_000


def test_every_key_searches_a_hard_key_after_a_failure() -> None:
    history = [*appends("hard", "abcdefg", ""), *appends("easy", "ab", "a")]
    assert len(linearizable(history, Text()).findings) == 1
    verdict = linearizable(history, Text(), every_key=True)
    assert (len(verdict.findings), verdict.undecided) == (2, ())


def test_earliest_searches_a_hard_key_only_up_to_the_first_violation() -> None:
    def delayed(history: list[Operation]) -> list[Operation]:
        return [dataclasses.replace(call, begin=call.begin + 10, end=call.end + 10) for call in history]

    hard, easy, model = appends("hard", "abcdefg", ""), appends("easy", "ab", "a"), Text()
    verdict = linearizable([*delayed(hard), *easy], model, earliest=True)
    assert ([finding.operations[-1].key for finding in verdict.findings], verdict.undecided) == (["easy"], ())
    assert model.calls < 10_000
    verdict = linearizable([*hard, *delayed(easy)], Text(), earliest=True)
    assert [finding.operations[-1].key for finding in verdict.findings] == ["hard", "easy"]


def test_slow_operations_that_act_late_are_no_hard_key() -> None:
    slow = [
        Operation("a", "append", "x", letter, None, at, 40 - at, Outcome.OK)
        for at, letter in enumerate("abcdefghijkl")
    ]
    assert linearizable([*slow, Operation("b", "get", "x", None, "lkjihgfedcba", 41, 42, Outcome.OK)], Text())


def test_each_easy_wrong_key_has_its_finding_however_long_it_is() -> None:
    puts = [Operation("a", "put", "long", "a", None, -at - 1, -at - 0.5, Outcome.OK) for at in range(6000)]
    get = Operation("b", "get", "long", None, "b", 2, 3, Outcome.OK)
    verdict = linearizable([*appends("short", "ab", "a"), *puts, get], Text())
    assert [finding.operations[-1].key for finding in verdict.findings] == ["short", "long"]


def test_a_hard_wrong_key_fails_in_a_later_round() -> None:
    verdict = linearizable([*appends("easy", "ab", "ba"), *appends("hard", "abcdefg", "")], Text())
    assert [finding.operations[-1].key for finding in verdict.findings] == ["hard"]
    assert not verdict.undecided


def test_taking_turns_repeats_no_step(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shoal.judge.linearizability._scout", lambda *_: False)
    alone, together = Text(), Text()
    assert LinearizationSearch(alone, appends("x", "abcdefg", "gfedcba")).has_linearization()
    assert alone.calls > 2 * linearizability.FIRST_STEPS
    assert linearizable(
        [operation for key in "xyz" for operation in appends(key, "abcdefg", "gfedcba")], together
    )
    assert together.calls == 3 * alone.calls


def test_searches_that_wait_for_their_turn_have_a_limit_of_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(linearizability, "FIRST_STEPS", 1_000)
    monkeypatch.setattr(linearizability, "PAUSED_BYTES_MAX", 500_000)
    hard = [operation for key in range(30) for operation in appends(key, "abcdefg", "gfedcba")]
    tracemalloc.start()
    try:
        assert len(linearizable([*hard, *appends("easy", "a", "")], Text()).undecided) == 30
        assert tracemalloc.get_traced_memory()[1] < 1_500_000
    finally:
        tracemalloc.stop()


def test_the_first_impossible_response_costs_about_one_more_search() -> None:
    """Nobody wrote the value, so the rest of the explanation takes few steps."""
    writes = [Operation("a", "write", "x", at, None, at, at + 0.5, Outcome.OK) for at in range(1000)]
    found = [*writes, Operation("b", "read", "x", None, -1, 900.6, 900.7, Outcome.OK)]
    model = CountedRegister()
    assert [finding.at for finding in linearizable(found, model).findings] == [900.7]
    assert model.calls < 2.5 * len(found)
    assert find_linearizability_violation(model, found, STEPS_MAX).last.end == 900.7


def test_an_unanswered_operation_that_cannot_change_a_state_is_tried_once() -> None:
    lost = [Operation("a", "cas", "x", (old, 0)) for old in range(2, 52)]
    write = Operation("b", "write", "x", 1, outcome=Outcome.OK)
    writes = [replace(write, begin=at, end=at + 0.5) for at in range(100)]
    refused = Operation("b", "cas", "x", (0, 1), False, 200, 201, Outcome.OK)
    model = CountedRegister(1)
    assert linearizable([*lost, *writes, refused], model)
    assert model.calls < 200
