"""Defines Contact: the fact that one container has talked, or has tried to talk, to another."""

from __future__ import annotations

from typing import NamedTuple


class Contact(NamedTuple):
    """The first attempt of a container to reach another container. Both are given by name."""

    caller: str
    callee: str
    at: float
    """When the caller first tried, in seconds since the start."""
    is_lookup_only: bool = False
    """Whether the caller has only asked for the callee's name, and has never sent it a packet."""
