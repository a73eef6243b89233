"""Knows the words of Shoal's own reports, so that a password such as "failed" cannot garble them."""

from __future__ import annotations

import functools
import re
from pathlib import Path

REPORTING_PACKAGES = (
    "cli", "guest", "judge", "maelstrom", "node/chaos", "node/datapath", "node/model", "report", "scenario",
    "search", "web",
)  # fmt: skip
"""The packages whose sentences, JSON keys and enumerated values end up in reports."""
COMMON_WORDS = frozenset((
    "admin", "clickhouse", "debug", "dev", "development", "elastic", "grafana", "keycloak", "mariadb",
    "mongodb", "postgres", "postgresql", "prod", "production", "rabbitmq", "staging",
))  # fmt: skip
"""Further words that are common both in variables and in logs."""
_PHRASE = re.compile(r"[a-z][a-z _-]{0,30}\d?")


@functools.lru_cache(maxsize=4096)
def is_ordinary_phrase(text: str) -> bool:
    """Return whether a text is a common word, or a word or short phrase that occurs in Shoal's source.

    The source serves as the dictionary because, unlike a list, it cannot lack a word of a new message.
    """
    phrase = text.lower()
    if not _PHRASE.fullmatch(phrase):
        return False
    if phrase in COMMON_WORDS:
        return True
    source = _lowercase_source()
    occurrences = re.finditer(rf"{re.escape(phrase)}(?![a-z0-9])", source)
    return any(not source[found.start() - 1].isalnum() for found in occurrences)


@functools.cache
def _lowercase_source() -> str:
    root = Path(__file__).parent.parent
    files = (file for package in REPORTING_PACKAGES for file in (root / package).rglob("*.py"))
    return b"\n".join(file.read_bytes() for file in files).lower().decode("latin-1")
