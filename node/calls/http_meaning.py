"""Says what the requests and statuses of all versions of HTTP mean."""

from collections.abc import Mapping

from .conversation import Outcome, Request
from .http_repeats import repeat_of_request
from .kinds import mask_path

_SAFE_METHODS = frozenset(
    {b"GET", b"HEAD", b"OPTIONS", b"TRACE", b"CONNECT", b"QUERY", b"SEARCH", b"REPORT", b"PROPFIND"}
)


def describe_request(method: bytes, target: bytes, headers: Mapping[bytes, bytes]) -> Request:
    if method == b"CONNECT":
        return Request("CONNECT", is_setup=True)
    path, is_write = mask_path(target.decode("latin-1")), method not in _SAFE_METHODS
    return Request(
        f"{method.decode()} {path}",
        is_write=is_write,
        repeat=repeat_of_request(method, path) if is_write else "",
        is_blocking=headers.get(b"accept", b"").startswith(b"text/event-stream"),
    )


def outcome_of_status(status: int) -> Outcome:
    return Outcome("failed" if status >= 500 else "refused" if status >= 400 else "ok", str(status))
