"""Chooses the cases of a test that `make test` runs. `make test-all` runs all of them."""

from collections.abc import Iterable

import pytest


def sampled(cases: Iterable[object], *always: str) -> list[object]:
    """Return the cases for parametrize. All but those with these names get the marker `long`."""
    names = [(getattr(case, "stem", str(case)), case) for case in cases]
    unknown = set(always) - {name for name, _ in names}
    assert not unknown, f"there are no such cases: {unknown}"
    return [pytest.param(case, marks=() if name in always else pytest.mark.long) for name, case in names]


def one_in(step: int, cases: Iterable[object]) -> list[object]:
    """Return the cases for parametrize. Of each ``step`` cases, all but the first get the marker `long`."""
    return [
        pytest.param(*(case if isinstance(case, tuple) else [case]), marks=pytest.mark.long)
        if number % step
        else case
        for number, case in enumerate(cases)
    ]


def for_releases(cases: Iterable[object]) -> list[object]:
    """Return cases for parametrize that only `make test-release` runs, such as further seeds."""
    return [pytest.param(case, marks=pytest.mark.release) for case in cases]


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
