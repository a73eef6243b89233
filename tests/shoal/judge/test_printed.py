"""What a user hears about what containers print."""

import pytest

from shoal.judge import at_least, at_most, never

LINES = [
    (1.0, "n1", "12:00 leader of term 1"),
    (1.5, "n1", "12:00 leader of term 1"),
    (2.0, "n2", "12:01 leader of term 2"),
    (2.25, "n3", "12:01 leader of term 2"),
    (3.0, "n1", "Traceback (most recent call last):"),
]


def test_two_leaders_in_one_term_are_named() -> None:
    verdict = at_most(LINES, r"leader of term (\d+)")
    assert str(verdict) == (
        'printed too often: "leader of term 2" was printed by n2 at 2.00 s, n3 at 2.25 s; '
        "at most 1 container may"
    )
    assert at_most(LINES[:3], r"leader of term (\d+)")
    assert at_most([], r"leader of term (\d+)")


def test_lines_can_be_counted_instead_of_containers() -> None:
    (once, twice) = at_most(LINES, r"leader of term (\d+)", counted="lines").findings
    assert "n1 at 1.00 s, n1 at 1.50 s" in once.sentence
    assert "at most 1 line may" in twice.sentence


def test_what_too_few_print_is_named() -> None:
    (finding,) = at_least(LINES, r"leader of term (\d+)", 2).findings
    assert (
        finding.sentence == '"leader of term 1" was printed only by n1 at 1.00 s; at least 2 containers must'
    )
    (finding,) = at_least(LINES, "ready").findings
    assert finding.sentence == 'nobody printed "ready"; at least 1 container must'
    assert at_least(LINES, "leader")


def test_what_nobody_may_print() -> None:
    assert never(LINES, "panic")
    (finding,) = never(LINES, "Traceback").findings
    assert finding.sentence == 'n1 printed "Traceback" at 3.00 s'


@pytest.mark.parametrize(("pattern", "reason"), [("(", "is invalid: missing"), ("(a)(b)", "has 2 groups")])
def test_a_wrong_pattern_is_refused(pattern: str, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        never(LINES, pattern)


def test_bytes_that_are_no_text_do_no_harm() -> None:
    assert at_least([(1.0, "n1", "ready \udcff")], "ready")


def test_a_line_from_just_before_the_start_has_no_negative_zero() -> None:
    assert str(never([(-0.001, "n1", "PANIC")], "PANIC")).endswith("at 0.00 s")
