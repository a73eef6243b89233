"""The ready client of any key-value store that speaks HTTP. The workload describes its requests."""

import http.client
import json
from http import HTTPStatus
from typing import Any, NamedTuple
from urllib.parse import urljoin, urlsplit

from shoal.databases.credentials import Login
from shoal.databases.session import (
    NoEffect,
    NotANumber,
    NotServing,
    Session,
    Tunnels,
    Unconfirmed,
    Value,
    Write,
)
from shoal.judge.printed import compile_pattern
from shoal.judge.values import short_repr
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.operations import Answers, ScenarioCommand, fill_in, parse_json_path, statuses_in

BODY_BYTES_MAX = 1 << 22
"""An answer holds one value, and perhaps a token. A longer answer leaves its operation unknown."""
REDIRECTS_MAX = 5
"""Replicas that each take another for the leader redirect in a circle. Then the operation has failed."""
NOT_EXECUTED = (HTTPStatus.TEMPORARY_REDIRECT, HTTPStatus.PERMANENT_REDIRECT)
"""The redirects that a write follows. After the others, the server may have executed it."""
REDIRECTS = (*NOT_EXECUTED, HTTPStatus.MOVED_PERMANENTLY, HTTPStatus.FOUND, HTTPStatus.SEE_OTHER)
NOT_SERVING = (HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT)
SHOWN_MAX = 160
_NOTHING = sentinel("_NOTHING")
"""Stands for a part that an answer lacks. None would be JSON's null."""


class _Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str
    document: Any
    """The body as a JSON value, or _NOTHING."""
    has_length: bool
    """Without a length, the end of the connection ends the answer, even if the server was killed in it."""

    def __str__(self) -> str:
        shown = "".join(letter if letter.isprintable() else " " for letter in self.text[:SHOWN_MAX]).strip()
        return f"HTTP {self.status}: {shown}" if shown else f"HTTP {self.status}"

    @property
    def is_success(self) -> bool:
        return 200 <= self.status < 300

    @property
    def may_be_cut_off(self) -> bool:
        return not self.has_length and self.document is _NOTHING

    def is_among(self, answers: Answers) -> bool:
        """Return whether it has one of these statuses, or this pattern in its body."""
        if answers and isinstance(answers, str):
            return bool(compile_pattern(answers, by_line=True, groups_max=None).search(self.text))
        return self.status in statuses_in(answers)

    def confirms(self, request: ScenarioCommand) -> bool:
        if statuses_in(request.ok):
            return self.is_among(request.ok)
        return self.is_success and (not request.ok or self.is_among(request.ok))


def key_name(store: str, key: object) -> str:
    """Return the name under which an HTTP store gets a key. Some stores take only letters and digits."""
    return f"{store}k{key}"


