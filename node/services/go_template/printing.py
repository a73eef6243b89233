"""Formats values as Go's package fmt does. A result over the template size limit raises ValueError."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import Decimal

from .values import TEXT_MAX, TOO_LONG, Struct, Value, to_bytes, type_name

WIDTH_MAX = 1_000_000
ESCAPES = dict(zip("\a\b\f\n\r\t\v\\", (f"\\{letter}" for letter in "abfnrtv\\"), strict=True))
_VERB = re.compile(
    r"%(?P<flags>[-+# 0]*)(?P<width>\*|[0-9]{1,6})?(?:\.(?P<precision>\*|[0-9]{0,6}))?"
    r"(?:\[(?P<index>[0-9]{1,6})\])?(?P<verb>.?)|[^%]+",
    re.DOTALL,
)
_BASES = {"v": "d", "d": "d", "b": "b", "o": "o", "O": "o", "x": "x", "X": "X"}
_PREFIXES = {"b": "0b", "o": "0", "O": "0o", "x": "0x", "X": "0X"}


def join_with_size_limit(pieces: Iterable[str]) -> str:
    """Concatenate strings. Raises ValueError as soon as the result exceeds the size limit for templates."""
    kept, length = [], 0
    for piece in pieces:
        if (length := length + len(piece)) > TEXT_MAX:
            raise ValueError(TOO_LONG)
        kept.append(piece)
    return "".join(kept)


def format_default(value: Value) -> str:
    """Format a value as %v does."""
    return value if isinstance(value, str) else _format_value(value, "v", "", 0, None)


def sprint(*values: Value) -> str:
    """Concatenate values as Go's fmt.Sprint does: a space separates two values if neither is a string."""
    return join_with_size_limit(_sprint_pieces(values))


def _sprint_pieces(values: Sequence[Value]) -> Iterator[str]:
    for number, value in enumerate(values):
        if number > 0 and not isinstance(value, str) and not isinstance(values[number - 1], str):
            yield " "
        yield format_default(value)


def sprintln(*values: Value) -> str:
    """Concatenate values with spaces, and add a newline."""
    return join_with_size_limit(f" {format_default(value)}" for value in values)[1:] + "\n"


def sprintf(layout: str, *values: Value) -> str:
    """Format values as Go's fmt.Sprintf does.

    A wrong format verb or argument count raises no error, but leaves a marker such as "%!d(...)" in the
    result.
    """
    return join_with_size_limit(_sprintf_pieces(layout, values))


def _sprintf_pieces(layout: str, values: Sequence[Value]) -> Iterator[str]:
    used, is_reordered = 0, False
    for found in _VERB.finditer(layout):
        verb, flags = found["verb"], found["flags"]
        if verb is None:
            yield found[0]
            continue
        sizes: dict[str, int | None] = {}
        for part, error in (("width", "%!(BADWIDTH)"), ("precision", "%!(BADPREC)")):
            size: Value = None if found[part] in (None, "*") else int(found[part] or 0)
            if found[part] == "*":
                size, used = values[used] if used < len(values) else None, used + 1
                if type(size) is not int or abs(size) > WIDTH_MAX or (size < 0 and part == "precision"):
                    size = None
                    yield error
            sizes[part] = size if isinstance(size, int) else None
        if found["index"]:
            used, is_reordered = int(found["index"]) - 1, True
        if verb in ("%", ""):
            yield verb or "%!(NOVERB)"
        elif not 0 <= used < len(values):
            yield f"%!{verb}({'BADINDEX' if found['index'] else 'MISSING'})"
        else:
            width = sizes["width"] or 0
            if width < 0:
                flags += "-"
            yield _format_value(values[used], verb, flags, abs(width), sizes["precision"])
            used += 1
    if used < len(values) and not is_reordered:
        extra_values = join_with_size_limit(f", {_format_with_type(value)}" for value in values[used:])[2:]
        yield f"%!(EXTRA {extra_values})"


def _format_with_type(value: Value) -> str:
    return "<nil>" if value is None else f"{type_name(value)}={format_default(value)}"


