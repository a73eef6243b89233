"""Requests a network's subnets, and its endpoints' addresses, from its IPAM driver.

The driver "default" needs no request: node/state/ipam.py chooses subnets and addresses as their records are
written. The driver "null" gives the subnet 0.0.0.0/0, and leaves addresses to the network driver (moby:
libnetwork/ipams/null). Any other driver is a plugin, which is called before the records are written
(node/plugins/ipam_plugin.py).
"""

import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network

import msgspec

from ..errors import InvalidParameter, NodeError
from ..interfaces import Telemetry
from ..model.address import format_mac, random_mac
from ..model.network import (
    ANY_SUBNET,
    DEFAULT_IPAM,
    NULL_IPAM,
    EndpointRecord,
    NetworkRecord,
    NetworkSpec,
    Subnet,
)
from ..plugins.compensations import PluginUndoLog
from ..plugins.ipam_plugin import MAC_LABEL, AllocationOwner, IpamPlugin
from ..plugins.plugin import PluginTable
from ..state.store_cache import StoreCache
from ..state.transactions import NewNetworkProperties

WITHOUT_ADDRESSES = ("host", "null")
"""Network drivers that have no subnets."""
WITH_ADDRESSES = ("bridge", "ipvlan", "macvlan", "overlay")
"""Network drivers that need addresses, and so reject the null IPAM driver."""


@dataclass(eq=False, repr=False)
class IpamPluginManager:
    """Requests subnets and addresses from IPAM plugins, activating each plugin on first use."""

    _plugins: PluginTable
    _compensations: PluginUndoLog
    _caches: Mapping[str, StoreCache]
    _telemetry: Telemetry
    _rng: random.Random
    _known: dict[str, IpamPlugin] = field(init=False, default_factory=dict)

    async def request_pools(self, spec: NetworkSpec, new: NewNetworkProperties) -> NetworkSpec:
        """Ask a new network's IPAM driver for subnets, and return the spec with them. Raises NodeError.

        The default IPAM driver is not asked: it chooses subnets later, when the network is stored.
        """
        if spec.driver in WITHOUT_ADDRESSES or spec.config_only:
            return spec
        if not (spec.enable_ipv4 or spec.enable_ipv6):
            return msgspec.structs.replace(spec, subnets=spec.subnets or (Subnet(subnet=ANY_SUBNET),))
        if spec.ipam_driver == DEFAULT_IPAM:
            return spec
        asked = tuple(subnet for subnet in spec.subnets if subnet.subnet)
        if spec.ipam_driver == NULL_IPAM:
            if asked or (spec.enable_ipv6 and spec.subnets6):
                raise InvalidParameter("null ipam driver does not handle specific address pool requests")
            if spec.driver in WITH_ADDRESSES:
                raise InvalidParameter(f"ipv{4 if spec.enable_ipv4 else 6} pool is empty")
            return msgspec.structs.replace(spec, subnets=(Subnet(subnet=ANY_SUBNET, gateway_given=True),))
        plugin = await self._activate_plugin(spec.ipam_driver)
        owner = AllocationOwner(new.id, new.scope, new.skips_gateway)
        space = await plugin.default_address_space(new.scope)
        taken = {s.pool for n in self._networks_using(spec.ipam_driver) for s in n.subnets}
        given: list[Subnet] = []
        for request in asked or (Subnet(subnet=""),):
            placed = msgspec.structs.replace(request, address_space=space)
            given.append(await plugin.request_pool(placed, spec, owner, taken))
            taken.add(given[-1].pool)
        return msgspec.structs.replace(spec, subnets=tuple(given))

    async def request_address(
        self, network: NetworkRecord, draft: EndpointRecord, pinned: str
    ) -> EndpointRecord:
        """Request an IP address for a new endpoint from the network's IPAM plugin. Raises NodeError.

        Return the endpoint record ``draft`` with the address filled in, or unchanged if the network has no
        IPAM plugin. ``pinned`` is the static address that the user requested, or "".
        """
        if network.ipam_driver in (DEFAULT_IPAM, NULL_IPAM) or not network.has_ipv4_ipam:
            return draft
        plugin = await self._activate_plugin(network.ipam_driver)
        options = {}
        if plugin.can is not None and plugin.can.RequiresMACAddress:
            draft = msgspec.structs.replace(draft, mac=draft.mac or format_mac(random_mac(self._rng)))
            options[MAC_LABEL] = draft.mac
        subnet = _subnet_for_static_address(network, pinned)
        taken = set(self._caches[network.scope].view.allocated_addresses(network.id))
        given = await plugin.request_address(subnet, AllocationOwner(draft.id), pinned, options, taken)
        return msgspec.structs.replace(draft, address=given)

    async def activate_plugin(self, name: str) -> None:
        """Activate the named IPAM plugin. Does nothing for built-in drivers. Raises NodeError."""
        if name not in (DEFAULT_IPAM, NULL_IPAM):
            await self._activate_plugin(name)

    async def _activate_plugin(self, name: str) -> IpamPlugin:
        plugin = self._known.get(name)
        if plugin is None:
            plugin = IpamPlugin(self._plugins[name], self._compensations)
        if await plugin.activate():
            await self._replay_allocations(plugin)
        self._known[name] = plugin
        return plugin

    async def _replay_allocations(self, plugin: IpamPlugin) -> None:
        for network in self._networks_using(plugin.name):
            try:
                await plugin.replay_allocations(network)
            except NodeError as error:
                self._telemetry.emit(
                    "plugin.not_replayed", plugin=plugin.name, network=network.name, reason=str(error)
                )

    def _networks_using(self, ipam_driver: str) -> list[NetworkRecord]:
        return [
            network
            for cache in self._caches.values()
            for network in cache.view.networks.values()
            if network.ipam_driver == ipam_driver
        ]


def _subnet_for_static_address(network: NetworkRecord, pinned: str) -> Subnet:
    """Return the network's subnet that contains the static IP address ``pinned``.

    If ``pinned`` is "", return the first subnet. Raises InvalidParameter if no subnet contains the address.
    """
    for subnet in network.subnets:
        if not pinned or IPv4Address(pinned) in IPv4Network(subnet.subnet):
            return subnet
    raise InvalidParameter(f"invalid address {pinned}: It does not belong to any of this network's subnets")
