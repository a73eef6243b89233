"""Lets the `further` cases take turns in CI, where each commit runs some of them: `pytest --turn COMMIT`."""

from __future__ import annotations

import zlib
from collections import defaultdict
from collections.abc import Iterable

import pytest

TURNS = 40
"""Each `further` case runs at about one commit in this many."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add --turn."""
    text = "run only the `further` cases whose turn it is at this commit, given as its hash"
    parser.addoption("--turn", type=commit_number, metavar="COMMIT", help=text)


def commit_number(commit_hash: str) -> int:
    """Return the hash of a commit as a number. Raises ValueError."""
    return int(commit_hash, 16)


@pytest.hookimpl(tryfirst=True)  # before other options hide a function's ordinary cases
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the `further` cases that wait for another turn."""
    turn = config.getoption("turn")
    if turn is None:
        return
    cases = [(item.nodeid, item.get_closest_marker("further") is not None) for item in items]
    waiting = waiting_cases(cases, turn)
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid in waiting])
    items[:] = [item for item in items if item.nodeid not in waiting]


def waiting_cases(cases: Iterable[tuple[str, bool]], turn: int) -> set[str]:
    """Return the ids of the cases that do not run in a turn. Each case is (its id, whether it is `further`).

    A function that has only `further` cases runs its first case if no other case has its turn. So put the
    cheapest case first: a gallery example takes a minute live, and up to ten minutes in the guest kernel.
    """
    further_cases = defaultdict(list)
    has_ordinary_case = set()
    for case_id, is_further in cases:
        function = case_id.partition("[")[0]
        if is_further:
            further_cases[function].append(case_id)
        else:
            has_ordinary_case.add(function)
    waiting = set()
    for function, case_ids in further_cases.items():
        offset = zlib.crc32(function.encode())  # otherwise all first cases would share one turn
        for index, case_id in enumerate(sorted(case_ids)):
            if (offset + index) % TURNS != turn % TURNS:
                waiting.add(case_id)
        if function not in has_ordinary_case and waiting.issuperset(case_ids):
            waiting.remove(case_ids[0])
    return waiting
