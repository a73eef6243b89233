"""Decides which variables hold secrets, and which parts of their values are secret."""

import enum
import os
import re
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple
from urllib.parse import unquote

type IsPublic = Callable[[str], bool]
"""Tells whether a text is an ordinary word, or the name of something in the user's project."""

UNNAMED_LENGTH_MIN = 8
"""A shorter value is masked only if its name, or Compose, says that it is a secret."""
_SECRET_NAME = re.compile(
    r"PASSW|PASSPHRASE|PASSCODE|SECRET|CREDENTIAL|WEBHOOK|AUTHORIZATION|SIGNATURE"
    r"|(PASS|TOKENS?|KEYS?|AUTH)(?![A-Z])|(?<![A-Z])(PWD?|PAT|PIN|PSK|JWT|SIG|SALT|COOKIE|CREDS)(?![A-Z])"
)
_NAME_OF_AN_OPTION = re.compile(
    r".*_(FILE|PATH|DIR|SOCK|HOST|PORT|USER|USERNAME|NAME|METHOD|MODE|TYPE|PREFIX|ALGORITHM|ENABLED"
    r"|TTL|TIMEOUT|SECONDS|COUNT|SIZE|LENGTH)"
)
"""Matches names such as PASSWORD_FILE and TOKEN_TTL, which say something about a secret, but hold none."""
_SYSTEM_NAME = re.compile(
    r"LANG|LC_ALL|TERM|TZ|USER|LOGNAME|HOSTNAME|(PYTHON)?PATH|PYTEST_CURRENT_TEST|SHOAL_CLUSTER"
    r"|COMPOSE_(FILE|PATH_SEPARATOR|PROFILES|PROJECT_NAME|ENV_FILES)"
    r"|CI_(COMMIT_\w+|(PROJECT|JOB|PIPELINE)_(ID|NAME|PATH)|MERGE_REQUEST_(TITLE|DESCRIPTION))"
    r"|GITHUB_(SHA|(HEAD_|BASE_)?REF|REF_NAME|REPOSITORY|WORKFLOW|JOB|RUN_ID)"
)
"""Matches the variables to which the system, Compose or a CI service gives a harmless meaning."""
_PLAIN_VALUE = re.compile(r"|-?v?\d{1,5}(\.\d{1,5}){0,3}([A-Za-z%]{0,3}|/\d\d?)|\d{1,2}0+")
"""Matches a small or round number with its unit, a version, or an IPv4 address or subnet."""
_SWITCHES = frozenset(("true", "false", "yes", "no", "on", "off", "none", "null"))
_RANDOM_RUN = re.compile(r"[A-Za-z0-9+]{16,}")
_CHANGE_OF_KIND = re.compile(r"[A-Za-z]\d|[a-z][A-Z]{2}")
_URL = re.compile(r"[a-z][\w+.:-]{0,40}://(?:(?P<login>\S+)@)?[^\s/?#]*(?P<rest>\S*)", re.IGNORECASE)
_DATABASE_SCHEME = re.compile(r"(jdbc:)?(postgres(ql)?|mysql|mariadb|mongodb|amqps?)[+:]", re.IGNORECASE)
_DATABASE_NAME = re.compile(r"^/[\w-]+(?=\?|$)")
_CONFIGURATION = re.compile(
    r"[A-Z]?[a-z]{1,12}|\d{1,10}|\d{4}-\d\d-\d\d|(?=/)([/._-]+[a-z]{1,12}\d?)+/?"
    r"|[\w.-]+:\d{1,5}(,[\w.-]+:\d{1,5})*"
)
"""Matches a word, a number, a date, a path of words or some servers, which only a name can make secret."""
_WORDS = re.compile(r"[a-z]{1,12}([/._-][a-z]{1,12})*")
_LOGIN = re.compile(r"[\w.-]+:(?!//)(\S+)@\S+|(?:Bearer|Basic|Token) (\S+)")
_PAIR = re.compile(
    r"""(?<![\w.-])(?=([\w.-]+)["']?[ \t]*[=:][ \t]*(?:"((?:[^"\\]|\\.)+)"|'([^']+)'|([^\s;&=][^\s;&]*)))"""
    r"|--([\w-]+) +([^\s-]\S*)"
)
"""Matches a key and its value in a connection string, a query, JSON, YAML or a command line."""


class Source(enum.IntEnum):
    """How Shoal has learned of a value. The higher the source, the less is needed to mask the value."""

    AMBIENT = 0
    """It is in the environment, or written in a Compose file. It is masked if it looks like a secret."""
    PASSED_IN = 1
    """It is in an env file, or the project or the command uses it. It is masked unless it looks harmless."""
    DECLARED = 2
    """It is a secret of a Compose project."""


