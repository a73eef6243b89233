"""The common part of the sessions that speak HTTP."""

import http.client
import json
from http import HTTPStatus

from shoal.databases.session import AccessDenied, Session


class HttpSession(Session):
    """A session with one persistent HTTP connection."""

    fault_errors = (http.client.IncompleteRead, http.client.BadStatusLine)

    def connect(self) -> None:
        self.headers: dict[str, str] = {}
        self._http = http.client.HTTPConnection(self.spec.target or "localhost", self.tunnels.server[1])
        self._http.auto_open = False  # it would connect from this machine, and not from the container
        self._http.sock = self.tunnels.open()
        self.cleanup.callback(self._http.close)

    def request(self, method: str, path: str, body: str = "") -> tuple[http.client.HTTPResponse, str]:
        """Send a request, and return the response with its body."""
        if self._http.sock is None:  # the last response has closed the connection
            self._http.sock = self.tunnels.open()
        self._http.request(method, path, body.encode() or None, self.headers)
        with self._http.getresponse() as response:
            has_length = response.chunked or response.length is not None
            text = response.read().decode(errors="replace")
        if not has_length and (response.status == HTTPStatus.OK or text.startswith("{")):
            # http.client takes the end of the connection for the end of the headers, and of such a body.
            try:
                json.loads(text)
            except ValueError:
                raise ConnectionError("the reply was cut off") from None
        if response.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
            raise AccessDenied(f"HTTP {response.status}: {text}")
        return response, text
