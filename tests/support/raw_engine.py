"""Sends any request to a node, for tests of the Engine API itself, which must spell out their paths."""

from typing import Any
from urllib.parse import urlencode

from shoal.docker.api.call import Call, plain_json
from shoal.docker.api.client import EngineClient


class RawEngineClient(EngineClient):
    """Takes a method and a path in place of a call. Its methods raise EngineApiError."""

    def request_json(
        self, method: str, path: str, body: object = None, *, timeout_s: float | None = None, **query: object
    ) -> Any:
        """Send a request; return the decoded JSON response, or None if it is empty."""
        return plain_json(self.request_bytes(method, path, body, timeout_s=timeout_s, **query))

    def request_bytes(
        self, method: str, path: str, body: object = None, *, timeout_s: float | None = None, **query: object
    ) -> bytes:
        """Send a request; return the response body."""
        target = path + (f"?{urlencode(query)}" if query else "")
        return self.send(Call(method, target, bytes, body), timeout_s=timeout_s)
