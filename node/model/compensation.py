"""Describes compensations: calls to plugins that undo what a plugin did for a network or an endpoint."""

from typing import Any

import msgspec


class Call(msgspec.Struct, frozen=True, kw_only=True):
    """Describes one request to a plugin: a ``method`` such as "NetworkDriver.Leave", and a JSON ``body``."""

    plugin: str
    method: str
    body: dict[str, Any]


class PluginUndoCallRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A cleanup call to a plugin, stored until the network or endpoint ``owner`` is removed.

    The cleanup calls for one owner run in descending order of ``number``.
    """

    number: int
    owner: str = msgspec.field(name="holder")
    """The id of the network or endpoint for which the plugin did something."""
    call: Call
    network_scope: str = ""
    """If the owner is a network, the scope of the store that knows whether it still exists; else empty."""
