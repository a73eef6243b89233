"""Simulates Docker plugins with in-process functions. Each of them can be made to fail.

world.plugins.add("weave", handler)       every node finds it
world.plugins.misbehave("weave", "NetworkDriver.Join", Misbehavior.DIE)
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import StrEnum

from shoal.node.interfaces import ANSWER_BYTES_MAX, Clock, PluginResponse, PluginUnavailable

Handler = Callable[[str, bytes], tuple[int, bytes]]
"""Handles a plugin call: (method, body) -> (status, body)."""


class Misbehavior(StrEnum):
    """How a plugin call can fail. Except for DEAD and HANG, the handler runs before the failure."""

    DEAD = "dead"
    """The plugin is not running, and the connection is refused."""
    DIE = "die"
    """The plugin does its work, but dies before it answers. It stays dead until it is revived."""
    HANG = "hang"
    STATUS_500 = "status 500"
    NOT_JSON = "not json"
    NOT_UNICODE = "not unicode"
    EMPTY = "empty"
    WRONG_TYPES = "wrong types"
    DEEP = "deep"
    HUGE = "huge"


@dataclass(slots=True)
class SimulatedPlugin:
    """One plugin: its handler, its injected failures, and the calls that it received."""

    handler: Handler
    dead: bool = False
    bad: dict[str, Misbehavior] = field(default_factory=dict)
    calls: list[tuple[str, bytes]] = field(default_factory=list)
    """All calls in their order: method and body."""


class SimulatedPlugins:
    """The plugins of a world (Plugins in node/interfaces.py). All nodes find the same ones."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._plugins: dict[str, SimulatedPlugin] = {}

    def add(self, name: str, handler: Handler) -> SimulatedPlugin:
        """Register a running plugin."""
        plugin = self._plugins[name] = SimulatedPlugin(handler)
        return plugin

    def misbehave(self, name: str, method: str, how: Misbehavior) -> None:
        """Make every call of ``method`` on a plugin fail as ``how`` says."""
        self._plugins[name].bad[method] = how

    def revive(self, name: str) -> None:
        """Restart a plugin and clear its injected failures."""
        plugin = self._plugins[name]
        plugin.dead = False
        plugin.bad.clear()

    def find_plugin_address(self, name: str) -> str:
        return f"unix:///run/{name}.sock" if name in self._plugins else ""

    async def post(self, address: str, method: str, body: bytes, timeout_s: float) -> PluginResponse:
        place = address.removeprefix("unix://")
        plugin = self._plugins.get(place.removeprefix("/run/").removesuffix(".sock"))
        how = plugin.bad.get(method) if plugin is not None else None
        if plugin is None or plugin.dead or how is Misbehavior.DEAD:
            raise PluginUnavailable(f"dial unix {place}: connect: connection refused")
        plugin.calls.append((method, body))
        if how is Misbehavior.HANG:
            await self._clock.sleep(timeout_s)
            raise PluginUnavailable("context deadline exceeded")
        await asyncio.sleep(0)
        status, answer = plugin.handler(method, body)
        match how:
            case Misbehavior.DIE:
                plugin.dead = True
                raise PluginUnavailable("EOF")
            case Misbehavior.STATUS_500:
                return PluginResponse(500, b"something broke\n")
            case Misbehavior.NOT_JSON:
                return PluginResponse(200, b"<html>hello</html>")
            case Misbehavior.NOT_UNICODE:
                return PluginResponse(200, b'{"Err": "\xff", "Error": "\xff"}')
            case Misbehavior.EMPTY:
                return PluginResponse(200, b"")
            case Misbehavior.WRONG_TYPES:
                return PluginResponse(200, b'["what", {"is": 7}, null]')
            case Misbehavior.DEEP:
                answer = b'{"deep": ' + b"[" * 500_000
            case Misbehavior.HUGE:
                answer = b" " * (ANSWER_BYTES_MAX + 1)
        return PluginResponse(status, answer[: ANSWER_BYTES_MAX + 1])