class HttpStoreSession(Session):
    """Opens a connection for each request, so that an idle one which has broken leaves no write unknown."""

    fault_errors = (http.client.HTTPException,)
    spec: ScenarioTraffic

    def __init__(self, spec: ScenarioTraffic, login: Login, tunnels: Tunnels) -> None:
        super().__init__(spec, login, tunnels)
        if spec.carry_spec:
            self.token = spec.carry_spec.first

    def connect(self) -> None:
        """Do nothing, since each request connects."""

    def has_store(self, store: str) -> bool:
        return False  # its name is random

    def create_store(self, store: str) -> None:
        """Do nothing, since a store is only a prefix of keys."""

    def leads_store(self, store: str) -> bool:
        return False

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        described = self.spec.command_of("read")
        answer = self._ask(described, key_name(store, key), None, REDIRECTS)
        absent = HTTPStatus.NOT_FOUND if described.absent is None else described.absent
        if answer.is_among(described.failed):
            raise NoEffect(str(answer))
        # A status of success can also come with a value, so there it is the lack of one that means absent.
        if answer.is_among(absent) and (isinstance(absent, str) or not answer.is_success):
            return None
        if not answer.confirms(described):
            raise (NotServing if answer.status in NOT_SERVING else NoEffect)(str(answer))
        stored = answer.text.strip() if described.value is None else _find(answer.document, described.value)
        if stored in (_NOTHING, "") and answer.may_be_cut_off:
            raise Unconfirmed(f"the answer may have been cut off ({answer})")
        if stored in (_NOTHING, None, "") and answer.is_among(absent):
            return None
        if stored is _NOTHING:
            raise NotANumber(described=short_repr(str(answer)), lacks=described.value or "")
        if not isinstance(stored, str) and type(stored) is not int:
            raise NotANumber(described=short_repr(json.dumps(stored))[1:-1])
        number = self.parse_number(str(stored))
        self._take_token(answer)
        return number

    def write(self, store: str, key: int, request: Write) -> None:
        described = self.spec.command_of("write")
        answer = self._ask(described, key_name(store, key), request.argument, NOT_EXECUTED)
        is_confirmed, has_failed = answer.confirms(described), answer.is_among(described.failed)
        if has_failed and not (described.ok_pattern and is_confirmed):
            raise NoEffect(str(answer))
        if has_failed or not is_confirmed:
            raise Unconfirmed(str(answer))
        self._take_token(answer)

    def _take_token(self, answer: _Answer) -> None:
        """Keep the token of a confirmed operation. If the answer has none, the client keeps its own."""
        if (carry := self.spec.carry_spec) is None:
            return
        if carry.header and carry.header in answer.headers:
            self.token = " ".join(answer.headers[carry.header].splitlines())
        elif carry.field and isinstance(answer.document, dict) and carry.field in answer.document:
            self.token = answer.document[carry.field]
        elif answer.may_be_cut_off:
            raise Unconfirmed(f"the answer has no token, and may have been cut off ({answer})")

    def _ask(self, described: ScenarioCommand, key: str, value: object, followed: tuple[int, ...]) -> _Answer:
        """Send a request, and follow the redirects with these statuses from inside the container."""
        ((method, path),) = described.paths.items()
        headers, body = self._headers_and_body(described, key, value)
        server, path = self.tunnels.server, fill_in(path, key, value)
        for _ in range(REDIRECTS_MAX + 1):
            answer = self._exchange(server, method.upper(), path, headers, body)
            if answer.status not in followed or answer.is_among(described.failed):
                return answer
            server, path = _target_of_redirect(server, path, answer)
            self.redirected_to = "" if server == self.tunnels.server else server[0]
        raise NoEffect(f"more than {REDIRECTS_MAX} redirects in a row")

    def _headers_and_body(
        self, described: ScenarioCommand, key: str, value: object
    ) -> tuple[dict[str, str], bytes | None]:
        document, text = fill_in(described.json, key, value), fill_in(described.body, key, value)
        headers = {name: fill_in(line, key, value) for name, line in (described.headers or {}).items()}
        if (carry := self.spec.carry_spec) and carry.field:
            document = (json.loads(text) if text else document or {}) | {carry.field: self.token}
        elif carry and self.token is not None:
            headers[carry.header] = self.token
        if document is not None:
            text = json.dumps(document)
        if text is not None and "content-type" not in map(str.lower, headers):
            headers["Content-Type"] = _content_type(text)
        return headers | {"Connection": "close"}, None if text is None else text.encode()

    def _exchange(
        self, server: tuple[str, int], method: str, path: str, headers: dict[str, str], body: bytes | None
    ) -> _Answer:
        connection = http.client.HTTPConnection(server[0] or "localhost", server[1])
        connection.auto_open = False  # it would connect from this machine, and not from the container
        try:
            tunnel = connection.sock = self.tunnels.open(server)
        except OSError as error:
            raise NotServing(self.describe_error(error)) from None
        with tunnel:
            connection.request(method, path, body, headers)
            with connection.getresponse() as response:
                has_length = response.chunked or response.length is not None
                content = response.read(BODY_BYTES_MAX + 1)
                if len(content) > BODY_BYTES_MAX:
                    raise Unconfirmed(f"the answer has more than {BODY_BYTES_MAX:,} bytes")
                if response.length:
                    raise ConnectionError("the answer was cut off")
        text = content.decode(errors="replace")
        try:
            document = json.loads(text)
        except ValueError, RecursionError:
            document = _NOTHING
        return _Answer(response.status, response.headers, text, document, has_length)


def _content_type(body: str) -> str:
    if body.lstrip().startswith(("{", "[", '"')):
        return "application/json"
    return "application/x-www-form-urlencoded" if "=" in body else "text/plain"


def _find(document: Any, path: str) -> Any:
    """Return the part of a JSON value at a path such as `$.value`, or _NOTHING."""
    for step in parse_json_path(path):
        if isinstance(step, str):
            has_step = isinstance(document, dict) and step in document
        else:
            has_step = isinstance(document, list) and step < len(document)
        document = document[step] if has_step else _NOTHING
    return document


def _target_of_redirect(server: tuple[str, int], path: str, answer: _Answer) -> tuple[tuple[str, int], str]:
    """Return the server and the path to which a redirect leads. Raises NoEffect."""
    location = answer.headers.get("Location", "")
    unusable = NoEffect(f"HTTP {answer.status} redirects to {short_repr(location)}, which is no http address")
    try:
        target = urlsplit(urljoin(path, location))
        port = target.port or http.client.HTTP_PORT
    except ValueError:
        raise unusable from None
    if not (location and location.isascii()) or " " in location or target.scheme not in ("", "http"):
        raise unusable
    path = (target.path or "/") + (f"?{target.query}" if target.query else "")
    if target.hostname is None or (target.hostname, port) == (server[0] or "localhost", server[1]):
        return server, path
    return (target.hostname, port), path
