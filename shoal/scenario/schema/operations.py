"""Defines how a workload performs one operation: with a command, or with a request to an HTTP store."""

import re
from typing import Any

from shoal.scenario.schema.values import Struct

type Answers = str | int | tuple[int, ...]
"""A regular expression, or HTTP statuses."""
METHOD_KEYS = ("get", "put", "post", "patch")
REQUEST_KEYS = (*METHOD_KEYS, "headers", "json", "body", "value", "absent")
"""The keys of an operation that only `system: http` has."""
_PATH_STEP = re.compile(r"\.(?P<field>[^.\[\]]+)|\[(?P<index>[0-9]{1,6})\]")


class ScenarioCommand(Struct, frozen=True, kw_only=True):
    """The command of a workload's operation or, with `system: http`, its request."""

    command: tuple[str, ...] | str = ()
    """The program and its arguments, or a statement for `client`. Shoal fills in `{value}`, `{old}`, `{key}`
    and `{client}`."""
    ok: Answers = ""
    """This output pattern confirms the operation, if the exit code is 0. A request can also list HTTP
    statuses; by default 200 to 299."""
    failed: Answers = ""
    """This output pattern, or one of these HTTP statuses, means that the operation had no effect."""
    values: str = ""
    """Each match in a read's output, or its group, is one value. Without a match, the read is empty if the
    output is blank or matches `ok`."""
    get: str | None = None
    """The path and query of a request with this method, such as `/kvs/{key}`."""
    put: str | None = None
    """The path and query of a request with this method, such as `/kvs/{key}`."""
    post: str | None = None
    """The path and query of a request with this method, such as `/kvs/{key}`."""
    patch: str | None = None
    """The path and query of a request with this method, such as `/kvs/{key}`."""
    headers: dict[str, str] | None = None
    """The request's headers."""
    json: dict[str, Any] | None = None
    """The request's body as JSON, such as `{value: "{value}"}`."""
    body: str | None = None
    """The body as text, in place of `json`."""
    value: str | None = None
    """Where a read's JSON answer has the value, such as `$.value`; by default the whole body."""
    absent: Answers | None = None
    """The HTTP statuses, or the pattern in the body, for a key without a value; by default 404."""

    @property
    def command_words(self) -> tuple[str, ...]:
        """The command as a tuple: a program and its arguments, or a single statement such as an SQL query."""
        return (self.command,) if isinstance(self.command, str) else self.command

    @property
    def ok_pattern(self) -> str:
        """The regular expression in `ok`, or ""."""
        return self.ok if isinstance(self.ok, str) else ""

    @property
    def failed_pattern(self) -> str:
        """The regular expression in `failed`, or ""."""
        return self.failed if isinstance(self.failed, str) else ""

    @property
    def paths(self) -> dict[str, str]:
        """The path of the request by the key of its method. A valid request has exactly one."""
        return {key: path for key in METHOD_KEYS if (path := getattr(self, key)) is not None}


class ScenarioCarry(Struct, frozen=True, kw_only=True):
    """The token that each HTTP client carries from an answer to its next request."""

    field: str = ""
    """Its field in the JSON bodies. A GET request gets such a body, too."""
    header: str = ""
    """Its header, in place of `field`."""
    first: Any = None
    """The token before the first answer; by default null, or no header."""


def statuses_in(answers: Answers | None) -> tuple[int, ...]:
    """Return the HTTP statuses that a key such as `failed` lists. A pattern lists none."""
    if isinstance(answers, int):
        return (answers,)
    return answers if isinstance(answers, tuple) else ()


def parse_json_path(path: str) -> list[str | int]:
    """Return the fields and indexes of a path such as `$.items[0].value`. Raises ValueError."""
    if not path.startswith("$") or _PATH_STEP.sub("", path[1:]):
        raise ValueError(
            f'"{path}" is no place in a JSON answer: write one such as $.value or $.items[0].value'
        )
    return [step["field"] or int(step["index"]) for step in _PATH_STEP.finditer(path)]


def fill_in(template: Any, key: str, value: object) -> Any:
    """Return a text or a JSON value in whose texts `{key}` and `{value}` are replaced."""
    if isinstance(template, str):
        return template.replace("{key}", key).replace("{value}", str(value))
    if isinstance(template, dict):
        return {fill_in(name, key, value): fill_in(item, key, value) for name, item in template.items()}
    if isinstance(template, list | tuple):
        return [fill_in(item, key, value) for item in template]
    return template
