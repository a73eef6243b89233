"""The remote driver: delegates a network's decisions to a Docker network plugin.

Creating and deleting a network calls the plugin's CreateNetwork and DeleteNetwork. For a swarm-wide network
it calls AllocateNetwork and FreeNetwork instead, and each node calls CreateNetwork before its first endpoint
and DeleteNetwork after its last. Connecting a container calls CreateEndpoint and Join; disconnecting it calls
Leave and DeleteEndpoint.

Each step records the plugin calls that undo it, and cleanup makes those calls
(node/plugins/compensations.py).
"""

import asyncio
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address, IPv4Interface

import msgspec

from ..errors import Failed, NodeError
from ..model.network import (
    EndpointOptions,
    EndpointRecord,
    Family,
    NetworkRecord,
    NetworkSpec,
    PublishedPort,
    Scope,
)
from ..plugins.compensations import PluginUndoLog
from ..plugins.network_messages import ROUTE_CONNECTED, StaticRoute
from ..plugins.network_plugin import InvalidPluginResponse, NetworkPlugin
from ..plugins.plugin import NETWORK_DRIVER, Plugin
from ..stack.sandbox import Sandbox
from .base import Driver, NetworkJoinResult, RemoteEndpointAddresses
from .machine import HostNetworkHardware
from .remote_segments import PluginNetworkSegmentManager


class RemoteDriver(Driver):
    """A network driver backed by a Docker network plugin.

    Whether its networks are local or swarm-wide is known only after the plugin has been activated.
    """

    is_plugin = True

    def __init__(self, plugin: Plugin, compensations: PluginUndoLog, machine: HostNetworkHardware) -> None:
        self.name = plugin.name
        self.data_scope: Scope = "local"
        self.spans = False
        """Whether its networks span nodes. If so, the plugin is notified when nodes join and leave."""
        self.active = False
        self.plugin = NetworkPlugin(plugin, compensations)
        self._compensations = compensations
        self._segments = PluginNetworkSegmentManager(machine)
        self._machine = machine
        self._checks_gateway = False
        self._users: dict[str, set[str]] = {}
        """Ids of this node's endpoints, including those still joining, by swarm network id."""
        self._created: set[str] = set()
        """Networks of the swarm that the plugin has created on this node."""
        self._lock = asyncio.Lock()

    async def ensure_activated(self) -> None:
        """Find and activate the plugin, and fetch its capabilities. Raises NotFound, Failed."""
        if self.active:
            return
        await self.plugin.plugin.activate(NETWORK_DRIVER)
        capabilities = await self.plugin.fetch_capabilities()
        self.data_scope = "swarm" if capabilities.Scope == "global" else "local"
        self.spans = capabilities.ConnectivityScope == "global"
        self._checks_gateway = bool(capabilities.GwAllocChecker)
        self.active = True

    # -- networks ---------------------------------------------------------------------------------

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord, family: Family = 4) -> bool:
        """Ask the plugin whether the network can do without a gateway address. Raises Failed.

        Return False if the plugin does not support this query (GwAllocCheck).
        """
        return self._checks_gateway and await self.plugin.skips_gateway(spec)

    async def prepare_new_network(self, network: NetworkRecord) -> Mapping[str, str]:
        """Ask the plugin to create a local network, or to allocate resources for a swarm network.

        If this raises Failed, the caller must clean up with ``release_network``.
        """
        if network.scope == "swarm":
            return await self.plugin.allocate_network(network)
        await self.plugin.create_network(network, network.id)
        return {}

    async def release_network(self, network: NetworkRecord) -> None:
        """Tell the plugin to delete or free a network. If the plugin is unreachable, retry later."""
        await self._compensations.run_undo_calls(network.id, NETWORK_DRIVER)

    async def _create_network_on_this_node(self, network: NetworkRecord, endpoint: EndpointRecord) -> None:
        """Ask the local plugin to create a swarm network when the network gets its first local endpoint."""
        if network.scope == "local":
            return
        self._users.setdefault(network.id, set()).add(endpoint.id)
        async with self._lock:
            if network.id not in self._created:
                self._compensations.mark_resource_in_use(_local_network_cleanup_key(network))
                await self.plugin.create_network(network, _local_network_cleanup_key(network))
                self._created.add(network.id)

    async def _delete_network_on_this_node(self, network: NetworkRecord, endpoint: EndpointRecord) -> None:
        """Ask the local plugin to delete a swarm network when the network loses its last local endpoint."""
        users = self._users.get(network.id)
        if users is None:
            return
        users.discard(endpoint.id)
        async with self._lock:
            if self._users.get(network.id) == set():
                del self._users[network.id]
                self._created.discard(network.id)
                self._compensations.mark_resource_unused(_local_network_cleanup_key(network))
                await self._compensations.run_undo_calls(_local_network_cleanup_key(network))

    # -- endpoints --------------------------------------------------------------------------------

    async def add_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> NetworkJoinResult:
        """Connect a sandbox to a network that a Docker plugin manages.

        The plugin is sent CreateEndpoint and Join requests, and the interface is set up from its responses.
        On failure, these steps are rolled back and NodeError is raised.
        """
        try:
            await self.ensure_activated()
            await self._create_network_on_this_node(network, endpoint)
            endpoint = await self.plugin.create_endpoint(network, endpoint, options)
            joined = await self.plugin.join_endpoint(endpoint, options)
            endpoint = msgspec.structs.replace(
                endpoint,
                mac=endpoint.mac or self._machine.new_mac(),
                interface=_unused_interface_name(sandbox, joined.interface_name_prefix),
                gateway=joined.Gateway or "",
            )
            if joined.interface_name_prefix:
                _check_gateway(endpoint, joined.StaticRoutes or ())
                spans = self.spans and network.scope == "swarm"
                self._segments.connect_interface(network, endpoint, sandbox, spans=spans)
                _add_routes(sandbox, endpoint.interface, joined.StaticRoutes or ())
        except NodeError as error:
            self._segments.unplug_endpoint(network.id, endpoint.id, sandbox)
            undone = await self._compensations.run_undo_calls(endpoint.id, NETWORK_DRIVER)
            await self._delete_network_on_this_node(network, endpoint)
            if isinstance(error, InvalidPluginResponse):
                raise Failed(f"{error}; rolled back" if undone else f"failed to roll back: {error}") from None
            raise
        return NetworkJoinResult(
            endpoint.interface,
            endpoint.gateway,
            endpoint.mac,
            endpoint.address,
            gateway_service=not joined.DisableGatewayService,
        )

    async def remove_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox
    ) -> None:
        """Disconnect an endpoint's interface, and notify the plugin.

        If the plugin is unreachable, the notification is retried later.
        """
        self._segments.unplug_endpoint(network.id, endpoint.id, sandbox)
        await self._compensations.run_undo_calls(endpoint.id, NETWORK_DRIVER)
        await self._delete_network_on_this_node(network, endpoint)

    def add_peer(self, network: NetworkRecord, peer: RemoteEndpointAddresses) -> None:
        self._segments.add_peer(network.id, peer)

    def remove_peer(self, network_id: str, endpoint: str) -> None:
        self._segments.remove_peer(network_id, endpoint)

    # -- external connectivity --------------------------------------------------------------------

    async def program_external_connectivity(
        self, endpoint: EndpointRecord, ports: Sequence[PublishedPort]
    ) -> None:
        try:
            await self.plugin.program_external_connectivity(endpoint, ports)
        except Failed:
            await self.revoke_external_connectivity(endpoint)
            raise

    async def revoke_external_connectivity(self, endpoint: EndpointRecord) -> None:
        await self._compensations.run_undo_calls(endpoint.id, f"{NETWORK_DRIVER}.RevokeExternalConnectivity")


