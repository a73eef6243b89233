"""The client of a network plugin: makes the engine's requests, and validates the responses.

Before each request, the call that undoes it is persisted (node/plugins/compensations.py). If the plugin
returns an error ("Err"), there is nothing to undo, and that call is discarded. After any other failure the
outcome is unknown, so it stays (moby: libnetwork/drivers/remote/driver.go, docs/remote.md).
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec

from ..errors import Failed
from ..model.compensation import Call
from ..model.ids import short
from ..model.network import (
    EndpointOptions,
    EndpointRecord,
    NetworkRecord,
    NetworkSpec,
    PublishedPort,
    Subnet,
)
from . import endpoint_options
from .compensations import PluginUndoLog
from .endpoint_options import LABEL
from .network_messages import (
    AllocateNetworkResponse,
    Capabilities,
    CreateEndpointResponse,
    GatewayAllocationCheckResponse,
    JoinEndpointResponse,
)
from .plugin import NETWORK_DRIVER, Plugin, PluginMethodMissing, PluginRefused, Response

LOCAL_SPACE, GLOBAL_SPACE = "LocalDefault", "GlobalDefault"
"""Names of the engine's own address spaces."""


class InvalidPluginResponse(Failed):
    """The plugin carried out the request, but its response is invalid."""


class NetworkPlugin:
    """The client of one network plugin. Every method may raise Failed."""

    def __init__(self, plugin: Plugin, compensations: PluginUndoLog) -> None:
        self.plugin = plugin
        self._compensations = compensations

    async def fetch_capabilities(self) -> Capabilities:
        """Fetch the plugin's capabilities; its Scope and ConnectivityScope must be "local" or "global"."""
        unusable = Failed(f"could not resolve driver {self.plugin.name} in registry")
        try:
            capabilities = await self._call_plugin("GetCapabilities", None, Capabilities)
        except Failed:
            raise unusable from None
        capabilities = msgspec.structs.replace(
            capabilities, ConnectivityScope=capabilities.ConnectivityScope or capabilities.Scope
        )
        if not {capabilities.Scope, capabilities.ConnectivityScope} <= {"local", "global"}:
            raise unusable
        return capabilities

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord) -> bool:
        """Ask the plugin whether a network can do without a gateway address (GwAllocCheck).

        If the user has specified a gateway address, it is allocated regardless of the answer.
        """
        answer = await self._call_plugin(
            "GwAllocCheck", {"Options": _network_options(spec)}, GatewayAllocationCheckResponse
        )
        return bool(answer.SkipIPv4)

    async def allocate_network(self, network: NetworkRecord) -> dict[str, str]:
        """Ask the plugin to allocate a network's swarm-wide resources.

        Return the driver options that each node must give its own plugin when it creates the network.
        """
        await self._register_undo_call(network.id, "FreeNetwork", {"NetworkID": network.id}, network.scope)
        body = {**_network_ipam_json(network), "Options": network.options}
        try:
            return (await self._call_plugin("AllocateNetwork", body, AllocateNetworkResponse)).Options or {}
        except PluginRefused:
            await self._compensations.discard_undo_call(network.id, f"{NETWORK_DRIVER}.FreeNetwork")
            raise

    async def create_network(self, network: NetworkRecord, owner: str) -> None:
        """Ask the plugin on this node to create a network.

        A DeleteNetwork call is saved for later cleanup. ``owner`` is the id of the network or endpoint whose
        removal triggers that call.
        """
        scope = network.scope if owner == network.id else ""
        await self._register_undo_call(owner, "DeleteNetwork", {"NetworkID": network.id}, scope)
        body = {**_network_ipam_json(network), "Options": _network_options(network)}
        try:
            await self._call_plugin("CreateNetwork", body, Response)
        except PluginRefused:
            await self._compensations.discard_undo_call(owner, f"{NETWORK_DRIVER}.DeleteNetwork")
            raise

    async def create_endpoint(
        self, network: NetworkRecord, endpoint: EndpointRecord, options: EndpointOptions
    ) -> EndpointRecord:
        """Create an endpoint in the plugin, and return its record with any address that the plugin added."""
        names = _endpoint_ids(endpoint)
        interface = {"Address": endpoint.address, "AddressIPv6": "", "MacAddress": endpoint.mac}
        await self._register_undo_call(endpoint.id, "DeleteEndpoint", names)
        body = {
            **names,
            "Interface": interface,
            "Options": endpoint_options.options_for_create_endpoint(network, options),
        }
        where = f"failed to create endpoint {endpoint.name} on network {network.name}"
        try:
            answer = await self._call_plugin("CreateEndpoint", body, CreateEndpointResponse)
            filled = answer.Interface
            if filled is None:
                return endpoint
            _validate_response(lambda: filled.validate_addresses(endpoint.address, endpoint.mac))
        except PluginRefused as error:
            await self._compensations.discard_undo_call(endpoint.id, f"{NETWORK_DRIVER}.DeleteEndpoint")
            raise PluginRefused(f"{where}: {error}") from None
        except Failed as error:
            raise type(error)(f"{where}: {error}") from None
        return msgspec.structs.replace(
            endpoint,
            address=filled.Address or endpoint.address,
            mac=(filled.MacAddress or endpoint.mac).lower(),
        )

    async def join_endpoint(self, endpoint: EndpointRecord, options: EndpointOptions) -> JoinEndpointResponse:
        """Send the plugin a Join request, which attaches an endpoint to its container.

        Return the plugin's response, with the interface, gateway and routes that the container should get.
        """
        names = _endpoint_ids(endpoint)
        await self._register_undo_call(endpoint.id, "Leave", names)
        key = f"/var/run/docker/netns/{short(endpoint.container)}"
        body = {**names, "SandboxKey": key, "Options": endpoint_options.options_for_join(options)}
        try:
            joined = await self._call_plugin("Join", body, JoinEndpointResponse)
        except PluginRefused:
            await self._compensations.discard_undo_call(endpoint.id, f"{NETWORK_DRIVER}.Leave")
            raise
        _validate_response(joined.validate)
        return joined

    async def program_external_connectivity(
        self, endpoint: EndpointRecord, ports: Sequence[PublishedPort]
    ) -> None:
        """Notify the plugin that this endpoint now carries the container's external traffic and ports."""
        names = _endpoint_ids(endpoint)
        await self._register_undo_call(endpoint.id, "RevokeExternalConnectivity", names)
        body = {**names, "Options": endpoint_options.options_for_external_connectivity(ports)}
        try:
            await self._call_plugin("ProgramExternalConnectivity", body, Response)
        except PluginMethodMissing:
            await self._compensations.discard_undo_call(
                endpoint.id, f"{NETWORK_DRIVER}.RevokeExternalConnectivity"
            )

    async def notify_node_discovery(self, method: str, address: str, *, is_self: bool) -> None:
        """Notify the plugin that a node has joined ("DiscoverNew") or left ("DiscoverDelete")."""
        data = {"Address": address, "BindAddress": address, "Self": is_self}
        await self._call_plugin(method, {"DiscoveryType": 1, "DiscoveryData": data}, Response)

    async def _call_plugin[Answer: msgspec.Struct](
        self, method: str, body: Mapping[str, Any] | None, answer: type[Answer]
    ) -> Answer:
        return await self.plugin.call_with_retries(f"{NETWORK_DRIVER}.{method}", body, answer)

    async def _register_undo_call(
        self, owner: str, method: str, body: dict[str, Any], network_scope: str = ""
    ) -> None:
        call = Call(plugin=self.plugin.name, method=f"{NETWORK_DRIVER}.{method}", body=body)
        await self._compensations.save_undo_call(owner, call, network_scope)


