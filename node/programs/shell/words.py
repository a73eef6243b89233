"""The shell's tokenizer: splits source text into operators and words.

echo "a $b" >x   -->   Word(echo)  Word("a ", $b)  >  Word(x)
"""

import re
from dataclasses import dataclass
from typing import Literal

from ..options import UnsupportedUsage

_OPERATOR = re.compile(r"&&|\|\||[12]?>&[12]|[12]?>>?|<<?|[;&|()\n]")
_PLAIN = re.compile(r"[^\s;&|<>()'\"\\$`]+")
_PLAIN_IN_QUOTES = re.compile(r'[^"\\$`]+')
_VARIABLE = re.compile(r"\$(?:\{([A-Za-z_]\w*|\d)\}|([A-Za-z_]\w*|[\d?#$@*]))")


class ShellSyntaxError(Exception):
    """The text is not valid shell syntax."""


class IncompleteInput(ShellSyntaxError):
    """The text ends too early: a quote, a bracket or a loop is still open."""


@dataclass(frozen=True, slots=True)
class WordPart:
    """One part of a shell word: either literal text or a variable reference. `a$b` has two parts."""

    kind: Literal["text", "variable"]
    text: str
    is_quoted: bool


Word = tuple[WordPart, ...]
Token = str | Word
"""An operator, or a word."""


def tokenize(text: str) -> list[Token]:
    """Split shell source into tokens. Raises ShellSyntaxError, UnsupportedUsage."""
    found: list[Token] = []
    at = 0
    while at < len(text):
        if text[at].isspace() and text[at] != "\n":
            at += 1
        elif text.startswith("\\\n", at):
            at += 2
        elif text[at] == "#":
            end = text.find("\n", at)
            at = len(text) if end < 0 else end
        elif match := _OPERATOR.match(text, at):
            if match[0] == "<<":
                raise UnsupportedUsage("<<")
            found.append(match[0])
            at = match.end()
        else:
            word, at = _scan_word(text, at)
            found.append(word)
    return found


def _scan_word(text: str, at: int) -> tuple[Word, int]:
    """Scan the word at index ``at``; return it and the index after it."""
    pieces: list[WordPart] = []
    while at < len(text):
        if text[at] == "'":
            end = text.find("'", at + 1)
            if end < 0:
                raise IncompleteInput("unterminated quoted string")
            pieces.append(WordPart("text", text[at + 1 : end], is_quoted=True))
            at = end + 1
        elif text[at] == '"':
            inside, at = _scan_double_quoted(text, at + 1)
            pieces += inside
        elif text[at] == "\\":
            pieces.append(WordPart("text", text[at + 1 : at + 2], is_quoted=True))
            at += 2
        elif text[at] in "$`":
            piece, at = _scan_variable(text, at, is_quoted=False)
            pieces.append(piece)
        elif match := _PLAIN.match(text, at):
            if "*" in match[0]:
                raise UnsupportedUsage(f"the pattern {match[0]}")
            pieces.append(WordPart("text", match[0], is_quoted=False))
            at = match.end()
        else:
            break
    return tuple(pieces), at


def _scan_double_quoted(text: str, at: int) -> tuple[list[WordPart], int]:
    pieces = [WordPart("text", "", is_quoted=True)]
    while at < len(text) and text[at] != '"':
        if text[at] == "\\":
            escaped = text[at + 1 : at + 2]
            pieces.append(WordPart("text", escaped if escaped in '$`"\\' else f"\\{escaped}", is_quoted=True))
            at += 2
        elif text[at] in "$`":
            piece, at = _scan_variable(text, at, is_quoted=True)
            pieces.append(piece)
        else:
            match = _PLAIN_IN_QUOTES.match(text, at)
            assert match is not None, "every other character is plain"
            pieces.append(WordPart("text", match[0], is_quoted=True))
            at = match.end()
    if at >= len(text):
        raise IncompleteInput("unterminated quoted string")
    return pieces, at + 1


def _scan_variable(text: str, at: int, *, is_quoted: bool) -> tuple[WordPart, int]:
    """Scan $NAME or ${NAME} at index ``at``; return the variable reference and the index after it."""
    if text.startswith(("$(", "`"), at):
        raise UnsupportedUsage("`" if text[at] == "`" else "$(")
    if match := _VARIABLE.match(text, at):
        return WordPart("variable", match[1] or match[2], is_quoted), match.end()
    if text.startswith("${", at):
        raise UnsupportedUsage(text[at:].partition("}")[0][:40] + "}")
    return WordPart("text", "$", is_quoted), at + 1
