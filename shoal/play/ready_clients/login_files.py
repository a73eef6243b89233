"""Reads the credentials in the configuration files of Patroni, Redis and NATS."""

import contextlib
import re
import shlex
from collections.abc import Iterator

import yaml

_NATS_VALUE = r"""\s*[:=\s]\s*("[^"]*"|'[^']*'|[^\s,}]+)"""
_NATS_USER = re.compile(rf"""\buser(?:name)?"?{_NATS_VALUE}[\s,]*"?pass(?:word)?"?{_NATS_VALUE}""")
_NATS_TOKEN = re.compile(rf"""\btoken"?{_NATS_VALUE}""")


def logins_in_file(system: str, text: str) -> list[tuple[str, str]]:
    """Return each (user, password) that a server's configuration file may define. The server decides."""
    readers = {"nats": _logins_of_nats, "postgres": _logins_of_patroni, "redis": _logins_of_redis}
    return list(readers[system](text)) if system in readers else []


def _logins_of_patroni(text: str) -> Iterator[tuple[str, str]]:
    with contextlib.suppress(yaml.YAMLError, LookupError, TypeError, AttributeError):  # it is another file
        # BaseLoader keeps each value as the text that was written.
        superuser = yaml.load(text, yaml.BaseLoader)["postgresql"]["authentication"]["superuser"]  # noqa: S506
        yield str(superuser.get("username", "postgres")), str(superuser["password"])


def _logins_of_redis(text: str) -> Iterator[tuple[str, str]]:
    for line in text.splitlines():
        if not line.lstrip().startswith(("requirepass", "user ")):
            continue
        with contextlib.suppress(ValueError):  # an open quote
            match shlex.split(line):
                case ["requirepass", password]:
                    yield "", password
                case ["user", user, *rules] if "on" in rules:
                    yield from ((user, rule[1:]) for rule in rules if rule.startswith(">"))


def _logins_of_nats(text: str) -> Iterator[tuple[str, str]]:
    for user, password in _NATS_USER.findall(text):
        yield user.strip("\"'"), password.strip("\"'")
    for token in _NATS_TOKEN.findall(text):
        yield "", token.strip("\"'")
