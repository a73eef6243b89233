"""The bridge driver: connects containers of one node, with the host as their gateway.

    container eth0 --- port --+
                              +-- bridge --- port --- host sandbox: docker0, 172.17.0.1/16
    container eth0 --- port --+

Options are the engine's labels (moby: libnetwork/drivers/bridge/labels.go).
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv6Network, ip_network

from ..datapath.segment import Port, Segment
from ..errors import Failed, Forbidden, InvalidParameter
from ..model.address import parse_ip
from ..model.ids import short
from ..model.network import (
    FAMILIES,
    EndpointOptions,
    EndpointRecord,
    Family,
    NetworkRecord,
    NetworkSpec,
    Scope,
    address_family_of,
)
from ..stack.sandbox import Sandbox
from ..wire import ipv6
from .base import Driver, NetworkJoinResult
from .firewall import ISOLATED, NAT, NAT_UNPROTECTED, PROTOCOLS, ROUTED, BridgeFirewallSettings
from .machine import HostNetworkHardware
from .options import (
    boolean_option,
    check_device_name,
    invalid_option_error,
    mtu_option,
    parse_gratuitous_arp_schedule,
)

NAME_OPTION = "com.docker.network.bridge.name"
ICC_OPTION = "com.docker.network.bridge.enable_icc"
MASQUERADE_OPTION = "com.docker.network.bridge.enable_ip_masquerade"
BINDING_OPTION = "com.docker.network.bridge.host_binding_ipv4"
INHIBIT_OPTION = "com.docker.network.bridge.inhibit_ipv4"
MODE_OPTIONS = {family: f"com.docker.network.bridge.gateway_mode_ipv{family}" for family in FAMILIES}
SOURCE_OPTIONS = {family: f"com.docker.network.host_ipv{family}" for family in FAMILIES}
TRUSTED_OPTION = "com.docker.network.bridge.trusted_host_interfaces"
DEFAULT_OPTION = "com.docker.network.bridge.default_bridge"
GATEWAY_KEYS = {family: f"DefaultGatewayIPv{family}" for family in FAMILIES}
"""An auxiliary address with this name replaces the host's address as the containers' gateway."""
MODES = (NAT, NAT_UNPROTECTED, ROUTED, ISOLATED)
MTU_DEFAULT = 1500
LINK_LOCAL = IPv6Network("fe80::/64")
BRIDGES_MAX = 16_000
"""Maximum number of bridges per host. Each needs an interface and a route in the host's stack."""


@dataclass(slots=True)
class Bridge:
    """The state of a bridge network on this node: its segment, host interface and containers' ports."""

    segment: Segment
    interface: str
    gateway: Port
    isolated: bool
    mtu: int
    ports: dict[str, Port] = field(default_factory=dict)


