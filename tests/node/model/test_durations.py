"""The two parsers of durations."""

import re

import pytest

from shoal.node.model.times import DURATION_PATTERN, parse_duration, parse_go_duration


@pytest.mark.parametrize(
    ("text", "nanoseconds"),
    [("1m30s", 90 * 10**9), ("1.5ms", 1_500_000), ("2µs3ns", 2003), ("0s", 0)]
    + [(text, None) for text in ("", "5", "1d", "-1s", "1s ", "s")],
)
def test_go_durations(text: str, nanoseconds: int | None) -> None:
    assert parse_go_duration(text) == nanoseconds


@pytest.mark.parametrize(
    ("text", "seconds"), [("250us", 0.00025), ("250ms", 0.25), ("0.1m", 6), ("-1.5h", -5400), ("7s", 7)]
)
def test_own_durations(text: str, seconds: float) -> None:
    assert parse_duration(text) == seconds
    assert re.fullmatch(DURATION_PATTERN, text)


@pytest.mark.parametrize("value", ["5", 5, "1d", "1m30s", "1ns", ".5s", ""])
def test_the_parser_and_the_schema_refuse_the_same(value: object) -> None:
    with pytest.raises(ValueError, match="write a number and a unit"):
        parse_duration(value)
    assert not re.fullmatch(DURATION_PATTERN, str(value))


def test_callers_choose_the_units() -> None:
    assert [parse_duration(text, ("", "d")) for text in ("1.5", "2d")] == [1.5, 172_800]
