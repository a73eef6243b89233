"""Parses the `filters` query parameter, and matches objects against it.

The CLI sends a JSON map of maps, {"name": {"web": true}}, docker-py a map of lists, {"name": ["web"]}.
A filter for names is a regular expression in Go's syntax (RE2). It may match any part of the name.
"""

from collections.abc import Collection, Mapping

import msgspec

from shoal.system.decoding import prepared

from ..errors import InvalidParameter
from ..model.pattern import InvalidRegex, compile_regex

Filters = Mapping[str, tuple[str, ...]]
"""The values of each filter, by the filter's name."""


def parse(text: str, known: Collection[str] | None = None) -> Filters:
    """Parse the JSON in the `filters` query parameter into the values of each filter.

    Raises InvalidParameter for invalid JSON, and for a filter name that is not in ``known``.
    """
    if not text:
        return {}
    try:
        raw = msgspec.json.decode(text.encode(), type=prepared(dict[str, dict[str, bool] | list[str] | None]))
    except msgspec.MsgspecError, RecursionError, UnicodeEncodeError:
        raise InvalidParameter("invalid filter") from None
    for name in raw:
        if known is not None and name not in known:
            raise InvalidParameter(f"invalid filter '{name}'")
    return {name: tuple(values or ()) for name, values in raw.items()}


def parse_boolean_filter(filters: Filters, name: str) -> bool | None:
    """Return the value of a boolean filter such as `dangling=true`, or None if the filter is not set.

    Raises InvalidParameter if the value is invalid.
    """
    if name not in filters:
        return None
    values = filters[name]
    is_true = "1" in values or "true" in values
    if is_true == ("0" in values or "false" in values):
        raise InvalidParameter(f"invalid filter '{name}=[{' '.join(values)}]'")
    return is_true


def matches_exactly(filters: Filters, name: str, *texts: str) -> bool:
    """Return whether any of ``texts`` equals a value of the named filter. An unset filter always matches."""
    return not filters.get(name) or any(value in texts for value in filters[name])


def matches_prefix(filters: Filters, name: str, *texts: str) -> bool:
    """Return whether any of ``texts`` starts with a value of the named filter.

    An unset filter always matches.
    """
    return not filters.get(name) or any(text.startswith(v) for v in filters[name] for text in texts)


def matches_pattern(filters: Filters, name: str, *texts: str) -> bool:
    """Return whether any of ``texts`` matches one of the named filter's regular expressions.

    A partial match is enough, and an unset filter always matches.
    """
    if not filters.get(name):
        return True
    return any(value == text or _regex_matches(value, text) for value in filters[name] for text in texts)


def _regex_matches(value: str, text: str) -> bool:
    try:
        return compile_regex(value).is_found_in(text)
    except InvalidRegex:
        return False


def matches_labels(filters: Filters, labels: Mapping[str, str], name: str = "label") -> bool:
    """Return whether an object has every label that the filter requires, as "key" or "key=value"."""
    return all(_has_label(wanted, labels) for wanted in filters.get(name, ()))


def lacks_excluded_labels(filters: Filters, labels: Mapping[str, str]) -> bool:
    """Return whether an object's labels pass the exclusion filter `label!`.

    They fail only if the filter is set and the object has every label that the filter lists.
    """
    unwanted = filters.get("label!", ())
    return not unwanted or not all(_has_label(label, labels) for label in unwanted)


def _has_label(wanted: str, labels: Mapping[str, str]) -> bool:
    key, equals, value = wanted.partition("=")
    return key in labels and (not equals or labels[key] == value)
