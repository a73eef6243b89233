"""Finds swarm records by id, name or id prefix."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Protocol

from ..errors import InvalidParameter, NotFound


class _HasId(Protocol):
    @property
    def id(self) -> str: ...


def sorted_by_id[Item: _HasId](records: Mapping[str, Item]) -> Sequence[Item]:
    """Return the records sorted by id."""
    return [records[identity] for identity in sorted(records)]


def find[Item: _HasId](kind: str, found: Iterable[Item], term: str, name: Callable[[Item], str]) -> Item:
    """Return the record in ``found`` whose id, name or id prefix is ``term``, tried in that order.

    ``kind`` names the type of record in error messages. Raises NotFound if no record matches, and
    InvalidParameter if several do.
    """
    items = list(found)
    matches = [item for item in items if item.id == term]
    matches = matches or [item for item in items if name(item) == term]
    matches = matches or [item for item in items if term and item.id.startswith(term)]
    if not matches:
        raise NotFound(f"{kind} {term} not found")
    if len(matches) > 1:
        raise InvalidParameter(f"{kind} {term} is ambiguous ({len(matches)} matches found)")
    return matches[0]