class SecretText(NamedTuple):
    """A text to mask: a variable's whole value (``part`` 0), or a numbered part of that value."""

    part: int
    text: str
    has_public_parts: bool = False
    """Whether pieces of the text are harmless, such as the host in a URL. It is then masked only whole."""


def is_secret_name(name: str) -> bool:
    """Return whether the name of a variable or key says that it holds a secret."""
    upper = name.upper().replace("-", "_")
    return bool(_SECRET_NAME.search(upper)) and not _NAME_OF_AN_OPTION.fullmatch(upper)


def is_plainly_harmless(name: str, value: str, is_public: IsPublic) -> bool:
    """Return whether a value is a switch, a path, a small number, an ordinary word or a system setting."""
    if value.lower() in _SWITCHES or ("/" in value and os.path.exists(value)):
        return True
    if is_secret_name(name):
        return False
    if _SYSTEM_NAME.fullmatch(name):
        return True
    return bool(_PLAIN_VALUE.fullmatch(value)) or is_public(value)


def secret_texts(name: str, value: str, source: Source, is_public: IsPublic) -> list[SecretText]:
    """Return the texts to mask for a variable; none if its value is not secret."""
    value = value.strip()
    is_named = source is Source.DECLARED or is_secret_name(name)
    is_suspect = is_named or (source is Source.PASSED_IN and len(value) >= UNNAMED_LENGTH_MIN)
    parts = list(_embedded_credentials(value))
    if not value or not (is_suspect or parts or _looks_random(name, value)):
        return []
    if source is not Source.DECLARED and is_plainly_harmless(name, value, is_public):
        return []
    if not is_named and _CONFIGURATION.fullmatch(value):
        return []
    if url := _URL.fullmatch(value):
        # The secret of a webhook or a signed link is somewhere after its host.
        rest = _DATABASE_NAME.sub("", url["rest"]) if _DATABASE_SCHEME.match(value) else url["rest"]
        parts += _unusual_fields(re.split(r"[/?&=#;]", rest), is_public)
        is_named_link = is_named and len(url["rest"]) > UNNAMED_LENGTH_MIN
        if not (parts or is_named_link or source is Source.DECLARED):
            return []
    if "\n" in value:  # logs are masked line by line
        lines = (line.strip() for line in value.splitlines() if not line.startswith("-----"))
        parts += [line for line in lines if len(line) >= UNNAMED_LENGTH_MIN]
    is_token = re.fullmatch(r"[\w+/=.-]+", value) and not _WORDS.fullmatch(value)
    has_public_parts = bool(parts or url) or not (is_named or is_token)
    parts += [run for run in _RANDOM_RUN.findall(value) if _looks_random(name, run)]
    if is_named and not url:  # such as user:password, or a list of keys. Last, to keep the other numbers
        fields = re.split(r"""[\s,;:/|$"']""", value)
        parts += [
            field
            for field in _unusual_fields(fields, is_public)
            if not has_public_parts or not _WORDS.fullmatch(field)
        ]
    numbered = [SecretText(number, text) for number, text in enumerate(dict.fromkeys(parts), start=1)]
    return [SecretText(0, value, has_public_parts), *numbered]


def _unusual_fields(fields: Iterable[str], is_public: IsPublic) -> Iterator[str]:
    for field in fields:
        is_usual = field.startswith("--") or field.endswith("--") or _CONFIGURATION.fullmatch(field)
        if len(field) >= UNNAMED_LENGTH_MIN and not (is_usual or is_public(field)):
            yield field


def _looks_random(name: str, value: str) -> bool:
    """Return whether a value has a long run of mixed characters, and is not a path or a commit's hash."""
    if value.startswith("/") or name.endswith(("SHA", "SHA1", "COMMIT")):
        return False
    return any(len(_CHANGE_OF_KIND.findall(run)) >= 2 for run in _RANDOM_RUN.findall(value))


def _embedded_credentials(value: str) -> Iterator[str]:
    """Yield the passwords and tokens inside a URL, a connection string or a configuration file."""
    for url in _URL.finditer(value):
        user, _, password = (url["login"] or "").partition(":")
        if password or len(user) >= UNNAMED_LENGTH_MIN:  # a token can take the place of the user
            yield from (password or user, unquote(password or user))
    if "://" not in value and (login := _LOGIN.fullmatch(value)):
        yield login[1] or login[2]
    for pair in _PAIR.finditer(value):
        key, text = filter(None, pair.groups())
        is_host = value[: pair.start()].endswith(("/", "@"))  # as in http://auth:9000
        if is_secret_name(key) and not (is_host or text.lower() in _SWITCHES or _PLAIN_VALUE.fullmatch(text)):
            yield from (text, unquote(text))
