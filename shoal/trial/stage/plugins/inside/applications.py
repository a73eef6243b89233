"""Reports the requests that a test client hands to a web application inside the tests."""

import functools
import sys
import zlib
from hashlib import sha256
from os import getpid
from typing import Any, Callable

from .log import VARIABLE, now, report

REQUESTS_MAX, PATH_LENGTH_MAX, DIGEST_LENGTH = 20_000, 500, 8
"""These keep the log small. If a process serves more requests, Shoal uses none of that run's requests."""
SERVER_ERROR = 500
"""The status that a server would send for an exception, which a test client raises in the test instead."""
Method = Callable[..., Any]


class _Request:
    """A request that the application is serving. It is reported at the latest after its `with` body."""

    count = 0

    def __init__(self, method: str, path: str, query: str) -> None:
        # A query can hold a token, and Shoal only needs to tell one query from another.
        digest = sha256(query.encode(errors="replace")).hexdigest()[:DIGEST_LENGTH] if query else ""
        self._method, self._target, self._began = method, f"{path[:PATH_LENGTH_MAX]}?{digest}", now()
        self.status = self.size = self.digest = 0
        self._is_reported = False

    def add_to_answer(self, data: bytes) -> None:
        self.size += len(data)
        self.digest = zlib.crc32(data, self.digest)

    def end(self, status: int) -> None:
        if self._is_reported:
            return
        self._is_reported = True
        _Request.count += 1
        if _Request.count == REQUESTS_MAX:
            report({"type": "cut"})
        elif _Request.count < REQUESTS_MAX:
            request = {"type": "request", "process": getpid(), "method": self._method, "target": self._target}
            answer = {"status": status, "size": self.size, "digest": self.digest}
            report({**request, "began": self._began, "ended": now(), **answer})

    def __enter__(self) -> "_Request":
        return self

    def __exit__(self, error_class: Any, *_: Any) -> None:
        self.end(SERVER_ERROR if error_class else self.status)


def _following_asgi(call: Method) -> Method:
    async def follow(application: Any, scope: Any, receive: Any, send: Any) -> Any:
        if scope["type"] != "http" or VARIABLE in scope:  # an outer application has passed it on
            return await call(application, scope, receive, send)
        scope[VARIABLE] = True

        async def send_answer(message: Any) -> None:
            request.status = int(message.get("status", request.status))
            request.add_to_answer(message.get("body", b""))
            if message["type"] == "http.response.body" and not message.get("more_body"):
                request.end(request.status)  # background tasks follow
            await send(message)

        with _Request(
            scope["method"], scope["path"], scope.get("query_string", b"").decode("latin-1")
        ) as request:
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

        with _Request(
            environ["REQUEST_METHOD"], environ.get("PATH_INFO", "/"), environ.get("QUERY_STRING", "")
        ) as request:
            return call(application, environ, start_answer)

    return follow


def _django_request(incoming: Any) -> _Request:
    return _Request(incoming.method, incoming.path, str(incoming.META.get("QUERY_STRING", "")))


def _note_django_answer(request: _Request, response: Any) -> Any:
    request.status = int(response.status_code)
    request.add_to_answer(b"" if response.streaming else response.content)
    return response


def _following_django(get_response: Method) -> Method:
    def follow(handler: Any, incoming: Any) -> Any:
        with _django_request(incoming) as request:
            return _note_django_answer(request, get_response(handler, incoming))

    return follow


def _following_async_django(get_response: Method) -> Method:
    async def follow(handler: Any, incoming: Any) -> Any:
        with _django_request(incoming) as request:
            return _note_django_answer(request, await get_response(handler, incoming))

    return follow


_unfollowed = [
    ("starlette.applications", "Starlette", "__call__", _following_asgi),
    ("flask.app", "Flask", "__call__", _following_wsgi),
    ("django.core.handlers.base", "BaseHandler", "get_response", _following_django),
    ("django.core.handlers.base", "BaseHandler", "get_response_async", _following_async_django),
]
"""The module, the class and the method through which every request of a framework passes."""


def follow_frameworks() -> None:
    """Wrap the entry of each framework that the tests have imported by now."""
    for entry in [entry for entry in _unfollowed if entry[0] in sys.modules]:
        _unfollowed.remove(entry)
        module, class_name, method_name, following = entry
        owner: Any = getattr(sys.modules[module], class_name, None)
        method = getattr(owner, method_name, None) if isinstance(owner, type) else None
        if method is not None:
            setattr(owner, method_name, functools.wraps(method)(following(method)))
