"""Escapes control characters in untrusted text before a terminal shows it."""

import re

_HIDDEN = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""Control characters except tab and newline, characters that change the direction of text (UAX 9), and
bytes that were not UTF-8."""


def escape_control_characters(text: str) -> str:
    """Replace control characters with escapes such as \\u001b, which are also valid in a JSON string."""
    return _HIDDEN.sub(lambda match: f"\\u{ord(match[0]):04x}", text)
