"""Reads the values of a .env file by Compose's rules, for a scenario that may have to do without Compose."""

import re
from collections.abc import Mapping

_BLANK = re.compile(r"(?:\s+|#.*)*")
_LITERAL = r"'(?P<literal>(?:\\[\s\S]|[^'\\])*)'"
_QUOTED = r'"(?P<quoted>(?:\\[\s\S]|[^"\\])*)"'
_PLAIN = r"""(?P<plain>(?!['" \t]).*)"""
_ASSIGNMENT = re.compile(
    rf"(?:export[ \t]+)?(?P<name>[\w.\[\]-]+)[ \t]*(?:$|[=:][ \t]*(?:{_LITERAL}|{_QUOTED}|{_PLAIN}))",
    re.MULTILINE,
)
_ESCAPES = dict(zip('abfnrtv"\\$', (*'\a\b\f\n\r\t\v"\\', "$$"), strict=True))
_VARIABLE = re.compile(
    r"\$(?:(\$)|([A-Za-z_]\w*)|\{(?:([A-Za-z_]\w*)(?:(:?[-+?])((?:[^{}]|\{[^{}]*\})*))?\})?)", re.ASCII
)


class InvalidEnvFile(ValueError):
    """A line of a .env file is wrong. The message does not quote it, because it may have a secret."""


def parse_env_values(text: str, environment: Mapping[str, str]) -> dict[str, str]:
    """Return a file's values, which may use ``environment`` and earlier lines. Raises InvalidEnvFile."""
    values: dict[str, str] = {}
    position = 0
    while (blank := _BLANK.match(text, position)) and blank.end() < len(text):
        line = text.count("\n", 0, blank.end()) + 1
        if (found := _ASSIGNMENT.match(text, blank.end())) is None:
            raise InvalidEnvFile(f"line {line} is not NAME=VALUE, or lacks its closing quote")
        position = found.end()
        if found["literal"] is not None:
            values[found["name"]] = found["literal"].replace("\\'", "'")
            continue
        if found["quoted"] is not None:
            value = re.sub(r"\\(.)", lambda escape: _ESCAPES.get(escape[1], escape[0]), found["quoted"])
        elif found["plain"] is not None:
            value = found["plain"].partition(" #")[0].rstrip()
        else:
            continue  # a name alone keeps the value of the environment
        try:
            values[found["name"]] = _interpolate(value, {**values, **environment})
        except KeyError:
            raise InvalidEnvFile(f'line {line} has a "${{" without a value: write "$$" for a "$"') from None
    return values


def _interpolate(text: str, variables: Mapping[str, str]) -> str:
    """Replace $NAME, ${NAME} and ${NAME:-DEFAULT} with its relatives. Raises KeyError."""

    def value_of(found: re.Match[str]) -> str:
        dollar, bare_name, name, operator, other = found.groups("")
        if dollar:
            return dollar
        if not (name := name or bare_name):
            raise KeyError(name)
        value = variables.get(name, "")
        is_set = bool(value) if operator.startswith(":") else name in variables
        if operator.endswith("?") and not is_set:
            raise KeyError(name)
        takes_other = is_set if operator.endswith("+") else operator.endswith("-") and not is_set
        return _interpolate(other, variables) if takes_other else value

    return _VARIABLE.sub(value_of, text)
