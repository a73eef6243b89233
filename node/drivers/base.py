"""The network driver interface (moby: libnetwork/driverapi), and the table of drivers by name.

The life cycle of a network calls these methods of its driver:

    prepare_new_network              accept a network, before its record is committed
      set_up_network                 make the network usable on this node
        add_endpoint_interface       put an endpoint's interface into a sandbox
        remove_endpoint_interface
      close
    release_network                  the network was removed, or was never committed

``prepare_new_network`` and ``add_endpoint_interface`` may fail and may call a plugin, so they are async.
``set_up_network`` and ``close`` only apply what the store already holds, and cannot fail. Drivers make no
callbacks and do not know each other. All of them build on the host's emulated network hardware (machine.py).
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ..model.network import (
    EndpointOptions,
    EndpointRecord,
    Family,
    NetworkRecord,
    NetworkSpec,
    PublishedPort,
    Scope,
)
from ..stack.sandbox import Sandbox


@dataclass(frozen=True, slots=True)
class NetworkJoinResult:
    """The result of connecting a sandbox to a network: the new interface, and its gateway if it has one."""

    interface: str = ""
    gateway: str = ""
    mac: str = ""
    """The endpoint's new MAC address; empty to keep the current address. ``address`` works the same way."""
    address: str = ""
    gateway_service: bool = True
    """Whether to attach the container to docker_gwbridge if none of its networks gives it a gateway."""
    gateway6: str = ""
    on_link: bool = False
    """The default routes have no gateway (`default dev eth0`), for each family that the endpoint has."""
    stands_for_bridge: bool = False
    """Whether multicasts and broadcasts take this interface, as if it had a bridge's default route."""


@dataclass(frozen=True, slots=True)
class RemoteEndpointAddresses:
    """An endpoint on another node: its address (with prefix), MAC, and that node's underlay address."""

    endpoint: str
    address: str
    mac: str
    underlay_address: str
    name: str = field(default="", compare=False)
    """Whose it is, for a trace."""


class Driver:
    """Base class of network drivers. The default methods accept everything and do nothing."""

    name: str
    data_scope: Scope
    """Which store holds the records of this driver's networks."""
    gives_gateway = False
    """Whether endpoints get a default route through this driver's networks."""
    is_plugin = False
    """Whether ``prepare_new_network`` tells a plugin about a network.

    If so, its record must not change after that.
    """
    active = True
    """Whether the driver is usable; a plugin's driver is not until the plugin is activated."""

    def validate_options(self, spec: NetworkSpec) -> None:
        """Validate the driver's options. Raises NodeError."""

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Raise NodeError if a network conflicts with the driver's other networks on this node."""

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord, family: Family = 4) -> bool:
        """Return whether the network can do without a gateway address. Raises NodeError.

        If so, a gateway address is allocated only if the user specifies one.
        """
        return False

    def choose_mac(self, address: str) -> str:
        """Choose the MAC address of a new endpoint; return "" if this driver does not assign one.

        ``address`` is the endpoint's IPv4 address, or "" if it has none.
        """
        return ""

    async def ensure_activated(self) -> None:
        """Make this driver ready for use, which for a Docker plugin means doing the activation handshake.

        Call this before using anything but the driver's ``name``. Raises NotFound or Failed if the plugin
        cannot be activated.
        """

    async def prepare_new_network(self, network: NetworkRecord) -> Mapping[str, str]:
        """Prepare a new network before it is written to the store; return driver state to store with it.

        If this raises NodeError, the caller must call ``release_network`` to clean up.
        """
        return {}

    async def release_network(self, network: NetworkRecord) -> None:
        """Release the driver's resources for a network that was removed, or failed to be created.

        This never raises.
        """

    def set_up_network(self, network: NetworkRecord) -> None:
        """Make the network usable on this node."""

    def close(self, network: NetworkRecord) -> None:
        """Remove a network from this node, undoing ``set_up_network``.

        This is called only after all of the network's endpoints have been removed.
        """

    async def add_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> NetworkJoinResult:
        """Put an interface for the endpoint into the sandbox. Raises NodeError, leaving nothing behind."""
        return NetworkJoinResult()

    async def remove_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox
    ) -> None:
        """Remove the endpoint's interface from the sandbox. Never fails."""

    def add_peer(self, network: NetworkRecord, peer: RemoteEndpointAddresses) -> None:
        """Register an endpoint that the network has on another node."""

    def remove_peer(self, network_id: str, endpoint: str) -> None:
        """Forget an endpoint on another node. Unknown endpoints are ignored."""

    async def program_external_connectivity(
        self, endpoint: EndpointRecord, ports: Sequence[PublishedPort]
    ) -> None:
        """Use this endpoint for its container's external traffic and published ``ports``. Raises Failed."""

    async def revoke_external_connectivity(self, endpoint: EndpointRecord) -> None:
        """Stop routing external traffic through this endpoint. Never fails."""


class NetworkDriverRegistry(dict[str, Driver]):
    """Maps names to network drivers. An unknown name is assumed to be a plugin.

    Plugins are activated lazily, so a starting node can load a plugin's networks before the plugin is up.
    """

    def __init__(self, built_in: Iterable[Driver], remote: Callable[[str], Driver]) -> None:
        super().__init__({driver.name: driver for driver in built_in})
        self._remote = remote

    def __missing__(self, name: str) -> Driver:
        driver = self[name] = self._remote(name)
        return driver

    async def find_and_activate(self, name: str) -> Driver:
        """Look up a network driver by name, and return it ready for use.

        An unknown name is taken to be a Docker plugin, which is activated and then registered. If the
        activation fails, NotFound or Failed is raised, and the plugin is not registered.
        """
        driver = self.get(name) or self._remote(name)
        await driver.ensure_activated()
        driver = self.setdefault(name, driver)
        await driver.ensure_activated()  # the watch may have added another driver of this name meanwhile
        return driver
