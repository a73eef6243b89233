"""Validates the requests with which a workload of `system: http` describes its store."""

import json
import re
from collections.abc import Iterator

from shoal.judge.printed import compile_pattern
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.http_request import BODY_BYTES_MAX
from shoal.scenario.schema.operations import (
    METHOD_KEYS,
    ScenarioCarry,
    ScenarioCommand,
    fill_in,
    parse_json_path,
    statuses_in,
)

type Problem = tuple[tuple[str, ...], str]
EXAMPLES = {
    "write": 'write: {put: "/kvs/{key}", json: {value: "{value}"}}',
    "read": 'read: {get: "/kvs/{key}", value: $.value}',
}
OWN_HEADERS = ("connection", "content-length", "transfer-encoding")
_PLACEHOLDER = re.compile(r"\{[a-z]+\}")
_PATH = re.compile(r"/[!-~]*")
_HEADER_NAME = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]+")
_HEADER_VALUE = re.compile(r"[ -~]*")


def http_store_problems(spec: ScenarioTraffic) -> Iterator[Problem]:
    """Yield (path in the entry, message) for each error in the keys that describe an HTTP store."""
    if spec.port is None:
        yield (), '"port" is missing here: write the port at which the store serves HTTP'
    for function, example in EXAMPLES.items():
        request = getattr(spec, function)
        if request is None:
            yield (), f'"{function}" is missing here: describe its request, as in {example}'
        elif not isinstance(request, ScenarioCommand) or request.command:
            yield (function,), f"the client of http runs no command: describe a request, as in {example}"
        else:
            problems = (
                *_request_problems(request, function, spec.carry_spec),
                *_answer_problems(request, function),
            )
            yield from (((function, *key), reason) for key, reason in problems)
    if (carry := spec.carry_spec) is not None:
        yield from ((("carry",), reason) for reason in _carry_problems(carry))


def _request_problems(
    request: ScenarioCommand, function: str, carry: ScenarioCarry | None
) -> Iterator[Problem]:
    if len(request.paths) != 1:
        yield (), f"write exactly one of {', '.join(METHOD_KEYS)}, as in {EXAMPLES[function]}"
    for method, path in request.paths.items():
        if not _PATH.fullmatch(path):
            yield (method,), 'write a path such as "/kvs/{key}", in ASCII and without spaces, host or port'
    for name, text in (request.headers or {}).items():
        if not (_HEADER_NAME.fullmatch(name) and _HEADER_VALUE.fullmatch(text)):
            yield ("headers", name), "a header has a name such as X-Token, and one line of ASCII text"
        elif name.lower() in OWN_HEADERS:
            yield ("headers", name), f"the client sets {name} itself: leave this out"
    if request.json is not None and request.body is not None:
        yield ("body",), 'a request has one body: leave out either "json" or "body"'
    if request.body is not None and carry and carry.field and not _is_json_object(request.body):
        yield ("body",), f'`carry` adds the field "{carry.field}", so the body must be a JSON object'
    try:
        whole = json.dumps([request.paths, request.headers, request.json, request.body])
    except TypeError, ValueError:
        yield ("json",), "write only texts, numbers, true, false, null, lists and objects here"
        return
    if len(whole) > BODY_BYTES_MAX:
        yield (), f"a request has at most {BODY_BYTES_MAX:,} bytes"
    needed = {"{key}", "{value}"} if function == "write" else {"{key}"}
    used = set(_PLACEHOLDER.findall(whole))
    for name in sorted(used - needed):
        yield (), f"{function} has no {name}: it has {' and '.join(sorted(needed))}"
    for name in sorted(needed - used):
        yield (
            (),
            f'{function} needs "{name}" in its path, headers or body, in quotes, as in {EXAMPLES[function]}',
        )


def _is_json_object(body: str) -> bool:
    try:
        return isinstance(json.loads(fill_in(body, "key", 1)), dict)
    except ValueError, RecursionError:
        return False


def _answer_problems(request: ScenarioCommand, function: str) -> Iterator[Problem]:
    if request.values:
        yield ("values",), '"values" belongs to a command: say where the value lies, as in value: $.value'
    for key in ("value", "absent"):
        if getattr(request, key) is not None and function != "read":
            yield (key,), f'"{key}" describes the answer to a read: leave it out here'
    if request.value is not None:
        try:
            parse_json_path(request.value)
        except ValueError as error:
            yield ("value",), str(error)
    for key in ("ok", "failed", "absent"):
        answers = getattr(request, key)
        if answers == () or not all(200 <= status <= 599 for status in statuses_in(answers)):
            yield (key,), "write an HTTP status from 200 to 599, a list of them, or a pattern for the body"
        elif isinstance(answers, str) and re.fullmatch(r"[2-5](\d\d|xx)", answers):
            yield (key,), "a text is a pattern for the body: write a status as a number, without quotes"
        elif answers and isinstance(answers, str):
            try:
                compile_pattern(answers, by_line=True, groups_max=None)
            except ValueError as error:
                yield (key,), str(error)
    for key in ("ok", "absent"):
        for status in sorted({*statuses_in(request.failed)} & {*statuses_in(getattr(request, key))}):
            yield ("failed",), f'{status} is also in "{key}": a status has one meaning'


def _carry_problems(carry: ScenarioCarry) -> Iterator[str]:
    if bool(carry.field) == bool(carry.header):
        yield "name either the JSON field or the header of the token, as in {header: X-Token}"
    elif carry.field.startswith("$"):
        yield "write only the name of a field of the outermost JSON object, as in causal-metadata"
    elif carry.header and (not _HEADER_NAME.fullmatch(carry.header) or carry.header.lower() in OWN_HEADERS):
        yield f'"{carry.header}" cannot hold a token: name a header such as X-Token'
    elif carry.header and carry.first is not None:
        if not (isinstance(carry.first, str) and _HEADER_VALUE.fullmatch(carry.first)):
            yield "the first token of a header is one line of ASCII text, in quotes"
    else:
        try:
            json.dumps(carry.first)
        except TypeError, ValueError:
            yield 'the first token is a JSON value, such as null, "" or {}'