def _validate_response(check: Callable[[], None]) -> None:
    try:
        check()
    except ValueError as error:
        raise InvalidPluginResponse(str(error)) from None


def _endpoint_ids(endpoint: EndpointRecord) -> dict[str, Any]:
    return {"NetworkID": endpoint.network, "EndpointID": endpoint.id}


def _network_options(network: NetworkSpec | NetworkRecord) -> dict[str, Any]:
    """Return a network's options, including the user's `-o` options, as Docker sends them to plugins.

    The keys are defined in moby's libnetwork/netlabel.
    """
    options: dict[str, Any] = {
        LABEL + "enable_ipv4": network.enable_ipv4,
        LABEL + "enable_ipv6": network.enable_ipv6,
        LABEL + "generic": {**network.options, **getattr(network, "driver_state", {})},
    }
    if network.internal:
        options[LABEL + "internal"] = True
    return options


def _network_ipam_json(network: NetworkRecord) -> dict[str, Any]:
    space = GLOBAL_SPACE if network.scope == "swarm" else LOCAL_SPACE
    return {
        "NetworkID": network.id,
        "IPv4Data": [_subnet_json(subnet, subnet.address_space or space) for subnet in network.subnets],
        "IPv6Data": [],
    }


def _subnet_json(subnet: Subnet, space: str) -> dict[str, Any]:
    length = subnet.subnet.partition("/")[2]
    data: dict[str, Any] = {"AddressSpace": space, "Pool": subnet.subnet}
    if subnet.gateway:
        data["Gateway"] = f"{subnet.gateway}/{length}"
    if subnet.auxiliary:
        data["AuxAddresses"] = {name: f"{text}/{length}" for name, text in subnet.auxiliary.items()}
    return data
