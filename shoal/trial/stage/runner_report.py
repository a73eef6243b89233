"""Sorts the tests of a runner's report by their outcome, and gives them short names."""

from collections import Counter
from typing import NamedTuple

from shoal.report.junit_cases import ReportedCase


class RunnerReport(NamedTuple):
    """The tests of one run, by short unique names."""

    passed: tuple[str, ...] = ()
    failed: tuple[str, ...] = ()
    skipped: tuple[str, ...] = ()


def summarize_cases(cases: list[ReportedCase], names: dict[tuple[str, ...], str]) -> RunnerReport:
    """Sort tests by outcome. Tests with an equal path count as one, with their worst outcome.

    New tests are added to ``names``, so a test keeps its name in a run that ends before its namesake.
    """
    paths = dict.fromkeys(case.path for case in cases)
    endings = Counter(path[start:] for path in {*paths, *names} for start in range(len(path)))
    for path in paths:
        unique = (path[start:] for start in reversed(range(len(path))) if endings[path[start:]] == 1)
        names.setdefault(path, ".".join(next(unique, path)))
    worst = {
        names[case.path]: outcome
        for outcome in ("passed", "skipped", "failed")
        for case in cases
        if case.outcome == outcome
    }
    return RunnerReport(
        *(tuple(name for name in worst if worst[name] == field) for field in RunnerReport._fields)
    )
