"""Defines the HTTP request that a scenario sends as background traffic, or in an `expect` step."""

from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple
from urllib.parse import urlsplit

type Method = Literal["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]
type Statuses = int | tuple[int, ...]
BODY_BYTES_MAX = 32_768
"""The largest request body. The whole request must fit into one argument of a command."""


class HttpRequest(NamedTuple):
    """An HTTP request in a scenario, with its expected status. Fields that the scenario omits are None."""

    address: str
    method: Method | None = None
    body: str | None = None
    status: Statuses | None = None

    @property
    def url(self) -> str:
        """The address with a scheme, by default http."""
        return self.address if "://" in self.address else f"http://{self.address}"

    @property
    def explicit_option_names(self) -> list[str]:
        """The names of the optional keys (`method`, `body`, `status`) that the scenario has set."""
        return [key for key in ("method", "body", "status") if getattr(self, key) is not None]

    @property
    def effective_method(self) -> Method:
        """The HTTP method to send. It defaults to POST if the request has a body, and to GET otherwise."""
        return self.method or ("GET" if self.body is None else "POST")

    @property
    def expected_statuses(self) -> tuple[int, ...]:
        """The HTTP status codes that the scenario expects, or an empty tuple if it does not specify any."""
        return (self.status,) if isinstance(self.status, int) else self.status or ()

    @property
    def good_statuses(self) -> Sequence[int]:
        """The HTTP status codes with which the request succeeds."""
        return self.expected_statuses or range(200, 400)

    def __str__(self) -> str:
        return self.address if self.effective_method == "GET" else f"{self.effective_method} {self.address}"

    def validation_errors(self) -> Iterator[tuple[str, str]]:
        """Validate the HTTP request, and yield (scenario key, error message) for each problem."""
        if self.status == () or not all(200 <= status <= 599 for status in self.expected_statuses):
            yield "status", "write an HTTP status from 200 to 599, or a list of them"
        if self.body and ("\0" in self.body or len(self.body.encode()) > BODY_BYTES_MAX):
            yield "body", f"a body is text of at most {BODY_BYTES_MAX:,} bytes, without NUL"
        if self.explicit_option_names and not self.is_plain_http():
            key = self.explicit_option_names[0]
            yield key, f'"{key}" needs an address such as web:8000/orders, without https or a user name'

    def is_plain_http(self) -> bool:
        """Return whether the address is valid, and needs neither TLS nor a login."""
        try:
            url = urlsplit(self.url)
            return url.scheme == "http" and bool(url.hostname) and url.port != 0 and url.username is None
        except ValueError:
            return False
