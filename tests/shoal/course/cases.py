"""Spreads the cases of a costly test over the suites."""

from collections.abc import Iterable

import pytest


def by_suite(
    cases: Iterable[object], *, long: Iterable[object], ordinary: Iterable[object] = ()
) -> list[object]:
    """Return the cases for parametrize. Those that are neither ``ordinary`` nor ``long`` are for releases."""
    cases = list(cases)
    marks = dict.fromkeys(long, pytest.mark.long) | dict.fromkeys(ordinary, ())
    assert set(marks) <= set(cases), f"there are no such cases: {set(marks) - set(cases)}"
    return [
        pytest.param(
            *(case if isinstance(case, tuple) else [case]), marks=marks.get(case, pytest.mark.release)
        )
        for case in cases
    ]
