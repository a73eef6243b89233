"""Reports the tests of pytest to the grader. PYTEST_PLUGINS names this module."""

import os
from typing import Any

from . import reporter

# A worker of pytest-xdist and its controller both see each test.
_IS_WORKER = "PYTEST_XDIST_WORKER" in os.environ


def _name_of(node_id: str) -> str:
    """Return "test_store.TestPut.test_key[a/b]" for "test_store.py::TestPut::test_key[a/b]"."""
    file, _, rest = node_id.partition("::")
    names, bracket, parameters = rest.partition("[")
    return f"{file.removesuffix('.py').replace('/', '.')}.{names.replace('::', '.')}{bracket}{parameters}"


def pytest_ignore_collect(collection_path: Any) -> bool | None:
    return reporter.is_submitted(collection_path) or None


def pytest_collection_finish(session: Any) -> None:
    for item in session.items:
        reporter.report("plan", _name_of(item.nodeid))


def pytest_runtest_protocol(item: Any) -> None:
    reporter.begin_test(_name_of(item.nodeid))


def pytest_runtest_logreport(report: Any) -> None:
    if _IS_WORKER:
        return
    name = _name_of(report.nodeid)
    if report.failed:
        reporter.report("fail", name)
    elif report.skipped and not hasattr(report, "wasxfail"):
        reporter.report("skip", name, report.longrepr[2])
    if report.when == "teardown":
        reporter.report("end", name)


def pytest_exception_interact(node: Any, call: Any, report: Any) -> None:
    if call.when == "collect":
        reporter.report_load_error(call.excinfo.value.__cause__ or call.excinfo.value)
    else:
        message = reporter.describe_error(call.excinfo.value, report.capstderr)
        reporter.report("fail", _name_of(node.nodeid), message)
