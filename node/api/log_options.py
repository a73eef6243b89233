"""Parses the query parameters of container and service log requests."""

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
    """Parse the value of `docker logs --tail` into a number of lines.

    Returns None, meaning all lines, for a non-numeric value such as "all" (moby: daemon/logs.go).
    """
    return int(text) if text.isascii() and text.isdecimal() and len(text) < 10 else None


def stream_content_type(request: Request, *, tty: bool) -> str:
    """Return the HTTP Content-Type for a container's output.

    It is Docker's raw stream type for a TTY or an old API version, and the multiplexed type otherwise.
    """
    return RAW_STREAM if tty or request.version < MULTIPLEXED_SINCE else MULTIPLEXED_STREAM
