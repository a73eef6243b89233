"""Makes the order of concurrent.futures' futures independent of their memory addresses.

`wait` and `as_completed` keep futures in sets, and lock them in `id` order. ASLR is off (start.py), but
addresses still depend on what Python has loaded before.
"""

from __future__ import annotations

import itertools
from typing import Any

_numbers = itertools.count()


def _sequence_number(future: Any) -> int:
    """Return a future's sequence number, assigned on first use."""
    return int(vars(future).setdefault("_shoal_number", next(_numbers)))


def install() -> None:
    """Make concurrent.futures hash and order its futures by a sequence number, not by memory address.

    Call this after the shim has patched threads and clocks, because it imports concurrent.futures.
    """
    from concurrent.futures import _base

    _base.Future.__hash__ = _sequence_number  # type: ignore[method-assign, assignment]
    vars(_base)["id"] = _sequence_number
