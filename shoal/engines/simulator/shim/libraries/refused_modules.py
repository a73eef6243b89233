"""Blocks the import of libraries that wait in C, outside virtual time. Many programs have a fallback.

uvicorn, for example, uses asyncio's own loop if uvloop cannot be imported.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec

HIDDEN = frozenset(("_queue", "_uuid"))
"""C modules for which the standard library falls back to pure Python."""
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


class ImportBlocker:
    """An import hook that blocks the modules which cannot run on virtual time, such as uvloop and grpc."""

    @staticmethod
    def find_spec(fullname: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        """Raise ImportError for a blocked module. Return None for others, so that the next finder runs."""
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
    """Install the import hook that blocks the modules which cannot run on virtual time."""
    sys.meta_path.insert(0, ImportBlocker)
