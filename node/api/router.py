"""Finds the handler of a request by its method and path."""

import re
from collections.abc import Awaitable, Callable, Iterable, Iterator
from dataclasses import dataclass

from .http import Answer, Request

Handler = Callable[..., Awaitable[Answer]]
"""Takes the request and the values of the path's parameters."""


@dataclass(frozen=True, slots=True)
class Route:
    """Maps a method and a path to a handler."""

    method: str
    pattern: re.Pattern[str]
    handler: Handler
    streams: bool = False
    """Whether the handler reads the request body as a stream."""


def route[Method: Handler](method: str, *paths: str, streams: bool = False) -> Callable[[Method], Method]:
    """Return a decorator that makes a method the handler for URL paths such as "/networks/{name}".

    A path parameter may contain slashes, as image names do. If ``streams`` is true, the handler receives the
    request body as a stream instead of in one piece.
    """
    patterns = [re.compile(re.sub(r"\{\w+\}", "(.+)", path)) for path in paths]

    def add(handler: Method) -> Method:
        vars(handler).setdefault("routes", []).extend((method, pattern, streams) for pattern in patterns)
        return handler

    return add


def collect_declared_routes(subject: object) -> Iterator[Route]:
    """Yield the API routes that an object's methods declare with `@route`, in definition order."""
    for name, handler in vars(type(subject)).items():
        for method, pattern, streams in getattr(handler, "routes", ()):
            yield Route(method, pattern, getattr(subject, name), streams)


class Router:
    """Finds the handler of a request by its method and path."""

    def __init__(self, routes: Iterable[Route]) -> None:
        self.routes = tuple(routes)

    def find_route(self, request: Request) -> tuple[Route, tuple[str, ...]] | None:
        """Return the route and the values of the path's parameters; None if no route matches."""
        for candidate in self.routes:
            if candidate.method != request.method:
                continue
            if (match := candidate.pattern.fullmatch(request.path)) is not None:
                return candidate, match.groups()
        return None
