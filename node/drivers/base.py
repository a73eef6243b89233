"""Defines what a network driver does (moby: libnetwork/driverapi), and finds drivers by name.

    create(network)                      agree to a network, before its record is committed
      open(network)                        make it usable on this node
        join(network, endpoint, sandbox)     put an endpoint's interface into a sandbox   -> JoinInfo
        leave(network, endpoint, sandbox)
      close(network)
    delete(network)                      the network is gone, or was not committed

A driver may refuse create and join, and may have to ask a plugin first, so these are awaited. open and close
only follow what the store says, and cannot fail. Drivers do not call back, and do not know each other. They
all build on the Machine (machine.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from ..model.network import (
    EndpointOptions,
    EndpointRecord,
    NetworkRecord,
    NetworkSpec,
    PublishedPort,
    Scope,
)
from ..stack.sandbox import Sandbox


@dataclass(frozen=True, slots=True)
class JoinInfo:
    """The result of a join: the interface inside the sandbox, and its gateway if it has one."""

    interface: str = ""
    gateway: str = ""
    mac: str = ""
    """Empty if the endpoint keeps the one that it has; so is the address."""
    address: str = ""
    gateway_service: bool = True
    """The gateway bridge leads the container outside if none of its networks does."""


@dataclass(frozen=True, slots=True)
class Peer:
    """An endpoint on another node: its address (with prefix), MAC, and that node's underlay address."""

    endpoint: str
    address: str
    mac: str
    underlay_address: str


class Driver:
    """Builds networks of one kind. What a driver does not override, it accepts without doing anything."""

    name: str
    data_scope: Scope
    """Which store has the records of its networks."""
    gives_gateway = False
    """Endpoints get the default route through this network."""
    active = True
    """Whether it can be used now."""

    def check(self, spec: NetworkSpec) -> None:
        """Refuse options that this driver does not accept. Raises NodeError."""

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Refuse a network that conflicts with the driver's other networks on this node. Raises NodeError."""

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord) -> bool:
        """Whether a network needs no gateway, so that none is chosen unless the user names one.

        Raises NodeError.
        """
        return False

    def choose_mac(self, address: str) -> str:
        """The MAC address of a new endpoint, "" if the driver gives none. ``address`` may be empty."""
        return ""

    async def ready(self) -> None:
        """Get ready for use. Before this, only ``name`` may be used. Raises NotFound, Failed."""

    async def create(self, network: NetworkRecord) -> Mapping[str, str]:
        """Agree to a network before it is committed. Returns what the drivers of all nodes must know of it.

        Raises NodeError; ``delete`` is called then too.
        """
        return {}

    async def delete(self, network: NetworkRecord) -> None:
        """Undo create: the network was removed, or was not committed. Never refuses."""

    def open(self, network: NetworkRecord) -> None:
        """Make the network usable on this node."""

    def close(self, network: NetworkRecord) -> None:
        """Undo open; the network has no endpoints any more."""

    async def join(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> JoinInfo:
        """Put an interface for the endpoint into the sandbox. Raises NodeError, leaving nothing behind."""
        return JoinInfo()

    async def leave(self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox) -> None:
        """Take the interface out again. Never refuses."""

    def add_peer(self, network: NetworkRecord, peer: Peer) -> None:
        """The network has an endpoint on another node."""

    def remove_peer(self, network_id: str, endpoint: str) -> None:
        """The endpoint is gone; without effect if it is not known."""

    async def program_external_connectivity(
        self, endpoint: EndpointRecord, ports: Sequence[PublishedPort]
    ) -> None:
        """Lead connections from outside through this endpoint now, to these ports. Raises Failed."""

    async def revoke_external_connectivity(self, endpoint: EndpointRecord) -> None:
        """Lead none through it any more. Never refuses."""


class DriverTable(dict[str, Driver]):
    """Finds drivers by name. Every unknown name is taken as that of a plugin, which is activated when needed.

    So the networks of plugins exist as soon as a node starts, even if the plugin does not answer yet.
    """

    def __init__(self, built_in: Iterable[Driver], remote: Callable[[str], Driver]) -> None:
        super().__init__({driver.name: driver for driver in built_in})
        self._remote = remote

    def __missing__(self, name: str) -> Driver:
        driver = self[name] = self._remote(name)
        return driver

    async def resolve(self, name: str) -> Driver:
        """The driver of this name, ready for use. Raises NotFound, Failed; then a new name is not kept."""
        driver = self.get(name) or self._remote(name)
        await driver.ready()
        driver = self.setdefault(name, driver)
        await driver.ready()  # the watch may have added another driver of this name meanwhile
        return driver
