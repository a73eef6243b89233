"""Reports the requests that a test client hands to a web application inside the tests."""

import functools
import os
import sys
import zlib
from typing import Any, Callable

from .log import VARIABLE, now, report

REQUESTS_MAX, TARGET_LENGTH_MAX = 20_000, 500
SERVER_ERROR = 500
"""The status that a server would send for an exception, which a test client raises in the test instead."""
Method = Callable[..., Any]


class _Request:
    """A request that the application is serving. It is reported at the end of its `with` body."""

    count = 0

    def __init__(self, method: str, target: str) -> None:
        self._method, self._target, self._began = method, target[:TARGET_LENGTH_MAX], now()
        self.status = self.size = self.digest = 0

    def add_to_answer(self, data: bytes) -> None:
        self.size += len(data)
        self.digest = zlib.crc32(data, self.digest)

    def __enter__(self) -> "_Request":
        return self

    def __exit__(self, error_class: Any, *_: Any) -> None:
        _Request.count += 1
        if _Request.count == REQUESTS_MAX:
            report({"type": "cut"})
        elif _Request.count < REQUESTS_MAX:
            request = {"type": "request", "process": os.getpid(), "method": self._method}
            times = {"began": self._began, "ended": now()}
            answer = {"status": SERVER_ERROR if error_class else self.status, "size": self.size}
            report({**request, "target": self._target, **times, **answer, "digest": self.digest})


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


def follow_frameworks() -> None:
    """Wrap the entry of each framework that the tests have imported by now."""
    for module in [name for name in _unfollowed if name in sys.modules]:
        class_name, method_name, following = _unfollowed.pop(module)
        owner: Any = getattr(sys.modules[module], class_name, None)
        if owner is not None:
            method = getattr(owner, method_name)
            setattr(owner, method_name, functools.wraps(method)(following(method)))
