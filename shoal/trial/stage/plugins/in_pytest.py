"""A plugin that runs only the tests which `shoal try` names, and tells it when each test runs.

It also reports the requests that a test client hands to a web application inside the tests.
It becomes part of the user's pytest, so it imports nothing from Shoal, and must work in Python 3.6.
"""

import contextlib
import functools
import json
import os
import sys
import time
import zlib
from typing import Any, Callable, Dict, Iterator, List

import pytest

VARIABLE, LOG_FILE = "SHOAL_TRY_TESTS", "log"
NO_TESTS_COLLECTED = 5
REQUESTS_MAX, TARGET_LENGTH_MAX = 20_000, 500
SERVER_ERROR = 500
"""The status that a server would send for an exception, which a test client raises in the test instead."""
Method = Callable[..., Any]


def _now() -> float:
    """Read the clock that the whole machine shares. Libraries that freeze the time leave this call alone."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def _report(entry: Dict[str, Any]) -> None:
    path = os.path.join(os.path.dirname(__file__), LOG_FILE)
    with contextlib.suppress(OSError), open(path, "ab", buffering=0) as file:
        file.write(json.dumps(entry).encode() + b"\n")


class _Request:
    """A request that the application is serving. It is reported at the end of its `with` body."""

    count = 0

    def __init__(self, method: str, target: str) -> None:
        self._method, self._target, self._began = method, target[:TARGET_LENGTH_MAX], _now()
        self.status = self.size = self.digest = 0

    def add_to_answer(self, data: bytes) -> None:
        self.size += len(data)
        self.digest = zlib.crc32(data, self.digest)

    def __enter__(self) -> "_Request":
        return self

    def __exit__(self, error_class: Any, *_: Any) -> None:
        _Request.count += 1
        if _Request.count == REQUESTS_MAX:
            _report({"type": "cut"})
        elif _Request.count < REQUESTS_MAX:
            request = {"type": "request", "process": os.getpid(), "method": self._method}
            times = {"began": self._began, "ended": _now()}
            answer = {"status": SERVER_ERROR if error_class else self.status, "size": self.size}
            _report({**request, "target": self._target, **times, **answer, "digest": self.digest})


def _following_asgi(call: Method) -> Method:
    async def follow(application: Any, scope: Any, receive: Any, send: Any) -> Any:
        if scope["type"] != "http" or VARIABLE in scope:  # an outer application has passed it on
            return await call(application, scope, receive, send)
        scope[VARIABLE] = True

        async def send_answer(message: Any) -> None:
            request.status = int(message.get("status", request.status))
            request.add_to_answer(message.get("body", b""))
            await send(message)

        with _Request(scope["method"], scope["path"]) as request:
            return await call(application, scope, receive, send_answer)

    return follow


def _following_wsgi(call: Method) -> Method:
    def follow(application: Any, environ: Any, start_response: Any) -> Any:
        def start_answer(status: str, headers: Any, *error: Any) -> Any:
            # The caller reads the body later, or never. So its length must stand for its content.
            length = next((value for name, value in headers if name.lower() == "content-length"), "")
            request.size = request.digest = int(length) if length.isdecimal() else 0
            request.status = int(status[:3])
            return start_response(status, headers, *error)

        with _Request(environ["REQUEST_METHOD"], environ.get("PATH_INFO", "/")) as request:
            return call(application, environ, start_answer)

    return follow


def _following_django(get_response: Method) -> Method:
    def follow(handler: Any, incoming: Any) -> Any:
        with _Request(incoming.method, incoming.path) as request:
            response = get_response(handler, incoming)
            request.status = int(response.status_code)
            request.add_to_answer(b"" if response.streaming else response.content)
            return response

    return follow


_unfollowed = {
    "starlette.applications": ("Starlette", "__call__", _following_asgi),
    "flask.app": ("Flask", "__call__", _following_wsgi),
    "django.core.handlers.base": ("BaseHandler", "get_response", _following_django),
}
"""For each framework's module, the class and the method through which every request passes."""


def _follow_frameworks() -> None:
    """Wrap the entry of each framework that the tests have imported by now."""
    for module in [name for name in _unfollowed if name in sys.modules]:
        class_name, method_name, following = _unfollowed.pop(module)
        owner: Any = getattr(sys.modules[module], class_name, None)
        if owner is not None:
            method = getattr(owner, method_name)
            setattr(owner, method_name, functools.wraps(method)(following(method)))


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: Any) -> None:
    """Take part in this session, but not in those that it starts."""
    wanted = os.environ.pop(VARIABLE, None)
    if wanted is None:
        return
    config.pluginmanager.register(_Session(wanted))
    if hasattr(config.option, "numprocesses"):
        # With the workers of xdist, no call could be told from those of other tests, or be found again.
        config.option.numprocesses, config.option.dist, config.option.tx = 0, "no", []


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
        _follow_frameworks()
        yield
        test["ended"] = _now()
        # Either its set-up has failed, or a plugin has run its body in another process.
        test.setdefault("body_began", test["began" if test["has_passed"] else "ended"])
        test.setdefault("body_ended", test["ended"])

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        test = self._tests[-1] if self._tests else {}
        _follow_frameworks()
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
        if self._tests:
            _report({"type": "session", "began": self._began, "ended": _now(), "tests": self._tests})
