"""The shell's parser, which turns tokens into a syntax tree.

A script is a list of pipelines, separated by `&&`, `||`, `;`, `&` or newlines. A pipeline is a list of
commands joined by `|`, and may be negated by `!`. A command is a list of words, or an `if`, `while`, `until`
or `for` statement. Any command may be followed by redirections such as `> file` or `2>&1`.
"""

import re
from dataclasses import dataclass

from ..options import UnsupportedUsage
from .words import IncompleteInput, ShellSyntaxError, Token, Word, tokenize

DEPTH_MAX = 30
"""How deeply commands may be nested."""
TEXT_LENGTH_MAX = 262_144
_REFUSED = ("case", "elif", "function", "select", "time", "[[", "(", "{")


@dataclass(frozen=True, slots=True)
class Redirection:
    """Redirects stdin (0), stdout (1) or stderr (2) to a file, or to another stream (">&1")."""

    stream: int
    operator: str
    target: Word


@dataclass(frozen=True, slots=True)
class SimpleCommand:
    """A simple command: variable assignments, a program and its arguments."""

    words: tuple[Word, ...]
    redirections: tuple[Redirection, ...]


@dataclass(frozen=True, slots=True)
class CompoundCommand:
    """A parsed `if`, `while`, `until` or `for` statement of the shell.

    ``parts`` holds its command lists. An `if` has a condition, a body and an optional else body. A `while` or
    `until` has a condition and a body. A `for` has only a body; its loop variable is in ``name``, and the
    values are in ``words``.
    """

    kind: str
    parts: tuple[Commands, ...]
    name: str
    words: tuple[Word, ...]
    redirections: tuple[Redirection, ...]


Command = SimpleCommand | CompoundCommand


@dataclass(frozen=True, slots=True)
class Pipeline:
    """A parsed shell pipeline: one or more commands joined by `|`.

    ``condition`` is the operator "&&" or "||" that links it to the previous pipeline, or "" if there is none.
    """

    commands: tuple[Command, ...]
    condition: str
    is_negated: bool
    is_background: bool


Commands = tuple[Pipeline, ...]


def parse_script(text: str) -> Commands:
    """Parse shell source code. Raises ShellSyntaxError, UnsupportedUsage."""
    if len(text) > TEXT_LENGTH_MAX:
        raise ShellSyntaxError("the text is too long")
    return _Parser(tokenize(text)).parse_commands("")


class _Parser:
    def __init__(self, found: list[Token]) -> None:
        self._tokens = found
        self._at = 0
        self._depth = 0
        self._ended_by = ""
        """The keyword that terminated the last command list."""

    def parse_commands(self, *ends: str) -> Commands:
        """Parse commands until one of the keywords in ``ends``, such as "fi", and consume that keyword.

        An empty string in ``ends`` stands for the end of the input.
        """
        self._depth += 1
        if self._depth > DEPTH_MAX:
            raise ShellSyntaxError("commands are nested too deeply")
        found: list[Pipeline] = []
        condition = ""
        while True:
            while self._accept_token("\n"):
                pass
            if not condition and self._peek() in ends:
                self._ended_by = self._peek()
                self._at += 1
                self._depth -= 1
                return tuple(found)
            is_negated = bool(self._accept_token("!"))
            commands = [self._parse_command()]
            while self._accept_token("|"):
                while self._accept_token("\n"):
                    pass
                commands.append(self._parse_command())
            is_background = bool(self._accept_token("&"))
            found.append(Pipeline(tuple(commands), condition, is_negated, is_background))
            condition = "" if is_background else self._accept_token("&&", "||")
            if not (
                condition or is_background or self._accept_token(";", "\n") or self._peek() in ("", *ends)
            ):
                raise self._syntax_error()

    def _peek(self) -> str:
        """Return the text of the next token without consuming it, or "" at the end of the input.

        For a word with quotes or variables, return the placeholder " ", so that it never matches a keyword.
        """
        if self._at >= len(self._tokens):
            return ""
        token = self._tokens[self._at]
        if isinstance(token, str):
            return token
        is_plain = len(token) == 1 and token[0].kind == "text" and not token[0].is_quoted
        return token[0].text if is_plain else " "

    def _accept_token(self, *wanted: str) -> str:
        """Consume and return the next operator or keyword if it is one of ``wanted``; else return ""."""
        found = self._peek()
        if found not in wanted:
            return ""
        self._at += 1
        return found

    def _expect_keyword(self, wanted: str) -> None:
        while self._accept_token("\n", ";"):
            pass
        if not self._accept_token(wanted):
            raise self._syntax_error()

    def _syntax_error(self) -> ShellSyntaxError:
        found = self._peek()
        if not found:
            return IncompleteInput("syntax error: unexpected end of file")
        return ShellSyntaxError(f'syntax error: unexpected "{found}"'.replace("\n", "newline"))

    def _parse_command(self) -> Command:
        if self._peek() in _REFUSED:
            raise UnsupportedUsage(self._peek())
        kind = self._accept_token("if", "while", "until", "for")
        name, words = "", []
        match kind:
            case "":
                return self._parse_simple_command()
            case "if":
                parts = [self.parse_commands("then"), self.parse_commands("else", "fi")]
                if self._ended_by == "else":
                    parts.append(self.parse_commands("fi"))
            case "while" | "until":
                parts = [self.parse_commands("do"), self.parse_commands("done")]
            case _:
                name = self._peek()
                self._at += 1
                if not re.fullmatch(r"[A-Za-z_]\w*", name) or not self._accept_token("in"):
                    raise self._syntax_error()
                words = self._parse_words()
                self._expect_keyword("do")
                parts = [self.parse_commands("done")]
        return CompoundCommand(kind, tuple(parts), name, tuple(words), self._parse_redirections())

    def _parse_words(self) -> list[Word]:
        found: list[Word] = []
        while self._at < len(self._tokens) and not isinstance(token := self._tokens[self._at], str):
            found.append(token)
            self._at += 1
        return found

    def _parse_redirections(self) -> tuple[Redirection, ...]:
        found: list[Redirection] = []
        while match := re.fullmatch(r"([12]?)([<>]>?)(?:&([12]))?", self._peek()):
            self._at += 1
            stream = int(match[1] or match[2] != "<")
            if match[3]:
                found.append(Redirection(stream, f">&{match[3]}", ()))
                continue
            target = self._tokens[self._at] if self._at < len(self._tokens) else ""
            if isinstance(target, str):
                raise self._syntax_error()
            found.append(Redirection(stream, match[2], target))
            self._at += 1
        return tuple(found)

    def _parse_simple_command(self) -> SimpleCommand:
        words: list[Word] = []
        redirections: list[Redirection] = []
        before = -1
        while before != self._at:
            before = self._at
            words += self._parse_words()
            redirections += self._parse_redirections()
        if not words and not redirections:
            raise self._syntax_error()
        if self._peek() == "(":
            raise UnsupportedUsage("a function")
        return SimpleCommand(tuple(words), tuple(redirections))
