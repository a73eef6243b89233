"""Says what the requests and statuses of all versions of HTTP mean."""

from __future__ import annotations

from collections.abc import Mapping

from .conversation import Outcome, Request
from .kinds import mask_path

_SAFE_METHODS = frozenset(
    {b"GET", b"HEAD", b"OPTIONS", b"TRACE", b"CONNECT", b"QUERY", b"SEARCH", b"REPORT", b"PROPFIND"}
)


def describe_request(method: bytes, target: bytes, headers: Mapping[bytes, bytes]) -> Request:
    if method == b"CONNECT":
        return Request("CONNECT", is_setup=True)
    return Request(
        f"{method.decode()} {mask_path(target.decode('latin-1'))}",
        is_write=method not in _SAFE_METHODS,
        is_blocking=headers.get(b"accept", b"").startswith(b"text/event-stream"),
    )


def outcome_of_status(status: int) -> Outcome:
    return Outcome("failed" if status >= 500 else "refused" if status >= 400 else "ok", str(status))
