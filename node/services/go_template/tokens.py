"""Splits a template into text and the tokens of its actions (Go: text/template/parse/lex.go)."""

import re
from collections.abc import Iterator
from typing import NamedTuple

SPACE = " \t\r\n"
_OPEN = re.compile(r"\{\{(-[ \t\r\n])?")
_CLOSE = re.compile(r"([ \t\r\n]-)?\}\}")
_SPACES = re.compile(r"[ \t\r\n]*")
_TOKEN = re.compile(
    r"""(?P<string>"(?:[^"\\\n]|\\.)*"|`[^`]*`)
    |(?P<character>'(?:[^'\\\n]|\\.)*')
    |(?P<number>(?:[+-]|\.?[0-9])(?:[eEpP][+-]|[\w.])*)
    |(?P<field>\.\w+)
    |(?P<variable>\$\w*)
    |(?P<word>\w+)
    |(?P<sign>:=|[!\#%-&(-~])""",
    re.VERBOSE,
)
_UNTERMINATED = {'"': "quoted string", "`": "raw quoted string", "'": "character constant"}


class TemplateError(Exception):
    """A template is malformed, or cannot be executed. ``at`` is the offset in its text."""

    def __init__(self, message: str, at: int, node: str = "") -> None:
        super().__init__(message)
        self.at = at
        self.node = node
        """The expression that was being executed; "" for an error of syntax."""


class Token(NamedTuple):
    """One token of a Go template. ``kind`` is its type, such as "text", "{{", "string", "field" or "EOF"."""

    kind: str
    text: str
    at: int
    follows_space: bool = False


def tokenize(source: str) -> Iterator[Token]:
    """Yield the tokens of a Go template, omitting comments and the whitespace that `{{-` and `-}}` trim."""
    at = 0
    while opening := _OPEN.search(source, at):
        text = source[at : opening.start()]
        yield Token("text", text.rstrip(SPACE) if opening[1] else text, at)
        at = opening.end()
        if source.startswith("/*", at):
            if (end := source.find("*/", at + 2)) < 0:
                raise TemplateError("unclosed comment", at)
            if not (closing := _CLOSE.match(source, end + 2)):
                raise TemplateError("comment ends before closing delimiter", at)
        else:
            yield Token("{{", "{{", opening.start())
            while True:
                start = _skip_spaces(source, at)
                if closing := _CLOSE.match(source, max(at, start - 1)) or _CLOSE.match(source, start):
                    break
                yield (token := _read_token(source, start, follows_space=start > at))
                at = start + len(token.text)
            yield Token("}}", "}}", start)
        at = _skip_spaces(source, closing.end()) if closing[1] else closing.end()
    yield Token("text", source[at:], at)
    yield Token("EOF", "", len(source))


def _skip_spaces(source: str, at: int) -> int:
    spaces = _SPACES.match(source, at)
    return spaces.end() if spaces else at


def _read_token(source: str, at: int, *, follows_space: bool) -> Token:
    if found := _TOKEN.match(source, at):
        return Token(found.lastgroup or "", found[0], at, follows_space)
    if at == len(source):
        raise TemplateError("unclosed action", at)
    if source[at] in _UNTERMINATED:
        raise TemplateError(f"unterminated {_UNTERMINATED[source[at]]}", at)
    raise TemplateError(f"unrecognized character in action: U+{ord(source[at]):04X}", at)
