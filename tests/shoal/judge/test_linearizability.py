"""What a user hears about the answers of a program."""

import pytest

from shoal.judge import Decision, History, Operation, Outcome, Register, linearizable


def answered(client: str, function: str, value: object, begin: float, end: float) -> Operation:
    """A read that was answered with the value, or a write of it, both on the key x."""
    argument, result = (value, None) if function == "write" else (None, value)
    return Operation(client, function, "x", argument, result, begin, end, Outcome.OK)


def test_nothing_recorded_is_never_a_pass() -> None:
    verdict = linearizable(History(lambda: 0.0), Register())
    assert not verdict
    assert str(verdict) == "not decided: no operation was answered, so there is nothing to judge"


def test_a_search_that_takes_too_long_decides_nothing_and_names_its_limit() -> None:
    found = [answered("a", "write", value, 0, 9) for value in range(12)]
    verdict = linearizable([*found, answered("b", "read", 99, 0, 9)], Register(), steps_max=50)
    assert verdict.decision is Decision.UNDECIDED
    assert "key x has 13 operations, and the search stopped after 50 steps" in str(verdict)


def test_keys_are_judged_apart() -> None:
    clock = iter(range(100))
    history = History(lambda: next(clock))
    for key in ("x", "y"):
        with history.operation("a", "write", key, 1):
            pass
        with history.operation("a", "read", key) as call:
            call.result = 1 if key == "x" else 2
    (finding,) = linearizable(history, Register()).findings
    assert {operation.key for operation in finding.operations} <= {"y"}
    assert finding.at == 7


def test_values_can_be_lists_and_objects_as_json_has_them() -> None:
    right = [answered("a", "write", {"a": [1, 2]}, 0, 1), answered("b", "read", {"a": [1, 2]}, 2, 3)]
    assert linearizable(right, Register())
    assert not linearizable([*right, answered("b", "read", [1], 4, 5)], Register())


def test_a_function_that_a_model_does_not_know_is_refused() -> None:
    with pytest.raises(ValueError, match='Register does not know the function "cas" of a'):
        linearizable([answered("a", "cas", 1, 0, 1)], Register())
