"""Decodes users' text files, whatever encoding and line endings their editor has used.

Libraries that guess encodings need more text than a title or a name. Even if it may choose only among our
encodings, charset-normalizer reads "title: Телугу" in UTF-8 as Windows-1252, and "Zoë" in Windows-1252 as
UTF-16. chardet refuses many short files, and garbles those that mix two encodings.
"""

import codecs
import re

_TERMINAL_CODE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
_BOMS = (  # the BOM of UTF-32-LE begins with that of UTF-16-LE
    (codecs.BOM_UTF32_LE, "UTF-32-LE"),
    (codecs.BOM_UTF32_BE, "UTF-32-BE"),
    (codecs.BOM_UTF16_LE, "UTF-16-LE"),
    (codecs.BOM_UTF16_BE, "UTF-16-BE"),
    (codecs.BOM_UTF8, "UTF-8"),
)
_UTF8_CHARACTER = re.compile(rb"[\xc2-\xc5\xd0\xd1][\x80-\xbf]|[\xe1-\xf0][\x80-\xbf]{2}")
"""Byte sequences that are frequent in UTF-8, and spell nothing in Windows-1252."""
_SHIFT_JIS_RUN = re.compile(rb"(?:[\x81-\x9f][\x40-\x7e\x80-\xfc]){3,}")
_USUAL_SIGNS = frozenset("„…‘’“”•–—šžœŠŽ".encode("cp1252"))
"""Punctuation and letters that are common in Windows-1252 text, but are also lead bytes of Shift JIS."""
_NON_ASCII_WORD = re.compile(r"[^\x00-\x7f]{4,}")
_NOT_WESTERN = frozenset("ìîïðòõýþÌÎÏÐÒÕÝÞ¢¤¥¦¨ª¬¯±²³´¶·¸¹º¼½¾×÷ƒ")
"""Cyrillic, Greek and East Asian words have these if they are misread as Windows-1252."""


class TextDecodeError(ValueError):
    """A file cannot be decoded as text. The message gives cause and remedy; callers prefix the file name."""


def decode_text(content: bytes, *, strict: bool = True) -> str:
    r"""Decode UTF-8, UTF-16, UTF-32 or Windows-1252. The result has no BOM, and its lines end with LF.

    Raises TextDecodeError for a binary file, a damaged one, and what looks like another code page. Without
    ``strict`` it never raises, and puts U+FFFD in place of what it cannot decode.

    >>> decode_text("Größe\r\n".encode("utf-16")), decode_text("Größe\r".encode("cp1252"))
    ('Größe\n', 'Größe\n')
    """
    encoding = _detect_unicode_encoding(content)
    try:
        text = _decode_strictly(content, encoding)
    except TextDecodeError:
        if strict:
            raise
        text = content.decode(encoding or "UTF-8", "replace")
    text = text.lstrip("\ufeff").replace("\r\r\n", "\n").replace("\r\n", "\n")
    # Among lines that end with LF, a CR is data, as in a script's `tr -d`.
    return text.replace("\r", "\n") if text.count("\r") >= text.count("\n") else text


def without_terminal_codes(text: str) -> str:
    """Remove the control sequences that set colours or move the cursor (ECMA-48)."""
    return _TERMINAL_CODE.sub("", text)


def check_script_encoding(content: bytes) -> None:
    """Raise TextDecodeError if source code is in UTF-16 or UTF-32.

    Interpreters give confusing errors for these encodings.
    """
    if (encoding := _detect_unicode_encoding(content)) not in ("", "UTF-8"):
        raise TextDecodeError(
            f"it is saved as {encoding}, which its interpreter cannot read: save it as UTF-8"
        )


def check_utf8(content: bytes, *, allows_bom: bool) -> None:
    """Raise TextDecodeError unless source code is valid UTF-8.

    A leading byte order mark is accepted only if ``allows_bom`` is set.
    """
    encoding = _detect_unicode_encoding(content)
    if encoding == "UTF-8" and not allows_bom:
        raise TextDecodeError(
            "it begins with a BOM, which its compiler cannot read: save it as UTF-8 without a BOM"
        )
    if encoding not in ("", "UTF-8"):
        raise TextDecodeError(f"it is saved as {encoding}, which its compiler cannot read: save it as UTF-8")
    _decode_strictly(content, "UTF-8")


def _detect_unicode_encoding(content: bytes) -> str:
    """Detect the encoding from a BOM, or from the zero bytes of ASCII in UTF-16. Return "" if unknown."""
    for bom, encoding in _BOMS:
        if content.startswith(bom):
            return encoding
    even, odd = content[::2].count(0), content[1::2].count(0)
    if abs(even - odd) * 4 > len(content):
        return "UTF-16-BE" if even > odd else "UTF-16-LE"
    return ""


def _decode_strictly(content: bytes, encoding: str) -> str:
    try:
        text = content.decode(encoding or "UTF-8")
    except UnicodeDecodeError as error:
        text = "" if encoding else _as_windows_1252(content)
        if not text:
            line = content[: error.start].decode(encoding or "UTF-8", "replace").count("\n") + 1
            cause = f"not valid {encoding}" if encoding else "neither UTF-8 nor Windows-1252"
            raise TextDecodeError(f"it is {cause} (line {line}): save it as UTF-8") from None
    if "\0" in text:
        line = text.count("\n", 0, text.index("\0")) + 1
        raise TextDecodeError(f"it is not plain text, for it has a zero byte (line {line}): save it as UTF-8")
    return text


def _as_windows_1252(content: bytes) -> str:
    """Decode Windows-1252; return "" if the result would be garbled."""
    try:
        text = content.decode("cp1252")
    except UnicodeDecodeError:
        return ""
    is_foreign = any(_NOT_WESTERN.intersection(word) for word in _NON_ASCII_WORD.findall(text))
    is_japanese = any(set(run[::2]) - _USUAL_SIGNS for run in _SHIFT_JIS_RUN.findall(content))
    return "" if is_foreign or is_japanese or _UTF8_CHARACTER.search(content) else text
