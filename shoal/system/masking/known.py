"""Holds the secrets that this process knows, and masks them in text, JSON, packets and commands.

Whoever reads the user's variables adds them to ``known_secrets``, and whoever writes about a run masks with
it. The table belongs to the process, as the environment and the terminal do.
"""

import functools
import json
import os
import re
import shlex
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from shoal.system.masking.matcher import ENCODINGS, SecretMatch, SecretMatcher
from shoal.system.masking.rules import Source, is_plainly_harmless, secret_texts
from shoal.system.masking.vocabulary import is_ordinary_phrase
from shoal.system.masking.written import written_secrets

REFERENCE = re.compile(
    r"<secret:(?P<name>[^\s<>,]+)(?:,part=(?P<part>\d{1,9}))?(?:,as=(?P<encoding>[\w-]+))?"
    r"(?:,slice=(?P<start>\d{1,9}):(?P<end>\d{1,9}))?>"
)
"""Matches what stands for a secret in a saved scenario. A report has only the short form, <secret:NAME>."""
_JSON_STRING = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"')
CACHED_STRINGS_MAX = 10_000


class UnknownSecret(Exception):
    """A text refers to a secret that Shoal does not know. The message says what to set."""


type _Source = Source  # named directly in a NamedTuple, it would be imported at once


class _Variable(NamedTuple):
    value: str
    source: _Source


