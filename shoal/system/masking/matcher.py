"""Finds secrets in a text, also when they are encoded or cut.

Log lines and packets are cut in many places before they reach a report, so a search for whole values would
miss the start of a long token. The matcher indexes each secret in blocks of BLOCK characters. Any fragment of
twice that length contains a whole block, from which the match is extended in both directions.
"""

import base64
import html
import json
import re
from collections.abc import Callable, Container, Iterator, Mapping
from functools import partial
from typing import NamedTuple
from urllib.parse import quote, quote_plus

from shoal.system.masking.block_search import BlockSearch
from shoal.system.masking.rules import IsPublic, SecretText

BLOCK = 6
FRAGMENT_MIN = 2 * BLOCK
LENGTH_MIN = 3
"""A shorter secret is never masked."""
DISTINCT_CHARACTERS_MIN = 4
"""A fragment with fewer different characters is padding or indentation."""
_BEFORE_A_CREDENTIAL = (
    r"(?:(?<![\w-])-[pa] ?|(?:-u|--user) [\w.-]+:|\r\n\$\d+\r\n(?<=AUTH\r\n\$\d\r\n)"
    r"|(?i:pass(?:w(?:or)?d)?|pwd|secret|token|[_-]key|apikey|auth)\\?[\"']?(?: ?[=:] ?| is )"
    r"|(?i:password|requirepass|bearer) |AUTH )\\?[\"']?"
)
"""Matches what stands before a password in a connection string, a header or a command line."""
_ID = re.compile(r"[\w-]+(?:[.:@]+[\w-]+)*")
_AFTER_A_CUT = re.compile(r"""$|\.\.\.| \(|[)"']""", re.MULTILINE)
_SHORT_WORD_OR_NUMBER = re.compile(r"[A-Za-z][a-z]{0,7}|\d+")
_GO_ESCAPES = str.maketrans({"&": r"\u0026", "<": r"\u003c", ">": r"\u003e"})


def _as_bytes(text: str) -> bytes:
    return text.encode(errors="surrogateescape")


