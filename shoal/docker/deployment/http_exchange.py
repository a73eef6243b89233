"""Builds the command that sends an HTTP request from a container, and checks the response (RFC 9112).

BusyBox's wget knows only GET and POST, and follows redirects. So other requests go through its nc.
"""

import re
from urllib.parse import quote, urlsplit

from shoal.scenario.schema.http_request import HttpRequest

SEND = 'echo -n "$1"; exec cat >&2'
"""Runs with the socket as stdin and stdout. A pipe into nc would half-close the connection, which nginx
takes for a client that has gone."""
_HEAD = re.compile(
    r"(?:HTTP/1\.1 1\d\d.*\n(?:[^\r\n]+\r?\n)*\r?\n)*"
    r"(?P<line>HTTP/1\.[01] [2-5]\d\d.*)\n(?P<fields>(?:[^\r\n]+\r?\n)*)\r?\n"
)
_READ_ERROR = re.compile(r"(cat: read error|nc): [\w ]+\n\Z")
_LAST_CHUNK = re.compile(r"^0+(;.*)?\r?\n([^\r\n]+\r?\n)*\r?\n\Z", re.MULTILINE)


class WrongResponse(Exception):
    """A response is missing, is cut short, or has an unexpected status."""

    def __init__(self, text: str, status: int = 0) -> None:
        super().__init__(text)
        self.status = status


def http_request_command(request: HttpRequest) -> tuple[str, ...]:
    """Return the command line that sends an HTTP request from inside a container.

    A request with `method`, `body` or `status` uses nc, and prints the raw response on stderr. Any other
    request uses wget.
    """
    if not request.explicit_option_names:
        return "wget", "-q", "-O", "-", request.url
    url = urlsplit(request.url)
    connect = "busybox", "nc", url.hostname or "", str(url.port or 80)
    return *connect, "-e", "busybox", "sh", "-c", SEND, "sh", format_request(request)


def format_request(request: HttpRequest, *, keeps_connection: bool = False) -> str:
    """Return the text of a request that has `method`, `body` or `status`."""
    url, body = urlsplit(request.url), request.body or ""
    target = url.path or "/"
    if url.query:
        target += f"?{url.query}"
    target = quote(target, safe="%/?:@!$&'()*+,;=")
    lines = [f"{request.effective_method} {target} HTTP/1.1", f"Host: {url.netloc}"]
    lines.append(f"Connection: {'keep-alive' if keeps_connection else 'close'}")
    if body:
        is_json = body.lstrip().startswith(("{", "["))
        lines.append(f"Content-Type: application/{'json' if is_json else 'x-www-form-urlencoded'}")
    if body or request.effective_method in ("POST", "PUT", "PATCH"):
        lines.append(f"Content-Length: {len(body.encode())}")
    return "\r\n".join([*lines, "", body])


def check_response(request: HttpRequest, response: str) -> None:
    """Raise WrongResponse unless a response is complete and has an expected status (default: below 400)."""
    response = _READ_ERROR.sub("", response)
    head = _HEAD.match(response)
    if head is None:
        raise WrongResponse("the connection ended without an HTTP response")
    line = head["line"].strip()
    if (status := _status_in(line)) not in request.good_statuses:
        raise wrong_status(request, line)
    has_body = request.method != "HEAD" and status not in (204, 304)
    if has_body and not _is_body_complete(head["fields"].lower(), response[head.end() :]):
        raise WrongResponse("the connection ended in the middle of the response")


def wrong_status(request: HttpRequest, line: str) -> WrongResponse:
    """Return the error for a response that begins with this line, and whose status is not expected."""
    if expected := request.expected_statuses:
        return WrongResponse(
            f"server returned {line}, not {' or '.join(map(str, expected))}", _status_in(line)
        )
    return WrongResponse(f"server returned error: {line}", _status_in(line))


def _status_in(line: str) -> int:
    return int(line.split()[1][:3])


def _is_body_complete(fields: str, body: str) -> bool:
    if re.search(r"^transfer-encoding:.*chunked", fields, re.MULTILINE):
        return bool(_LAST_CHUNK.search(body))
    length = re.search(r"^content-length:\s*(\d{1,15})", fields, re.MULTILINE)
    # Bytes that are not UTF-8 were replaced, which never makes a body shorter.
    return length is None or len(body.encode()) >= int(length[1])
