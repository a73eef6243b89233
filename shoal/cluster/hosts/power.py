"""Kills, freezes, resumes and restarts one node of this machine."""

from collections.abc import Callable
from functools import partial
from typing import Literal

import msgspec

from shoal.cluster.live import node_processes
from shoal.cluster.record import NodeEntry, State
from shoal.system.versions.release import current_release

_PLAIN_SETTINGS = ("cluster", "underlay_address", "control_port", "metrics_port", "lease_s", "broker")
SHARED_SETTINGS = (*_PLAIN_SETTINGS, "topology")
"""The settings of a node that commands on other machines need."""


class HostDescription(msgspec.Struct, frozen=True):
    """A node's state, the values of its SHARED_SETTINGS, and the release of Shoal that runs it."""

    state: State
    settings: dict[str, str | int | float]
    release: str = ""


class HostPower:
    """The power switch of a host. Every method can raise ClusterError.

    ``read_entry`` returns the node's current process, and ``restart`` asks the node's supervisor for a new
    process. ``before_kill`` tells the supervisor that the node's end is intended.
    """

    def __init__(
        self,
        read_entry: Callable[[], NodeEntry],
        restart: Callable[[], None],
        before_kill: Callable[[], None] = lambda: None,
    ) -> None:
        self.read_entry, self._restart, self._before_kill = read_entry, restart, before_kill

    def describe(self) -> HostDescription:
        """Return the node's state and settings."""
        entry = self.read_entry()
        settings = {name: getattr(entry.config, name) for name in _PLAIN_SETTINGS}
        if entry.config.topology is not None:
            settings["topology"] = msgspec.json.encode(entry.config.topology).decode()
        return HostDescription(entry.current_state, settings, current_release())

    def is_up(self) -> bool:
        """Return whether the node is alive and not frozen by Shoal. A merely slow node is up."""
        entry = self.read_entry()
        return node_processes.is_node_alive_and_unfrozen(entry.process, entry.config)

    def kill(self) -> Literal["killed", "killed during a sync", "not running"]:
        """Kill the node and its containers, as a power failure does."""
        self._before_kill()
        unfinished: list[bool] = []
        if not node_processes.kill(self.read_entry(), partial(unfinished.append, True)):
            return "not running"
        return "killed during a sync" if unfinished else "killed"

    def freeze(self) -> bool:
        """Freeze the node and its containers. Return False if the node is not running."""
        return node_processes.freeze(self.read_entry())

    def freeze_programs(self) -> None:
        """Freeze the node's containers, but not the node."""
        node_processes.freeze_programs(self.read_entry())

    def resume(self) -> bool:
        """Resume the node and its containers. Return False if the node is not running."""
        return node_processes.resume(self.read_entry())

    def restart(self) -> None:
        """Stop the node if it runs, start it, and wait until it is ready."""
        self._restart()