class BridgeDriver(Driver):
    """The driver of bridge networks: one segment per network, with the host as its gateway."""

    name = "bridge"
    data_scope: Scope = "local"
    gives_gateway = True

    def __init__(self, machine: HostNetworkHardware) -> None:
        self._machine = machine
        self._open: dict[str, Bridge] = {}

    def validate_options(self, spec: NetworkSpec) -> None:
        """Validate the bridge options. Raises NodeError."""
        used = (spec.subnets if spec.enable_ipv4 else ()), (spec.subnets6 if spec.enable_ipv6 else ())
        if any(len([subnet for subnet in subnets if subnet.subnet]) > 1 for subnets in used):
            raise Forbidden("bridge driver doesn't support multiple subnets")
        for key in (ICC_OPTION, MASQUERADE_OPTION, INHIBIT_OPTION):
            boolean_option(spec.options, key, default=True)
        if boolean_option(spec.options, DEFAULT_OPTION, default=False):
            raise InvalidParameter(f"the host has its default bridge already: leave {DEFAULT_OPTION} out")
        mtu_option(spec.options, MTU_DEFAULT)
        _parse_address_option(spec.options, BINDING_OPTION)
        for family, key in SOURCE_OPTIONS.items():
            is_used = spec.enable_ipv4 if family == 4 else spec.enable_ipv6
            if (
                _parse_address_option(spec.options, key)
                and is_used
                and address_family_of(spec.options[key]) != family
            ):
                raise invalid_option_error(key, spec.options[key], f"not an IPv{family} address")
        check_device_name(spec.options.get(NAME_OPTION, ""))
        modes = [gateway_mode(spec.options, family) for family in FAMILIES]
        if ISOLATED in modes and not spec.internal:
            raise Failed("gateway mode 'isolated' can only be used for an internal network")
        if spec.internal and any(GATEWAY_KEYS[4] in subnet.auxiliary for subnet in used[0]):
            raise InvalidParameter("no gateway can be set on an internal bridge network")

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord, family: Family = 4) -> bool:
        """Return whether a bridge network can do without a gateway address.

        That is the case if the network is internal, and the host has no IP address on the bridge.
        """
        return spec.internal and _host_has_no_address(spec.options, family)

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Raise NodeError if a new bridge has the device name of another bridge, or overlaps its subnet.

        Address allocation already prevents overlaps, except for networks with an IP range or an IPAM plugin.
        Device names can collide only if a user has chosen one.
        """
        _validate_ipv6_subnets(network)
        if len(others) >= BRIDGES_MAX:
            raise Forbidden(f"a host has at most {BRIDGES_MAX} bridges here: remove some")
        ranged = network.ipam_driver != "default" or any(subnet.range for subnet in network.used_subnets)
        if not ranged and NAME_OPTION not in network.options:
            others = [other for other in others if NAME_OPTION in other.options]
        for other in others:
            clash = ""
            if bridge_name(other) == bridge_name(network):
                clash = "networks have same bridge name"
            elif overlapping := [family for family in FAMILIES if _subnets_overlap(network, other, family)]:
                clash = f"networks have overlapping IPv{overlapping[0]}"
            if clash:
                raise Forbidden(
                    f"cannot create network {network.id} ({bridge_name(network)}): "
                    f"conflicts with network {other.id} ({bridge_name(other)}): {clash}"
                )
        if bridge_name(network) in self._machine.host.stack.interfaces:
            raise Failed(f"existing interface {bridge_name(network)} is not a bridge")

    def choose_mac(self, address: str) -> str:
        """Return a random MAC address or, if so configured, one derived from the IPv4 address."""
        return self._machine.new_mac(address)

    def set_up_network(self, network: NetworkRecord) -> None:
        """Create the network's bridge on this node, with an interface and firewall rules for the host."""
        segment = Segment(network.id, network.name)
        self._machine.switchboard.add_segment(segment)
        interface = bridge_name(network)
        size = mtu_option(network.options, MTU_DEFAULT)
        mac = self._machine.new_mac()
        addresses = tuple(_host_address(network, family) for family in FAMILIES)
        gateway = self._machine.attach_sandbox_to_segment(
            segment, self._machine.host, interface, mac, addresses, size
        )
        isolated = not boolean_option(network.options, ICC_OPTION, default=True)
        self._machine.firewall.add_bridge(interface, _firewall_rules(network, 4), _firewall_rules(network, 6))
        self._open[network.id] = Bridge(segment, interface, gateway, isolated, size)
        self._machine.host.bridges[interface] = {}
        self._machine.notify_links_changed()

    def close(self, network: NetworkRecord) -> None:
        """Remove the network's bridge from this node, with the host's interface and firewall rules."""
        bridge = self._open.pop(network.id)
        self._machine.firewall.remove_bridge(bridge.interface)
        self._machine.detach_port(bridge.gateway, self._machine.host, bridge.interface)
        self._machine.switchboard.remove_segment(bridge.segment)
        del self._machine.host.bridges[bridge.interface]
        self._machine.notify_links_changed()

    async def add_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> NetworkJoinResult:
        """Connect a new interface of the sandbox to the bridge."""
        bridge = self._open[network.id]
        port = self._machine.attach_sandbox_to_segment(
            bridge.segment,
            sandbox,
            endpoint.interface,
            endpoint.mac,
            endpoint.addresses,
            bridge.mtu,
        )
        port.isolated = bridge.isolated
        bridge.ports[endpoint.id] = self._machine.veth_ports[_veth_name(endpoint)] = port
        self._machine.host.bridges[bridge.interface][_veth_name(endpoint)] = f"fe{endpoint.mac[2:]}"
        self._machine.notify_links_changed()
        # The address may just have been another container's. Announcements update the neighbors' caches.
        sandbox.announce_addresses(endpoint.interface, parse_gratuitous_arp_schedule(network.options))
        gateway, gateway6 = (_endpoint_gateway(network, endpoint, family) for family in FAMILIES)
        return NetworkJoinResult(endpoint.interface, gateway, gateway6=gateway6)

    async def remove_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox
    ) -> None:
        """Disconnect an endpoint from the bridge, and remove its interface from the sandbox."""
        bridge = self._open[network.id]
        port = bridge.ports.pop(endpoint.id)
        for other in bridge.ports.values():
            other.openings.pop(port.mac, None)
        self._machine.detach_port(port, sandbox, endpoint.interface)
        self._machine.host.bridges[bridge.interface].pop(_veth_name(endpoint), None)
        self._machine.veth_ports.pop(_veth_name(endpoint), None)
        self._machine.notify_links_changed()

    def allow_linked_ports(
        self, source: EndpointRecord, target: EndpointRecord, ports: Iterable[tuple[int, str]]
    ) -> None:
        """Implement ``--link``: let the endpoint ``source`` reach the given ports of ``target``.

        This works even if the bridge otherwise isolates its containers from each other.
        """
        bridge = self._open[source.network]
        known = [(PROTOCOLS[protocol], number) for number, protocol in ports if protocol in PROTOCOLS]
        bridge.ports[source.id].openings[bridge.ports[target.id].mac] = frozenset(known)

    def revoke_link_access(self, source: EndpointRecord) -> None:
        """Revoke the access to other containers' ports that ``--link`` gave to the endpoint ``source``."""
        self._open[source.network].ports[source.id].openings.clear()


