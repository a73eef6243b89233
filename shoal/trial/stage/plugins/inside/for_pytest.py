"""Has pytest run only the tests that `shoal try` names, and tell it when each test runs."""

import os
from typing import Any, Iterator, List

import pytest

from .log import VARIABLE
from .sessions import Session

NO_TESTS_COLLECTED = 5
"""An exit code of pytest."""


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: Any) -> None:
    """Take part in this session, but not in those that it starts."""
    if VARIABLE not in os.environ:
        return
    config.pluginmanager.register(_Hooks(Session()))
    if hasattr(config.option, "numprocesses"):
        # With the workers of xdist, no call could be told from those of other tests, or be found again.
        config.option.numprocesses, config.option.dist, config.option.tx = 0, "no", []


class _Hooks:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._has_deselected = False

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: Any, items: List[Any]) -> None:
        only = self._session.only
        others = [item for item in items if item.nodeid not in only]
        if not (only and others):
            return
        items[:] = [item for item in items if item.nodeid in only]
        config.hook.pytest_deselected(items=others)
        self._has_deselected = True
        coverage = getattr(config.pluginmanager.getplugin("_cov"), "options", None)
        if coverage is not None:
            coverage.cov_fail_under = 0  # a few tests cannot reach the coverage of all

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: Any) -> Iterator[None]:
        self._session.begin_test(item.nodeid)
        yield
        self._session.end_test()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        self._session.begin_body()
        yield
        self._session.end_body()

    def pytest_runtest_logreport(self, report: Any) -> None:
        if report.failed or report.skipped:
            self._session.note_failure()

    def pytest_sessionfinish(self, session: Any) -> None:
        if self._has_deselected and session.exitstatus == NO_TESTS_COLLECTED:
            session.exitstatus = 0  # the chosen tests belong to another session of the same script

    def pytest_unconfigure(self) -> None:
        self._session.close()
