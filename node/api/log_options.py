"""Parses the query parameters of container and service log requests."""

from __future__ import annotations

from ..errors import InvalidParameter
from ..model.output import DockerLogsOptions
from .http import MULTIPLEXED_STREAM, RAW_STREAM, Request
from .timestamps import parse_timestamp

MULTIPLEXED_SINCE = (1, 42)


def parse_log_options(request: Request, now: float) -> DockerLogsOptions:
    """Parse a log request's options. ``now`` is in seconds since 1970. Raises InvalidParameter."""
    stdout, stderr = request.query_bool("stdout"), request.query_bool("stderr")
    if not stdout and not stderr:
        raise InvalidParameter("Bad parameters: you must choose at least one stream")
    return DockerLogsOptions(
        stdout=stdout,
        stderr=stderr,
        follow=request.query_bool("follow"),
        tail=_parse_tail(request.query_value("tail")),
        since_s=parse_timestamp(request.query_value("since"), now),
        until_s=parse_timestamp(request.query_value("until"), now),
    )


def _parse_tail(text: str) -> int | None:
    """Parse `tail`, a line count. Anything else, such as "all", means all lines (moby: daemon/logs.go)."""
    return int(text) if text.isascii() and text.isdecimal() and len(text) < 10 else None


def stream_content_type(request: Request, *, tty: bool) -> str:
    """Return the content type of an output stream: raw or multiplexed."""
    return RAW_STREAM if tty or request.version < MULTIPLEXED_SINCE else MULTIPLEXED_STREAM
