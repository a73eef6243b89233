"""The client of an IPAM plugin: requests subnets and addresses as the engine does, and validates them.

    GetCapabilities -> GetDefaultAddressSpaces -> RequestPool -> RequestAddress ...
                                                  ReleasePool <- ReleaseAddress ...

The plugin chooses pools and addresses, so the call that releases one is persisted right after the response
(node/plugins/compensations.py). Only then is the response validated, so that a rejected allocation is
released. One exception: a pool or an address that is already in use here must not be released. (moby:
libnetwork/ipams/remote/remote.go, network.go ipamAllocateVersion, docs/ipam.md.)
"""

from collections.abc import Mapping
from ipaddress import IPv4Interface, IPv4Network
from typing import Any

import msgspec

from ..errors import Failed, InvalidParameter, NodeError, Unavailable
from ..model.compensation import Call
from ..model.network import NetworkRecord, NetworkSpec, Scope, Subnet
from .compensations import PluginUndoLog
from .network_messages import check_cidr
from .plugin import IPAM_DRIVER, Plugin

GATEWAY_LABEL = "com.docker.network.gateway"
MAC_LABEL = "com.docker.network.endpoint.macaddress"
ADDRESS_TYPE = "RequestAddressType"


class Capabilities(msgspec.Struct, frozen=True):
    """The response to IpamDriver.GetCapabilities."""

    RequiresMACAddress: bool | None = None
    RequiresRequestReplay: bool | None = None


class DefaultAddressSpacesResponse(msgspec.Struct, frozen=True):
    """The response to IpamDriver.GetDefaultAddressSpaces."""

    LocalDefaultAddressSpace: str | None = None
    GlobalDefaultAddressSpace: str | None = None


class Pool(msgspec.Struct, frozen=True):
    """The response to IpamDriver.RequestPool."""

    PoolID: str
    Pool: str
    Data: dict[str, str] | None = None


class Address(msgspec.Struct, frozen=True):
    """The response to IpamDriver.RequestAddress."""

    Address: str | None = None
    Data: dict[str, str] | None = None


