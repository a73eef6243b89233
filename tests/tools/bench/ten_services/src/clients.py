"""Clients of HTTP and Redis. Each call has a timeout, and raises OSError if it fails."""

import json
import socket
from collections import deque
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException

IDLE_MAX = 8


def call(service, method, path, timeout_s=2.5):
    """Return the JSON that a service answers."""
    with closing(HTTPConnection(service, 8000, timeout=timeout_s)) as connection:
        try:
            connection.request(method, path)
            response = connection.getresponse()
            body = response.read()
        except HTTPException as error:
            raise OSError(f"{service}: {error!r}") from error
    if response.status != 200:
        raise OSError(f"{service} answers {response.status}")
    return json.loads(body)


class Redis:
    """A pool of connections. A command that fails on a kept one is repeated, so it must be idempotent."""

    def __init__(self, host):
        self._host, self._idle = host, deque(maxlen=IDLE_MAX)

    def __call__(self, *words):
        with suppress(IndexError, OSError):  # no connection is idle, or it has gone stale
            return self._ask(self._idle.pop(), words)
        return self._ask(socket.create_connection((self._host, 6379), timeout=1), words)

    def _ask(self, connection, words):
        with ExitStack() as on_failure, connection.makefile("rb") as replies:
            on_failure.callback(connection.close)
            request = f"*{len(words)}\r\n" + "".join(f"${len(word.encode())}\r\n{word}\r\n" for word in words)
            connection.sendall(request.encode())
            reply = _read_line(replies)
            if reply.startswith("-"):
                raise OSError(f"{self._host}: {reply}")
            value = None if reply == "$-1" else _read_line(replies) if reply[0] == "$" else reply[1:]
            on_failure.pop_all()
        self._idle.append(connection)
        return value


def _read_line(replies):
    line = replies.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError("Redis has closed the connection")
    return line[:-2].decode()


store, cache = Redis("store"), Redis("cache")