class KnownSecrets:
    """The variables that may hold secrets, and the ways to keep those secrets out of an output."""

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        """Forget all variables and public names."""
        self._variables: dict[str, _Variable] = {}
        self._public_names: set[str] = set()
        self._public_ids: set[str] = set()
        self._cached_matcher: SecretMatcher | None = None

    def add_variables(self, variables: Mapping[str, str], source: Source) -> None:
        """Learn variables. If a name already has another value, that value stays masked, as NAME~."""
        for name, value in variables.items():
            new = _Variable(value, source)
            earlier = self._variables.get(name, new)
            if earlier.value == value:
                new = max(new, earlier)
            else:
                spare_name = f"{name}~"
                while self._variables.setdefault(spare_name, earlier) != earlier:
                    spare_name += "~"
            if self._variables.get(name) != new:
                self._variables[name], self._cached_matcher = new, None

    def add_environment(self, arguments: Iterable[str] = ()) -> None:
        """Learn the environment, and the secrets in ``arguments``, a command that the user has typed."""
        command = " ".join(arguments)
        self.add_variables(os.environ, Source.AMBIENT)
        used = {name: value for name, value in os.environ.items() if value in command}
        self.add_variables(used, Source.PASSED_IN)
        for name, value in written_secrets(command).items():
            if self.mask_text(value) == value:  # otherwise the shell has put a variable there
                self.add_variables({f"COMMAND_{name}": value}, Source.AMBIENT)

    def add_written_secrets(self, origin: str, text: str) -> None:
        """Learn the secrets in a command or a configuration file. Their names begin with ``origin``."""
        named = {f"{origin}/{name}": value for name, value in written_secrets(text).items()}
        self.add_variables(named, Source.AMBIENT)

    def add_public_names(self, names: Iterable[str]) -> None:
        """Learn names that a report needs, such as those of services, even if a password equals a name."""
        self._public_names.update(name.lower() for name in names)
        self._cached_matcher = None

    def add_public_id(self, name: str) -> None:
        """Learn an id that looks like a login, as lost-job:worker:postgres@INSERT does, but is none."""
        self._public_ids.add(name)

    @property
    def has_secrets(self) -> bool:
        """Whether there is anything to mask."""
        return bool(self._matcher)

    def mask_text(self, text: str) -> str:
        """Replace each secret in a text with <secret:NAME>."""
        if not self._variables:  # as in most commands, which then need not load the matcher
            return text
        return self._replace(text, lambda match: f"<secret:{match.spelling.name}>")

    def mask_id(self, name: str) -> str:
        """Replace each secret in an id with secret-NAME, which needs no quotes, and which reports keep."""
        matches = self._matcher.find(name, with_words=False)
        masked = _replace_matches(name, matches, lambda match: f"<secret:{match.spelling.name}>")
        return REFERENCE.sub(lambda found: "-".join(re.findall(r"[\w.-]+", found[0])), masked)

    def mask_json(self, document: str) -> str:
        """Mask the strings of a JSON document, and leave its structure and its numbers as they are."""

        @functools.lru_cache(CACHED_STRINGS_MAX)
        def mask_literal(literal: str) -> str:
            text = json.loads(literal)
            masked = self.mask_text(text)
            return literal if masked == text else json.dumps(masked)

        if not self.has_secrets:
            return document
        return _JSON_STRING.sub(lambda found: mask_literal(found[0]), document)

    def mask_bytes(self, data: bytes) -> bytes:
        """Overwrite the secrets in a packet or a chunk of a stream with asterisks, keeping its length."""
        masked = bytearray(data)
        for match in self._matcher.find(data.decode("latin-1"), is_chunk=True):
            masked[match.start : match.end] = b"*" * (match.end - match.start)
        return bytes(masked)

    def replace_with_references(self, text: str) -> str:
        """Mask a text in such a way that ``resolve_references`` restores it exactly."""
        return self._replace(text, _reference_to)

    def resolve_references(self, text: str) -> str:
        """Replace each <secret:NAME> with the current value of that secret. Raises UnknownSecret."""
        return REFERENCE.sub(self._referenced_text, text)

    def shell_assignment(self, name: str) -> str:
        """Return NAME="$NAME" for an environment variable, or NAME=VALUE if the value is plainly harmless."""
        value = os.environ[name]
        is_declared = self._variables.get(name) == _Variable(value, Source.DECLARED)
        if is_declared or not is_plainly_harmless(name, value, self._is_public):
            return f'{name}="${name}"'
        return f"{name}={shlex.quote(value)}"

    def shell_command(self, words: Iterable[str]) -> str:
        """Quote a command for the shell, with "$NAME" in place of each secret of the environment."""
        quoted_words = []
        for word in words:
            quoted, end = "", 0
            for match in self._matcher.find(word):
                name = match.spelling.name
                if name.isidentifier() and os.environ.get(name) == word[match.start : match.end]:
                    if match.start > end:
                        quoted += shlex.quote(self.mask_text(word[end : match.start]))
                    quoted, end = f'{quoted}"${name}"', match.end
            if word[end:] or not quoted:
                quoted += shlex.quote(self.mask_text(word[end:]))
            quoted_words.append(quoted)
        return " ".join(quoted_words)

    @property
    def _matcher(self) -> SecretMatcher:
        if self._cached_matcher is None:
            # A copy, such as a service's variable, must not give its name to a secret of the user's shell.
            names = sorted(self._variables, key=lambda name: not name.isidentifier())
            secrets = {
                name: secret_texts(_plain_name(name), *self._variables[name], self._is_public)
                for name in names
            }
            self._cached_matcher = SecretMatcher(secrets, self._is_public, self._public_ids)
        return self._cached_matcher

    def _is_public(self, text: str) -> bool:
        return text.lower() in self._public_names or is_ordinary_phrase(text)

    def _replace(self, text: str, replacement: Callable[[SecretMatch], str]) -> str:
        return _replace_matches(text, self._matcher.find(text), replacement)

    def _referenced_text(self, reference: re.Match[str]) -> str:
        name, part, encoding = reference["name"], int(reference["part"] or 0), reference["encoding"] or ""
        if name not in self._variables:
            raise UnknownSecret(f"{reference[0]} has no value: set {name} in the environment or in .env")
        value = self._variables[name].value
        self.add_variables({name: value}, Source.DECLARED)
        parts = secret_texts(_plain_name(name), value, Source.DECLARED, self._is_public)
        if part >= len(parts) or encoding not in ENCODINGS:
            raise UnknownSecret(f"{reference[0]} does not fit the value of {name}: correct either of them")
        text = ENCODINGS[encoding](parts[part].text)
        return text[int(reference["start"]) : int(reference["end"])] if reference["end"] else text


def _replace_matches(
    text: str, matches: Iterable[SecretMatch], replacement: Callable[[SecretMatch], str]
) -> str:
    pieces, end = [], 0
    for match in matches:
        if not text.endswith("<secret:", 0, match.start):  # a text can be masked twice
            pieces += [text[end : match.start], replacement(match)]
            end = match.end
    return "".join(pieces) + text[end:]


def _plain_name(name: str) -> str:
    """Return a variable's name without the service that has it, which precedes it as in db/PASSWORD."""
    return name.rpartition("/")[2].rstrip("~")


def _reference_to(match: SecretMatch) -> str:
    spelling = match.spelling
    fields = [spelling.name]
    if spelling.secret.part:
        fields.append(f"part={spelling.secret.part}")
    if spelling.encoding:
        fields.append(f"as={spelling.encoding}")
    if not match.is_whole:
        fields.append(f"slice={match.offset}:{match.offset + match.end - match.start}")
    return f"<secret:{','.join(fields)}>"


known_secrets = KnownSecrets()
