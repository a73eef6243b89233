"""Reads the variables and options of a server's container, as its shell would expand them."""

from __future__ import annotations

import itertools
import re
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from shlex import quote

_EXPANSION = r"\$\([^)]*\)|`[^`]*`|\$\{[^}]*\}|\$\w+"
_QUOTED = rf"""'[^']*'|"(?:{_EXPANSION}|\\.|[^"\\])*+\""""
_COMMENT_OR_WORD = re.compile(rf"#.*|((?:{_QUOTED}|{_EXPANSION}|\\.|[^\s;&|])+)")
_SPECIAL = re.compile(rf"({_QUOTED}|{_EXPANSION}|\\.)")
_SPECIAL_IN_QUOTES = re.compile(rf"""({_EXPANSION}|\\[$`"\\])""")
_VARIABLE = re.compile(r"\$\{?(?P<name>\w+)(?::?\?[^}]*|:?[-=](?P<default>[^}]*))?\}?")
_FILE_CONTENT = re.compile(r"(?:\$\(|`)\s*(?:cat\s|<)\s*(?P<path>\S+)\s*[)`]")
_OPTION = re.compile(r"--?(?P<name>[\w-]+)(?:(?P<separator>=|\s+)(?P<value>.*))?", re.DOTALL)


class _NeedsShell(Exception):
    """Only running the container's script would tell the value."""


class ServerSettings:
    """The `Config` of a container. ``read_file`` returns the text of one of its files, or ""."""

    def __init__(
        self, config: Mapping[str, Sequence[str] | None], read_file: Callable[[str], Awaitable[str]]
    ) -> None:
        self._read_file = read_file
        self._values = dict(entry.partition("=")[::2] for entry in config.get("Env") or ())
        self._unexpanded: dict[str, str] = {}
        words = _shell_words([*(config.get("Entrypoint") or ()), *(config.get("Cmd") or ())])
        for word, following in itertools.pairwise([*words, ""]):
            if option := _OPTION.fullmatch(word):
                self._unexpanded[f"--{option['name']}"] = option["value"] or following
            elif assignment := re.fullmatch(r"(\w+)=(.*)", word):
                self._unexpanded[assignment[1]] = assignment[2]

    async def look_up(self, name: str) -> str:
        """Return the value of a variable or an `--option`; "" if it is not set, or cannot be known."""
        if not self._values.get(name) and name in self._unexpanded:
            try:
                self._values[name] = await self._expand(self._unexpanded.pop(name))
            except _NeedsShell:
                self._values[name] = ""
        if not self._values.get(name) and (path := self._values.get(f"{name}_FILE")):
            self._values[name] = await self._read_file(path)
        return self._values.get(name, "")

    async def _expand(self, word: str, special: re.Pattern[str] = _SPECIAL) -> str:
        pieces = special.split(word)
        pieces[1::2] = [await self._expand_piece(piece) for piece in pieces[1::2]]
        return "".join(pieces)

    async def _expand_piece(self, piece: str) -> str:
        if piece.startswith("\\"):
            return piece[1:]
        if piece.startswith("'"):
            return piece[1:-1]
        if piece.startswith('"'):
            return await self._expand(piece[1:-1], _SPECIAL_IN_QUOTES)
        if variable := _VARIABLE.fullmatch(piece):
            return await self.look_up(variable["name"]) or await self._expand(variable["default"] or "")
        if file := _FILE_CONTENT.fullmatch(piece):
            return await self._read_file(await self._expand(file["path"]))
        raise _NeedsShell


def _shell_words(command: Sequence[str]) -> Iterator[str]:
    """Yield the words of a command, and of the script in `sh -c SCRIPT`, with the quotes of a shell."""
    for previous, word in itertools.pairwise(["", *command]):
        if re.fullmatch(r"-[elux]*c[elux]*", previous):
            yield from filter(None, _COMMENT_OR_WORD.findall(word.replace("\\\n", "")))
        elif (option := _OPTION.fullmatch(word)) and option["separator"]:
            # Redis reads the one word `--requirepass "secret"` as a line of its configuration.
            value = option["value"] if option["separator"] == "=" else option["value"].strip("\"'")
            yield f"--{option['name']}={quote(value)}"
        else:
            yield quote(word)