def bridge_name(network: NetworkRecord) -> str:
    """Return a bridge network's device name: the name that the user chose, or "br-" plus its short id."""
    return network.options.get(NAME_OPTION) or f"br-{short(network.id)}"


def _veth_name(endpoint: EndpointRecord) -> str:
    """Return the name of the host's end of an endpoint's veth pair."""
    return f"veth{endpoint.id[:7]}"


def gateway_mode(options: Mapping[str, str], family: Family) -> str:
    """Return a bridge network's IPv4 or IPv6 gateway mode, such as "nat" or "routed", from its options.

    Raises InvalidParameter if the mode is unknown.
    """
    mode = options.get(MODE_OPTIONS[family], NAT)
    if mode not in MODES:
        raise invalid_option_error(MODE_OPTIONS[family], mode, f"unknown gateway mode {mode}")
    return mode


def _parse_address_option(options: Mapping[str, str], key: str) -> bytes | None:
    """Parse an IPv4 or IPv6 address option; None if it is absent. Raises InvalidParameter."""
    if key not in options:
        return None
    try:
        return parse_ip(options[key])
    except ValueError:
        raise invalid_option_error(key, options[key], "nil ip") from None


def _validate_ipv6_subnets(network: NetworkRecord) -> None:
    """Reject an IPv6 subnet that a bridge cannot have. Raises InvalidParameter, Failed."""
    for subnet in network.subnets_of(6):
        block, name = IPv6Network(subnet.subnet), bridge_name(network)
        shown = f"{subnet.gateway}/{block.prefixlen}" if subnet.gateway else subnet.subnet
        if block.network_address.is_multicast:
            raise InvalidParameter(f"multicast subnet '{shown}' is not allowed")
        if block != LINK_LOCAL and block.overlaps(LINK_LOCAL):
            raise InvalidParameter(f"'{shown}' clashes with the Link-Local prefix '{LINK_LOCAL}'")
        if (
            mtu_option(network.options, MTU_DEFAULT) < ipv6.MTU_MIN_BYTES
        ):  # Linux removes IPv6 from such a device
            raise Failed(
                f"Cannot read IPv6 setup for bridge {name}: "
                f"open /proc/sys/net/ipv6/conf/{name}/disable_ipv6: no such file or directory"
            )


def _host_has_no_address(options: Mapping[str, str], family: Family) -> bool:
    """Return whether a bridge's options leave the emulated host without an IP address on that bridge.

    ``family`` selects IPv4 or IPv6.
    """
    inhibited = family == 4 and boolean_option(options, INHIBIT_OPTION, default=False)
    return inhibited or gateway_mode(options, family) == ISOLATED


def _host_address(network: NetworkRecord, family: Family) -> str:
    """Return the host's IPv4 or IPv6 address on a bridge, in CIDR notation; "" if it has none."""
    subnets = network.subnets_of(family)
    if not subnets or _host_has_no_address(network.options, family):
        return ""
    return f"{subnets[0].gateway}/{ip_network(subnets[0].subnet).prefixlen}"


def _endpoint_gateway(network: NetworkRecord, endpoint: EndpointRecord, family: Family) -> str:
    """Return an endpoint's IPv4 or IPv6 gateway address; "" if it has none."""
    own = endpoint.gateway_for_family(family)
    return own and network.subnets_of(family)[0].auxiliary.get(GATEWAY_KEYS[family], own)


def _firewall_rules(network: NetworkRecord, family: Family) -> BridgeFirewallSettings:
    options = network.options
    return BridgeFirewallSettings(
        internal=network.internal,
        masquerade=boolean_option(options, MASQUERADE_OPTION, default=True),
        mode=gateway_mode(options, family),
        snat_address=_parse_address_option(options, SOURCE_OPTIONS[family])
        if network.subnets_of(family)
        else None,
        trusted=tuple(name for name in options.get(TRUSTED_OPTION, "").split(":") if name),
        subnet=next((subnet.subnet for subnet in network.subnets_of(family)), ""),
        icc=boolean_option(options, ICC_OPTION, default=True),
    )


def _subnets_overlap(network: NetworkRecord, other: NetworkRecord, family: Family) -> bool:
    return any(
        ip_network(mine.subnet).overlaps(ip_network(theirs.subnet))
        for mine in network.subnets_of(family)
        for theirs in other.subnets_of(family)
    )
