"""Generates secrets of many forms, each around a random canary, and searches outputs for the canaries."""

import base64
import json
import random
import re
import string
from dataclasses import dataclass
from urllib.parse import quote

FORMS = {
    "DB_PASSWORD": "{}",
    "MYSQL_PWD": "p@ss {}/+&",
    "clientSecret": 'a"b\\c<{}>ü',
    "GITHUB_PAT": "ghp_{}",
    "SESSION_TOKEN": "eyJhbGciOiJIUzI1NiJ9.{}.c2ln",
    "DATABASE_URL": "postgres://app:{}@db:5432/shop",
    "CACHE": "redis://:{}@cache/0",
    "GO_DSN": "app:{}@tcp(db:3306)/shop",
    "DB_CONNECTION": "Host=db;Password={};Pooling=true",
    "JDBC_URL": "jdbc:postgresql://db/shop?user=app&password={}",
    "SLACK_WEBHOOK_URL": "https://hooks.example.invalid/services/{}",
    "ERROR_SINK": "https://{}@errors.example.invalid/7",
    "JAVA_OPTS": "-Xmx1g -Dstore.password={}",
    "ACCOUNT": '{{"user": "app", "api_key": "{}"}}',
    "HEADER": "Bearer {}",
    "TLS_KEY": "-----BEGIN KEY-----\n{}\n-----END KEY-----",
}
UNSUSPICIOUS_FORMS = {"LICENCE": "{}", "NOTIFY": "https://example.invalid/{}"}
"""Forms that give nothing away. They are secret only because they are passed to a project."""
ALPHABETS = (string.ascii_lowercase, string.ascii_letters + string.digits, "0123456789abcdef")
PRINTS = (
    str,
    repr,
    json.dumps,
    quote,
    lambda value: repr(value.encode()),
    lambda value: value.encode().hex(),
    lambda value: "Basic " + base64.b64encode(f"app:{value}".encode()).decode(),
)
"""The ways in which a program prints a secret."""
TELLING_LENGTH = 9
"""So many characters of a canary count as a leak."""


@dataclass(frozen=True)
class Secret:
    name: str
    value: str
    canary: str


def generate(seed, forms=FORMS, prefix=""):
    rng = random.Random(f"{seed}/{prefix}")
    secrets = []
    for name, form in forms.items():
        canary = "".join(rng.choices(rng.choice(ALPHABETS), k=rng.choice((14, 24, 60))))
        secrets.append(Secret(prefix + name, form.format(canary), canary))
    return secrets


def as_variables(secrets):
    return {secret.name: secret.value for secret in secrets}


def leaks(text, secrets):
    """Return the names of the secrets of which a text has a piece, plainly or in Base64 or hex."""
    decoded = [text]
    for run in set(re.findall(r"[A-Za-z0-9+/]{12,}", text)):
        for shift in range(4):
            whole = run[shift:][: (len(run) - shift) // 4 * 4]
            decoded.append(base64.b64decode(whole).decode("latin-1"))
    haystack = "\n".join(decoded)
    found = set()
    for secret in secrets:
        for start in range(len(secret.canary) - TELLING_LENGTH + 1):
            piece = secret.canary[start : start + TELLING_LENGTH]
            if piece in haystack or piece.encode().hex() in text:
                found.add(secret.name)
    return sorted(found)