class IpamPlugin:
    """The client of one IPAM plugin. Every method that calls the plugin may raise NodeError."""

    def __init__(self, plugin: Plugin, compensations: PluginUndoLog) -> None:
        self.name = plugin.name
        self.can: Capabilities | None = None
        """The plugin's capabilities; None until they have been fetched at its activation."""
        self._plugin = plugin
        self._compensations = compensations

    async def activate(self) -> bool:
        """Activate the IPAM plugin and fetch its capabilities, unless that has already been done.

        Return True if the caller must now request the pools of existing networks again, because the newly
        activated plugin does not remember them (RequiresRequestReplay). Raises NotFound or Failed.
        """
        if self.can is not None:
            return False
        await self._plugin.activate(IPAM_DRIVER)
        try:
            self.can = await self._call_plugin("GetCapabilities", None, Capabilities)
        except Failed:
            self.can = Capabilities()  # the method is optional
        return bool(self.can.RequiresRequestReplay)

    async def default_address_space(self, scope: Scope) -> str:
        """Return the plugin's default address space for networks of this scope."""
        spaces = await self._call_plugin("GetDefaultAddressSpaces", None, DefaultAddressSpacesResponse)
        local, everywhere = spaces.LocalDefaultAddressSpace, spaces.GlobalDefaultAddressSpace
        return (everywhere if scope == "swarm" else local) or ""

    async def request_pool(
        self, request: Subnet, spec: NetworkSpec, owner: AllocationOwner, taken: set[str]
    ) -> Subnet:
        """Request a subnet, its gateway and its auxiliary addresses from the IPAM plugin.

        ``taken`` has the pool ids of other networks. Raises Failed if the plugin returns one of them.
        """
        pool = await self._call_plugin("RequestPool", _pool_request(request, spec.ipam_options), Pool)
        if pool.PoolID in taken:
            raise Failed(f"IPAM plugin {self.name} gave pool {pool.PoolID[:200]} twice")
        await self._register_undo_call(owner, "ReleasePool", {"PoolID": pool.PoolID})
        try:
            block = IPv4Network(pool.Pool)
        except ValueError:
            raise Failed(f'netip.ParsePrefix("{pool.Pool[:80]}"): it is not an IPv4 network') from None
        if "/" not in pool.Pool:
            raise Failed(f"netip.ParsePrefix(\"{pool.Pool[:80]}\"): no '/'")
        pool_gateway = (pool.Data or {}).get(GATEWAY_LABEL, "") if not request.gateway else ""
        subnet = msgspec.structs.replace(
            request,
            subnet=str(block),
            pool=pool.PoolID,
            gateway=request.gateway or _parse_gateway(pool_gateway),
            gateway_given=bool(request.gateway) or not request.subnet,
        )
        if not pool_gateway and (request.gateway or not owner.skips_gateway):
            try:
                address = await self.request_address(
                    subnet, owner, request.gateway, {ADDRESS_TYPE: GATEWAY_LABEL}, set()
                )
            except NodeError as error:
                shown = request.gateway or "<nil>"
                raise Failed(f"failed to allocate gateway ({shown}): {error}") from None
            subnet = msgspec.structs.replace(subnet, gateway=address.partition("/")[0])
        for name, text in request.auxiliary.items():
            try:
                await self.request_address(subnet, owner, text, {}, {subnet.gateway})
            except NodeError as error:
                raise Failed(f"failed to allocate secondary ip address ({name}:{text}): {error}") from None
        return subnet

    async def request_address(
        self, subnet: Subnet, owner: AllocationOwner, wanted: str, options: Mapping[str, str], taken: set[str]
    ) -> str:
        """Request an IP address from the IPAM plugin, and return it in CIDR notation.

        ``wanted`` is a specific address, or "" to let the plugin choose. Raises Failed if the plugin returns
        an address that is already in ``taken``.
        """
        body = {"PoolID": subnet.pool, "Address": wanted, "Options": options}
        cidr = (await self._call_plugin("RequestAddress", body, Address)).Address or ""
        if not cidr:
            raise Unavailable("no address returned")
        try:
            check_cidr(cidr)
        except ValueError as error:
            raise Failed(str(error)) from None
        address = str(IPv4Interface(cidr).ip)
        if address in taken:
            raise Failed(f"IPAM plugin {self.name} gave address {address} twice")
        await self._register_undo_call(owner, "ReleaseAddress", {"PoolID": subnet.pool, "Address": address})
        if IPv4Interface(cidr).ip not in IPv4Network(subnet.subnet):
            raise InvalidParameter(
                f"invalid address {address}: It does not belong to any of this network's subnets"
            )
        if wanted and address != wanted:
            raise Failed(f"IPAM plugin {self.name} gave address {address} where {wanted} was asked for")
        return f"{address}/{IPv4Network(subnet.subnet).prefixlen}"

    async def replay_allocations(self, network: NetworkRecord) -> None:
        """Request an existing network's pools, gateways and auxiliary addresses from the plugin again.

        Addresses of endpoints are not requested, because a network has no endpoints when a node starts.
        """
        for subnet in network.subnets:
            await self._call_plugin("RequestPool", _pool_request(subnet, network.ipam_options), Pool)
            if subnet.gateway:
                options = {ADDRESS_TYPE: GATEWAY_LABEL}
                body = {"PoolID": subnet.pool, "Address": subnet.gateway, "Options": options}
                await self._call_plugin("RequestAddress", body, Address)
            for text in subnet.auxiliary.values():
                await self._call_plugin(
                    "RequestAddress", {"PoolID": subnet.pool, "Address": text, "Options": {}}, Address
                )

    async def _call_plugin(self, method: str, body: Mapping[str, Any] | None, answer: type[Any]) -> Any:
        return await self._plugin.call_with_retries(f"{IPAM_DRIVER}.{method}", body, answer)

    async def _register_undo_call(self, owner: AllocationOwner, method: str, body: dict[str, Any]) -> None:
        call = Call(plugin=self.name, method=f"{IPAM_DRIVER}.{method}", body=body)
        await self._compensations.save_undo_call(owner.id, call, owner.network_scope)


class AllocationOwner(msgspec.Struct, frozen=True):
    """Identifies the network or endpoint for which an IPAM plugin allocates a subnet or an address.

    ``network_scope`` is "local" or "swarm" for a network, and empty for an endpoint.
    """

    id: str
    network_scope: str = ""
    skips_gateway: bool = False


def _pool_request(request: Subnet, options: Mapping[str, str] | None) -> dict[str, Any]:
    return {
        "AddressSpace": request.address_space,
        "Pool": request.subnet,
        "SubPool": request.range,
        "Options": options,
        "V6": False,
    }


def _parse_gateway(text: str) -> str:
    """Parse the gateway that a plugin returned with a pool; "" if none. Raises InvalidParameter."""
    if not text:
        return ""
    try:
        check_cidr(text)
    except ValueError as error:
        raise InvalidParameter(
            f"failed to parse gateway address ({text[:80]}) returned by ipam driver: {error}"
        ) from None
    return str(IPv4Interface(text).ip)
