"""A test can assert the result of `judge` as it does a verdict."""

import itertools

import pytest

from shoal.judge import History, judge
from shoal.pytest_undecided import is_undecided


def judged(*reads):
    history = History(itertools.count().__next__)
    history.begin("alice", "write", "color", "red").succeed(None)
    for value in reads:
        history.begin("bob", "read", "color").succeed(value)
    return judge("register", history)


def test_only_a_right_history_passes():
    assert [bool(judged("red")), bool(judged("blue")), bool(judged())] == [True, False, False]
    judged("red").require()
    with pytest.raises(AssertionError, match="blue"):
        judged("blue").require()


def test_pytest_tells_an_undecided_history_from_a_wrong_one():
    for result, expected in ((judged(), True), (judged("blue"), False)):
        with pytest.raises(AssertionError) as raised:
            assert result
        assert is_undecided(raised.value) == expected