def _base64_at_offset(offset: int, text: str) -> str:
    """Return the Base64 characters that depend on ``text`` alone, if ``offset`` other bytes precede it."""
    data = bytes(offset) + _as_bytes(text)
    return base64.b64encode(data).decode()[(offset * 8 + 5) // 6 : len(data) * 8 // 6]


ENCODINGS: dict[str, Callable[[str], str]] = {
    "": lambda text: text,
    "json": lambda text: json.dumps(text)[1:-1],
    "json-utf8": lambda text: json.dumps(text, ensure_ascii=False)[1:-1],
    "json-go": lambda text: json.dumps(text, ensure_ascii=False)[1:-1].translate(_GO_ESCAPES),
    "json-php": lambda text: json.dumps(text)[1:-1].replace("/", "\\/"),
    "repr": lambda text: repr(text)[1:-1],
    "repr-bytes": lambda text: repr(_as_bytes(text))[2:-1],
    "shell": lambda text: text.replace("'", "'\"'\"'"),
    "html": html.escape,
    "url": lambda text: quote(_as_bytes(text), safe=""),
    "url-js": lambda text: quote(_as_bytes(text), safe="!'()*"),
    "url-login": lambda text: quote(_as_bytes(text), safe="$&+,;="),
    "path": lambda text: quote(_as_bytes(text)),
    "form": lambda text: quote_plus(_as_bytes(text)),
    "bytes": lambda text: _as_bytes(text).decode("latin-1"),
    "hex": lambda text: _as_bytes(text).hex(),
    "hex-upper": lambda text: _as_bytes(text).hex().upper(),
    "base64": lambda text: base64.b64encode(_as_bytes(text)).decode(),
    **{f"base64-{offset}": partial(_base64_at_offset, offset) for offset in range(3)},
}
"""The forms in which programs print or send a secret. Saved scenarios refer to these names."""


class Spelling(NamedTuple):
    """One encoding of a secret of the variable ``name``."""

    name: str
    secret: SecretText
    encoding: str
    text: str


class SecretMatch(NamedTuple):
    """The span of a text that equals a spelling, or the fragment that begins at ``offset`` in it."""

    start: int
    end: int
    spelling: Spelling
    offset: int = 0

    @property
    def is_whole(self) -> bool:
        """Whether the span has the whole spelling."""
        return self.end - self.start == len(self.spelling.text)


class SecretMatcher:
    """Searches texts for the secrets of some variables. If variables share a secret, the first gets it.

    A secret that is short or public, such as "postgres", matches only in the position of a password. Masking
    it everywhere would garble a report, and the gaps would give the word away.
    """

    def __init__(
        self, secrets: Mapping[str, list[SecretText]], is_public: IsPublic, public_ids: Container[str] = ()
    ) -> None:
        self._is_public, self._ids = is_public, public_ids
        self._blocks: dict[str, list[tuple[Spelling, int]]] = {}
        self._words: dict[str, Spelling] = {}
        spellings: dict[str, Spelling] = {}
        named = [(name, secret) for name, texts in secrets.items() for secret in texts]
        for name, secret in sorted(named, key=lambda entry: (entry[1].has_public_parts, entry[1].part > 0)):
            if len(secret.text) >= BLOCK and not is_public(secret.text):
                for encoding, encode in ENCODINGS.items():
                    text = encode(secret.text)
                    spellings.setdefault(text, Spelling(name, secret, encoding, text))
            elif len(secret.text) >= LENGTH_MIN:
                self._words.setdefault(secret.text, Spelling(name, secret, "", secret.text))
        for text, spelling in spellings.items():
            last = 0 if spelling.secret.has_public_parts else len(text) - BLOCK
            for offset in (*range(0, last, BLOCK), last):
                self._blocks.setdefault(text[offset : offset + BLOCK], []).append((spelling, offset))
        self._search = BlockSearch(self._blocks, BLOCK)
        words = "|".join(map(re.escape, sorted(self._words, key=len, reverse=True)))
        before = rf"{_BEFORE_A_CREDENTIAL}|:(?=(?:{words})@)"  # the latter is the login of a URL
        self._word_as_password = re.compile(rf"(?:{before})({words})(?![\w-])")

    def __bool__(self) -> bool:
        return bool(self._blocks or self._words)

    def find(self, text: str, *, is_chunk: bool = False, with_words: bool = True) -> Iterator[SecretMatch]:
        """Yield the secrets in a text, in order and without overlaps.

        With ``is_chunk``, the text has no lines, so that a secret can be cut at any place. Without
        ``with_words``, the secrets that match only in the position of a password are left out.
        """
        matches = list(self._find_by_blocks(text, is_chunk)) if self._blocks else []
        if with_words and any(word in text for word in self._words):
            matches += self._find_words(text)
        end = 0
        for match in sorted(matches, key=lambda match: (match.start, -match.end, not match.is_whole)):
            if match.end > end:
                overlap = max(0, end - match.start)
                yield match._replace(start=match.start + overlap, offset=match.offset + overlap)
                end = match.end

    def _find_words(self, text: str) -> list[SecretMatch]:
        """Return the words in the position of a password, unless they are part of a public id."""
        words = list(self._word_as_password.finditer(text))
        ids = [found.span() for found in _ID.finditer(text) if found[0] in self._ids] if words else []
        return [
            SecretMatch(*word.span(1), self._words[word[1]])
            for word in words
            if not any(start < word.start(1) and word.end(1) <= end for start, end in ids)
        ]

    def _find_by_blocks(self, text: str, is_chunk: bool) -> Iterator[SecretMatch]:
        blocks, end = self._blocks, 0
        for position in self._search.positions(text):
            if position + BLOCK > end:
                for spelling, offset in blocks[text[position : position + BLOCK]]:
                    match = _extend(text, position, spelling, offset)
                    if self._reveals_secret(text, match, is_chunk):
                        yield match
                        end = max(end, match.end)

    def _reveals_secret(self, text: str, match: SecretMatch, is_chunk: bool) -> bool:
        """Return whether a match is a secret or a telling piece of it, and not a coincidence."""
        found = text[match.start : match.end]
        before, after = text[match.start - 1 : match.start], text[match.end : match.end + 1]
        if match.is_whole:
            is_short_number = found.isdecimal() and len(found) < FRAGMENT_MIN
            return not (is_short_number and (before == "." or before.isdecimal() or after.isdecimal()))
        if match.spelling.secret.has_public_parts or len(set(found)) < DISTINCT_CHARACTERS_MIN:
            return False
        is_head = match.offset == 0 and (is_chunk or bool(_AFTER_A_CUT.match(text, match.end)))
        is_tail = match.spelling.text.endswith(found) and (is_chunk or before in ("", "\n"))
        is_cut = (is_head or is_tail) and not _SHORT_WORD_OR_NUMBER.fullmatch(found)
        return (is_cut or len(found) >= FRAGMENT_MIN) and not self._is_public(found.strip(" _-.:/"))


def _extend(text: str, position: int, spelling: Spelling, offset: int) -> SecretMatch:
    """Return the longest match around ``position``, where the text has the spelling's block at ``offset``."""
    secret, shift = spelling.text, position - offset
    start, end = position, position + BLOCK
    while start > max(0, shift) and text[start - 1] == secret[start - 1 - shift]:
        start -= 1
    while end < min(len(text), shift + len(secret)) and text[end] == secret[end - shift]:
        end += 1
    return SecretMatch(start, end, spelling, start - shift)
