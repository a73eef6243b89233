"""Defines the response of a host's Engine API, as a transport delivers it."""

from typing import NamedTuple


class Response(NamedTuple):
    """An HTTP response. Its status can be an error."""

    status: int
    body: bytes
