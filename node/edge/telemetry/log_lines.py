"""Writes and reads lines of a node's log, as text or as JSON.

    2026-01-01T00:00:03.500Z warning store.away node=node-1 reason="no answer"
    {"timestamp": "2026-01-01T00:00:03.500Z", "level": "warning", "event": "store.away", "node": "node-1", ...

Both forms contain the same values: in text, a string that looks like a number has quotes.
"""

import json
import re
from collections.abc import Mapping
from typing import Any

from ...model.telemetry import truncate_text
from ...settings import LOG_LEVELS

HEAD = ("timestamp", "level", "event")
UNREADABLE = "log.unreadable"
"""The event for a line that cannot be read, such as one that a full disk has cut."""

_PLAIN = re.compile(r"[!#-<>-[\]-~]+")
"""Printable ASCII without space, quotes, equals sign and backslash."""
_JSON_START = re.compile(r"[-0-9\[{]|true|false|null|NaN|Infinity")
"""Matches the start of any unquoted JSON value. It avoids failed attempts to parse, which are slow."""
_FIELD = r' [^\s="]+=(?:"(?:[^"\\]|\\.)*"|[^\s"]+)'
_FIELDS = re.compile(_FIELD)
_LINE = re.compile(rf'(\S+) ({"|".join(LOG_LEVELS)}) ([^\s="]+)((?:{_FIELD})*)')


def _shorten_value(value: object) -> object:
    """Return numbers, booleans and None as they are, and anything else as text of limited length."""
    if value is None or isinstance(value, bool | int | float):
        return value
    return truncate_text(str(value))


def format_text_log_line(line: Mapping[str, Any]) -> str:
    """Format a log line for people, as one line of printable ASCII."""
    words = [str(line[key]) for key in HEAD]
    words.extend(field(key, value) for key, value in line.items() if key not in HEAD)
    return " ".join(words)


def field(name: str, value: object) -> str:
    """Format one field of a text line: reason="no answer"."""
    return f"{name}={_format_value(_shorten_value(value))}"


def format_json_log_line(line: Mapping[str, Any]) -> str:
    """Format a log line for programs, as JSON."""
    return json.dumps(
        {key: line[key] for key in HEAD} | {key: _shorten_value(value) for key, value in line.items()}
    )


def _format_value(value: object) -> str:
    if not isinstance(value, str):
        return json.dumps(value)
    is_plain = _PLAIN.fullmatch(value) and (not _JSON_START.match(value) or _parse_value(value) == value)
    return value if is_plain else json.dumps(value)


def _parse_value(word: str) -> Any:
    """Parse a log field's value as JSON; return the text unchanged if it is not valid JSON."""
    try:
        return json.loads(word)
    except ValueError, RecursionError:
        return word


def read(text: str) -> dict[str, Any]:
    """Parse a log line in text or JSON format into a dict of its fields.

    A malformed line is returned as an error-level event named "log.unreadable".
    """
    if text.startswith("{"):
        line = _parse_value(text)
        if isinstance(line, dict) and line.keys() >= set(HEAD):
            return line
    elif found := _LINE.fullmatch(text):
        fields = [field.strip().partition("=") for field in _FIELDS.findall(found[4])]
        return dict(zip(HEAD, found.groups(), strict=False)) | {
            key: _parse_value(word) for key, _, word in fields
        }
    return {"timestamp": "", "level": "error", "event": UNREADABLE, "text": text}
