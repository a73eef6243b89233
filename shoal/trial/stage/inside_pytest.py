"""A plugin that tells `shoal try` when each test runs, and that runs only the tests which Shoal names.

It becomes part of the user's pytest, so it imports nothing from Shoal, and must work in Python 3.6.
"""

import contextlib
import json
import os
import time
from typing import Any, Dict, Iterator, List

import pytest

VARIABLE, TIMES_FILE = "SHOAL_TRY_TESTS", "times"
NO_TESTS_COLLECTED = 5


def _now() -> float:
    """Read the clock that the whole machine shares. Libraries that freeze the time leave this call alone."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def pytest_configure(config: Any) -> None:
    """Take part in this session, but not in those that it starts, such as the workers of xdist."""
    wanted = os.environ.pop(VARIABLE, None)
    if wanted is not None:
        config.pluginmanager.register(_Session(wanted))


class _Session:
    def __init__(self, wanted: str) -> None:
        self._wanted = wanted
        self._began = _now()
        self._tests: List[Dict[str, Any]] = []
        self._has_deselected = False

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: Any, items: List[Any]) -> None:
        only = set(json.loads(self._wanted))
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
        test = {"name": item.nodeid, "began": _now(), "has_passed": True}
        self._tests.append(test)
        yield
        test["ended"] = _now()
        # Either its set-up has failed, or its body has run in another process.
        test.setdefault("body_began", test["began" if test["has_passed"] else "ended"])
        test.setdefault("body_ended", test["ended"])

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        test = self._tests[-1] if self._tests else {}
        test["body_began"] = _now()
        yield
        test["body_ended"] = _now()

    def pytest_runtest_logreport(self, report: Any) -> None:
        if self._tests and (report.failed or report.skipped):
            self._tests[-1]["has_passed"] = False

    def pytest_sessionfinish(self, session: Any) -> None:
        if self._has_deselected and session.exitstatus == NO_TESTS_COLLECTED:
            session.exitstatus = 0  # the chosen tests belong to another session of the same script

    def pytest_unconfigure(self) -> None:
        os.environ[VARIABLE] = self._wanted
        if not self._tests:
            return
        line = json.dumps({"began": self._began, "ended": _now(), "tests": self._tests}) + "\n"
        path = os.path.join(os.path.dirname(__file__), TIMES_FILE)
        with contextlib.suppress(OSError), open(path, "ab", buffering=0) as file:
            file.write(line.encode())