def _format_value(value: Value, verb: str, flags: str, width: int, precision: int | None) -> str:
    def inner(part: Value) -> str:
        return _format_value(part, verb, flags, width, precision)

    text: str | None
    if verb == "T":
        text = type_name(value)
    elif isinstance(value, Struct):
        named = verb == "v" and "+" in flags
        parts = (f" {name + ':' if named else ''}{inner(part)}" for name, part in value.fields.items())
        return f"{{{join_with_size_limit(parts)[1:]}}}"
    elif isinstance(value, Mapping):
        return (
            f"map[{join_with_size_limit(f' {inner(key)}:{inner(value[key])}' for key in sorted(value))[1:]}]"
        )
    elif isinstance(value, str):
        text = _format_string(value, verb, flags, precision)
    elif value is None or isinstance(value, bool):
        text = {None: "<nil>", True: "true", False: "false"}[value]
        text = text if verb == "v" or (verb == "t" and value is not None) else None
    elif isinstance(value, int) and verb in "cqU":
        text = _format_character(value, verb)
    else:
        text = _format_number(value, verb, flags, width, precision)
        flags = flags.replace("0", "")
    if text is None:
        return f"%!{verb}({_format_with_type(value)})"
    return text.ljust(width) if "-" in flags else text.rjust(width, "0" if "0" in flags else " ")


def _format_string(text: str, verb: str, flags: str, precision: int | None) -> str | None:
    if verb in "xX":
        data = to_bytes(text)[:precision]
        digits = data.hex(" ") if " " in flags else data.hex()
        digits = "0x" + digits.replace(" ", " 0x") if "#" in flags and data else digits
        return digits.upper() if verb == "X" else digits
    text = text[:precision]
    if verb == "q" and "#" in flags and "`" not in text and text.replace("\t", "").isprintable():
        return f"`{text}`"
    if verb == "q" or (verb == "v" and "#" in flags):
        return go_quote(text, only_ascii="+" in flags)
    return text if verb in "sv" else None


def _format_character(number: int, verb: str) -> str:
    if verb == "U":
        return f"U+{number % 2**64:04X}"
    character = chr(number) if 0 <= number <= 0x10FFFF and not 0xD800 <= number <= 0xDFFF else "\ufffd"
    return character if verb == "c" else go_quote(character, "'")


def _sign_prefix(number: float, verb: str, flags: str) -> str:
    if number < 0:
        return "-"
    if "+" in flags and verb != "v":
        return "+"
    return " " if " " in flags else ""


def _format_number(number: float, verb: str, flags: str, width: int, precision: int | None) -> str | None:
    sign = _sign_prefix(number, verb, flags)
    zeros = width - len(sign) if "0" in flags and "-" not in flags else 0
    if isinstance(number, int):
        if verb not in _BASES:
            return None
        prefix = _PREFIXES.get(verb, "") if "#" in flags or verb == "O" else ""
        digits = "" if number == 0 == precision else format(abs(number), _BASES[verb])
        return sign + prefix + digits.zfill(zeros if precision is None else precision)
    if verb not in "veEfFgG":
        return None
    if precision is None and verb in "vgG":
        shortest = Decimal(repr(abs(number))).normalize()
        if -4 <= shortest.adjusted() < 6:
            return sign + format(shortest, "f").zfill(zeros)
        precision, verb = len(shortest.as_tuple().digits) - 1, "E" if verb == "G" else "e"
    layout = f".{6 if precision is None else precision}{verb.replace('v', 'g')}"
    return sign + format(abs(number), layout).zfill(zeros)


def go_quote(text: str, quote: str = '"', *, only_ascii: bool = False) -> str:
    """Return a string as a Go constant (strconv.Quote)."""

    def escape_character(character: str) -> str:
        code = ord(character)
        if character == quote or character in ESCAPES:
            return ESCAPES.get(character, f"\\{quote}")
        if character.isprintable() and (character.isascii() or not only_ascii):
            return character
        if character.isascii() or 0xDC80 <= code <= 0xDCFF:  # the second: a byte that is not UTF-8
            return f"\\x{code & 0xFF:02x}"
        return f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"

    return quote + "".join(map(escape_character, text)) + quote
