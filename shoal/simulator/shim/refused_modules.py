"""Refuses to import libraries that wait in C, where virtual time is unknown. Many programs do without them.

uvicorn, for example, takes asyncio's own loop where uvloop cannot be imported.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec

HIDDEN = frozenset(("_queue", "_uuid"))
"""Parts of the standard library that it replaces by itself, in Python."""
REFUSED = {
    "uvloop": "asyncio's own loop",
    "gevent": "threads",
    "zmq": "sockets",
    "grpc": "HTTP, or gRPC in pure Python (grpclib)",
    "psycopg": "a client in pure Python (pg8000)",
    "psycopg2": "a client in pure Python (pg8000)",
    "_interpreters": "threads",
    "_xxsubinterpreters": "threads",
    "pycurl": "requests",
    "MySQLdb": "a client in pure Python (PyMySQL)",
    "confluent_kafka": "a client in pure Python (kafka-python)",
}
"""Top-level modules, and what to use instead."""


class Finder:
    """See importlib.abc.MetaPathFinder."""

    @staticmethod
    def find_spec(fullname: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        """Raise ImportError for what is refused; None leaves the others to Python."""
        if fullname in HIDDEN:
            raise ModuleNotFoundError(f"No module named {fullname!r}", name=fullname)
        if fullname in REFUSED:
            raise ImportError(
                f"shoal: {fullname} waits in C, where virtual time is unknown: use {REFUSED[fullname]} here, "
                "or run it in a live cluster",
                name=fullname,
            )
        return None


def install() -> None:
    """Look at each import before Python does."""
    sys.meta_path.insert(0, Finder)
