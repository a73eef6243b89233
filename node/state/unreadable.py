"""Warns about store records that this node cannot decode.

Each record is logged once, and is listed in `docker info` for as long as it exists. Such records were written
by hand or by another version of Shoal, and the node ignores them (view.py). Without the warnings, a user
would not see why a network or a container is missing.
"""

from collections.abc import Iterator, Mapping
from functools import partial

from ..interfaces import Telemetry
from ..model.visible import escape_control_characters
from .store_cache import StoreCache

SHOWN_MAX = 5


class UnreadableRecordReporter:
    """Watches the store caches for undecodable records, and reports them."""

    def __init__(self, caches: Mapping[str, StoreCache], telemetry: Telemetry) -> None:
        self._caches = caches
        self._telemetry = telemetry
        self._reported: dict[str, dict[str, str]] = {scope: {} for scope in caches}
        """Why a record cannot be read, by store and key."""
        for scope, cache in caches.items():
            cache.listeners.append(partial(self._log_new_unreadable_records, scope))

    def _log_new_unreadable_records(self, scope: str, _: object) -> None:
        """Log each record that has newly become undecodable. Called after every change of a view."""
        cache, reported = self._caches[scope], self._reported[scope]
        if cache.view.undecodable == reported:
            return
        for key, reason in cache.view.undecodable.items():
            if reported.get(key) != reason:
                self._telemetry.emit(
                    "record.unreadable", store=cache.name, key=escape_control_characters(key), reason=reason
                )
        self._reported[scope] = dict(cache.view.undecodable)

    def warnings(self) -> Iterator[str]:
        """Yield a warning for each of the first few undecodable records, then one that counts the rest."""
        warnings = [
            f"WARNING: {escape_control_characters(key)} in the {self._caches[scope].name} store "
            f"cannot be read: {reason}"
            for scope, reported in self._reported.items()
            for key, reason in reported.items()
        ]
        yield from warnings[:SHOWN_MAX]
        if (more := len(warnings) - SHOWN_MAX) > 0:
            yield f"WARNING: {more} more records cannot be read"
