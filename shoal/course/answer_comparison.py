"""Compares students' answers, ignoring different notations of the same address, subnet or name."""

import re
from ipaddress import ip_interface

_EDGE = "\0"
"""Encloses each address in a canonical text, so that no address is a substring of another."""
_IPV4 = r"\d{1,3}(?:\.\d{1,3}){3}"
_MAC = r"(?:[0-9a-f]{1,2}[:-]){5}[0-9a-f]{1,2}|(?:[0-9a-f]{4}\.){2}[0-9a-f]{4}"
_IPV6 = rf"(?:[0-9a-f]{{0,4}}:){{2,8}}(?:{_IPV4}|[0-9a-f]{{1,4}}|(?<=::))"
_ADDRESS = re.compile(
    rf"(?<![\w.])(?:(?P<mac>{_MAC})(?!:[0-9a-f:])"
    rf"|(?P<ip>{_IPV4}|{_IPV6})(?: ?/ ?(?P<mask>{_IPV4}|\d{{1,3}}))?)(?!\w|\.\d)",
    re.ASCII,
)


def canonical_form(text: str) -> str:
    """Normalize a text for comparison: lowercase it, and write IP and MAC addresses in one notation."""
    return _ADDRESS.sub(_canonical_address, text.casefold())


def is_same_value(given: str, wanted: str) -> bool:
    """Return whether ``given`` equals ``wanted``, ignoring case and the notation of addresses.

    ``given`` may also have a trailing dot as in DNS ("web."), a leading slash as in `docker inspect`
    ("/web"), or brackets around an IPv6 address as in a URL.
    """
    spellings = {given}
    if found := re.fullmatch(r"/?(\w[\w.-]*?)\.?|\[([0-9a-fA-F]*:[0-9a-fA-F:.]+)\]", given):
        spellings.add(found[1] or found[2])
    return canonical_form(wanted) in map(canonical_form, spellings)


def contains(text: str, part: str) -> bool:
    """Return whether ``text`` contains ``part``, ignoring case and the notation of addresses.

    A complete address must match as a whole: "10.0.0.1" is not found in "10.0.0.12". A prefix such as "10.0."
    or "fd00::" matches the beginning of an address.
    """
    is_fragment = _EDGE not in canonical_form(part) or part.endswith("::")
    return (is_fragment and part.casefold() in text.casefold()) or canonical_form(part) in canonical_form(
        text
    )


def contains_whole_value(text: str, value: str) -> bool:
    """Return whether ``value`` occurs in ``text`` as a whole word, number or address."""
    wanted, searched = canonical_form(value), canonical_form(text)
    if _EDGE in wanted:
        return wanted in searched
    outside = " ".join(searched.split(_EDGE)[::2])
    return re.search(rf"(?<!\w)(?<!\w[.-]){re.escape(wanted)}(?![.-]?\w)", outside) is not None


def _canonical_address(match: re.Match[str]) -> str:
    if mac := match["mac"]:
        digits = "".join(group.zfill(2) for group in re.split("[:.-]", mac))
        return f"{_EDGE}{bytes.fromhex(digits).hex(':')}{_EDGE}"
    written = f"{match['ip']}/{match['mask']}" if match["mask"] else match["ip"]
    try:
        address = ip_interface(re.sub(r"\b0+(?=\d)", "", written))
    except ValueError:
        return match[0]
    length = f"/{_EDGE}{address.network.prefixlen}{_EDGE}" if match["mask"] else ""
    return f"{_EDGE}{address.ip}{_EDGE}{length}"
