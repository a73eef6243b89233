"""Fails the pytest tests and fixtures that ignore a failed workload.

pytest loads this module wherever Shoal is installed, so it imports the rest of Shoal only for a failure.
"""

import sys
from collections.abc import Generator

import pytest


class UnreadFailuresPlugin:
    """A pytest plugin that reports the failed workloads whose results nobody has read.

    A test's workload must be read by the end of that test, and a fixture's by the end of its teardown.
    """

    MODULE = "shoal.scripting.unread_failures"

    def __init__(self) -> None:
        self._of_caller = self._unread()
        """The workloads of a program that has called pytest.main."""
        self._still_readable: set[object] = set()
        """The workloads of active fixtures, and those that ran when a test module was imported."""

    def _unread(self) -> set[object]:
        return set(getattr(sys.modules.get(self.MODULE), "UNREAD", ()))

    def _take_report(self) -> str:
        if not self._unread():
            return ""
        return str(sys.modules[self.MODULE].take_report(keep=self._of_caller | self._still_readable))

    def pytest_collection_finish(self) -> None:
        """Let all tests read the workloads that ran during collection."""
        self._still_readable |= self._unread()

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Generator[None, object, object]:
        """Let tests read a fixture's workloads until its teardown."""
        __tracebackhide__ = True
        earlier = self._unread()
        value = yield
        if own := self._unread() - earlier - self._still_readable:
            self._still_readable |= own
            request.addfinalizer(lambda: self._still_readable.difference_update(own))
        return value

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Generator[None]:
        """Fail a test that has not read the failure of its workload."""
        __tracebackhide__ = True
        yield from self._report_after_phase()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self, nextitem: pytest.Item | None) -> Generator[None]:
        """Report the unread failures of the fixtures that end with this test; after the last test, all."""
        __tracebackhide__ = True
        if nextitem is None:
            self._still_readable.clear()
        yield from self._report_after_phase()

    def _report_after_phase(self) -> Generator[None]:
        __tracebackhide__ = True
        try:
            yield
        except (Exception, pytest.fail.Exception) as error:
            if report := self._take_report():
                from shoal.pytest_undecided import is_undecided

                if is_undecided(error):
                    raise AssertionError(report) from error
                error.add_note(report)
            raise
        if report := self._take_report():
            raise AssertionError(report)