def _local_network_cleanup_key(network: NetworkRecord) -> str:
    """Return the key for the saved cleanup call that makes this node's plugin delete a swarm network."""
    return f"{network.id} here"


def _unused_interface_name(sandbox: Sandbox, prefix: str) -> str:
    """Return the first unused interface name ``prefix`` + number in the sandbox; "" without a prefix."""
    number = 0
    while f"{prefix}{number}" in sandbox.stack.interfaces:
        number += 1
    return f"{prefix}{number}" if prefix else ""


def _check_gateway(endpoint: EndpointRecord, routes: Sequence[StaticRoute]) -> None:
    """Raise InvalidPluginResponse if the gateway is not directly reachable from the interface."""
    connected = [route.Destination or "" for route in routes if route.RouteType == ROUTE_CONNECTED]
    near = [IPv4Interface(text).network for text in (endpoint.address, *connected) if text]
    if endpoint.gateway and not any(IPv4Address(endpoint.gateway) in network for network in near):
        raise InvalidPluginResponse("failed to set gateway while updating gateway: network is unreachable")


def _add_routes(sandbox: Sandbox, interface: str, routes: Sequence[StaticRoute]) -> None:
    for route in routes:
        gateway = None if route.RouteType == ROUTE_CONNECTED else route.NextHop
        try:
            sandbox.stack.routes.add(route.Destination or "", gateway, interface)
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else error
            raise InvalidPluginResponse(
                f"failed to set static route: {route.Destination}: {reason}"
            ) from None
