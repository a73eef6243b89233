"""The overlay driver: one layer-2 network across many nodes, over VXLAN.

On each node, every subnet of an overlay has a bridge and a tunnel with its own VNI, and a router connects the
subnets. ARP is answered locally, and never crosses the tunnel. The bridges exist only while the overlay has
endpoints on the node. Remote endpoints are always remembered, and are added to the forwarding tables when a
bridge is created (moby: drivers/overlay, peerdb.go).

A MAC address is 02:42 followed by the IPv4 address, so a reused IP address keeps its MAC. The containers' MTU
leaves room for the tunnel's headers. With the option `encrypted`, frames between nodes travel in IPsec ESP.

With Shoal's own option `shoal.flood`, an overlay stands for one bridge. A node then copies broadcasts,
multicasts and frames for unknown addresses to each node with an endpoint, and learns where those addresses
are. ARP for the address of an endpoint is still answered locally.
"""

import contextlib
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import IPv4Interface, IPv4Network

from .. import errors
from ..datapath.segment import Port, Segment
from ..datapath.vtep import Vtep
from ..model.address import format_mac, mac_from_ipv4, parse_cidr, parse_ipv4, parse_mac
from ..model.causes import active_recorder
from ..model.encryption import is_encrypted
from ..model.network import FLOOD_OPTION, EndpointOptions, EndpointRecord, NetworkRecord, NetworkSpec
from ..stack.sandbox import Sandbox
from ..wire import esp
from ..wire.vxlan import OVERHEAD_BYTES
from .base import Driver, NetworkJoinResult, RemoteEndpointAddresses
from .machine import HostNetworkHardware
from .options import MTU_MIN, boolean_option, mtu_option

UNDERLAY_MTU_DEFAULT = 1500
DIRECT_RETURN_OPTION = "dsr"
"""Direct server return (moby: libnetwork/controller.go, overlayDSROptionString)."""


@dataclass(slots=True)
class OverlaySubnetState:
    """This node's state for one subnet of an overlay: its VXLAN tunnel, local ports and remote endpoints."""

    segment: Segment
    vtep: Vtep
    ports: dict[str, Port] = field(default_factory=dict)
    address_users: Counter[str] = field(default_factory=Counter)
    """For each address in the segment's neighbor and forwarding tables: how many peers have it."""


@dataclass(eq=False, repr=False)
class OverlayDriver(Driver):
    """The driver of overlay networks.

    ``static_peers`` maps a network's name to the addresses of VXLAN endpoints that are not Shoal nodes.
    """

    name = "overlay"
    data_scope = "swarm"

    _machine: HostNetworkHardware
    _static_peers: Mapping[str, tuple[str, ...]]
    _make_sandbox: Callable[[str], Sandbox]
    _provide_keys: Callable[[], Awaitable[None]]
    """Makes sure that the swarm has keys for encrypted networks. Raises NodeError."""
    _routers: dict[str, OverlayRouter] = field(init=False, default_factory=dict)
    """The routers by network id. Only overlays with several subnets have a router."""
    _open: dict[tuple[str, int], OverlaySubnetState] = field(init=False, default_factory=dict)
    _peers: dict[str, dict[str, tuple[int, RemoteEndpointAddresses]]] = field(
        init=False, default_factory=dict
    )
    """Endpoints on other nodes and the index of their subnet, by network and endpoint."""

    def validate_options(self, spec: NetworkSpec) -> None:
        """Reject invalid values, and the unsupported option `dsr`. Raises NodeError."""
        mtu_option(spec.options, UNDERLAY_MTU_DEFAULT)
        boolean_option(spec.options, FLOOD_OPTION, default=False)
        if DIRECT_RETURN_OPTION in spec.options:
            raise errors.NotImplemented(
                f"{DIRECT_RETURN_OPTION} is not supported: tasks answer through the balancer. Leave it out"
            )

    async def prepare_new_network(self, network: NetworkRecord) -> Mapping[str, str]:
        """Validate a new encrypted overlay, and make sure that the swarm has encryption keys.

        An unencrypted overlay needs no preparation. Raises NodeError.
        """
        if is_encrypted(network):
            if _endpoint_mtu(network) < MTU_MIN:
                raise errors.InvalidParameter(
                    f"encryption leaves network {network.name} an MTU below {MTU_MIN}: choose a larger MTU"
                )
            self._refuse_encryption_with_static_peers(network)
            await self._provide_keys()
        return {}

    def _refuse_encryption_with_static_peers(self, network: NetworkRecord) -> None:
        if self._static_peers.get(network.name):
            raise errors.InvalidParameter(
                f"network {network.name} is encrypted, and the static_peers of this host have no keys: "
                "remove that setting, or the option encrypted"
            )

    def choose_mac(self, address: str) -> str:
        """Derive the MAC address from the IPv4 address."""
        return format_mac(mac_from_ipv4(parse_ipv4(address)))

    # -- local endpoints --------------------------------------------------------------------------

    async def add_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> NetworkJoinResult:
        """Connect a sandbox to an overlay network through a new interface.

        The overlay's bridges and VXLAN tunnels on this node are created if they do not exist yet.
        """
        if is_encrypted(network):
            self._refuse_encryption_with_static_peers(network)
            if self._machine.switchboard.encryption.ring is None:
                raise errors.Failed("cannot join secure network: encryption keys not present")
        index = _subnet_index(network, endpoint.address)
        if (network.id, index) not in self._open:
            self._create_subnet_bridges_and_router(network)
        subnetwork = self._open[network.id, index]
        subnetwork.ports[endpoint.id] = self._machine.attach_sandbox_to_segment(
            subnetwork.segment,
            sandbox,
            endpoint.interface,
            endpoint.mac,
            endpoint.address,
            _endpoint_mtu(network),
        )
        for other in network.subnets:
            if other is not network.subnets[index]:
                with contextlib.suppress(
                    FileExistsError
                ):  # another network of the container has that route already
                    sandbox.stack.routes.add(other.subnet, network.subnets[index].gateway, endpoint.interface)
        return NetworkJoinResult(endpoint.interface, stands_for_bridge=_floods(network))

    async def remove_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox
    ) -> None:
        """Remove an endpoint's interface from the sandbox.

        If the overlay has no other endpoint on this node, also remove its local bridges, tunnels and router.
        """
        port = self._open[network.id, _subnet_index(network, endpoint.address)].ports.pop(endpoint.id)
        self._machine.detach_port(port, sandbox, endpoint.interface)
        keys = [(network.id, index) for index in range(len(network.subnets))]
        if any(self._open[key].ports for key in keys):
            return
        if (router := self._routers.pop(network.id, None)) is not None:
            router.close()
        if active_recorder() is not None:
            for index, peer in self._peers.get(network.id, {}).values():
                _record_row(self._open[network.id, index], peer, is_added=False)
        for key in keys:
            self._machine.switchboard.remove_segment(self._open.pop(key).segment)

    def _create_subnet_bridges_and_router(self, network: NetworkRecord) -> None:
        """Create a bridge and tunnel for each subnet of an overlay, and a router if it has several."""
        opened = [
            self._create_subnet_bridge_and_tunnel(network, index) for index in range(len(network.subnets))
        ]
        if len(opened) > 1:
            sandbox = self._make_sandbox(f"{network.name}/router")
            segments = [subnetwork.segment for subnetwork in opened]
            self._routers[network.id] = OverlayRouter(
                self._machine, sandbox, network, segments, _endpoint_mtu(network)
            )

    def _create_subnet_bridge_and_tunnel(self, network: NetworkRecord, index: int) -> OverlaySubnetState:
        vtep = Vtep(network.vnis[index], flood=_floods(network), learning=_floods(network))
        vtep.learns_only_from_peers = _floods(network)  # else a dropped node would get its tunnel back
        vtep.subnet = parse_cidr(network.subnets[index].subnet)
        vtep.is_encrypted = is_encrypted(network)
        for address in self._static_peers.get(network.name, ()):
            # Endpoints behind a static peer are not in the store, so flooding and learning must find them.
            vtep.flood = vtep.learning = True
            vtep.add_peer(address)
        suffix = f"/{index}" if index else ""
        subnetwork = OverlaySubnetState(Segment(network.id + suffix, network.name + suffix, vtep), vtep)
        self._machine.switchboard.add_segment(subnetwork.segment)
        self._open[network.id, index] = subnetwork
        for subnet, peer in self._peers.get(network.id, {}).values():
            if subnet == index:
                _add_peer_entries(subnetwork, peer)
        return subnetwork

    # -- endpoints on other nodes -----------------------------------------------------------------

    def add_peer(self, network: NetworkRecord, peer: RemoteEndpointAddresses) -> None:
        """Remember an endpoint on another node, and add ARP and forwarding entries for it.

        If the overlay has no endpoint on this node yet, the entries are added when it gets one.
        """
        index = _subnet_index(network, peer.address)
        if self._peers.get(network.id, {}).get(peer.endpoint) == (index, peer):
            return
        self.remove_peer(network.id, peer.endpoint)
        self._peers.setdefault(network.id, {})[peer.endpoint] = (index, peer)
        if (subnetwork := self._open.get((network.id, index))) is not None:
            _add_peer_entries(subnetwork, peer)

    def remove_peer(self, network_id: str, endpoint: str) -> None:
        peers = self._peers.get(network_id, {})
        index, peer = peers.pop(endpoint, (0, None))
        if not peers:
            self._peers.pop(network_id, None)
        subnetwork = self._open.get((network_id, index))
        if peer is not None and subnetwork is not None:
            _remove_peer_entries(subnetwork, peer)


def _floods(network: NetworkRecord) -> bool:
    return boolean_option(network.options, FLOOD_OPTION, default=False)


def _endpoint_mtu(network: NetworkRecord) -> int:
    """Return the MTU of the network's endpoints: the underlay's MTU minus the overhead of VXLAN and ESP."""
    path_mtu = mtu_option(network.options, UNDERLAY_MTU_DEFAULT)
    return esp.inner_mtu(path_mtu) if is_encrypted(network) else path_mtu - OVERHEAD_BYTES


def _add_peer_entries(subnetwork: OverlaySubnetState, peer: RemoteEndpointAddresses) -> None:
    mac = parse_mac(peer.mac)
    subnetwork.segment.neighbors.set_mac(parse_cidr(peer.address)[0], mac)
    subnetwork.vtep.static[mac] = peer.underlay_address
    subnetwork.vtep.addresses.learned.pop(mac, None)  # its first frames may have come before its record
    subnetwork.vtep.add_peer(peer.underlay_address)
    subnetwork.address_users[peer.address] += 1
    _record_row(subnetwork, peer, is_added=True)


def _remove_peer_entries(subnetwork: OverlaySubnetState, peer: RemoteEndpointAddresses) -> None:
    """Remove a remote endpoint's ARP and forwarding entries, unless another endpoint reuses its address."""
    subnetwork.vtep.remove_peer(peer.underlay_address)
    subnetwork.address_users[peer.address] -= 1
    if subnetwork.address_users[peer.address]:
        return
    del subnetwork.address_users[peer.address]
    mac = parse_mac(peer.mac)
    subnetwork.segment.neighbors.remove(parse_cidr(peer.address)[0], mac)
    if subnetwork.vtep.static.get(mac) == peer.underlay_address:
        del subnetwork.vtep.static[mac]
    _record_row(subnetwork, peer, is_added=False)


def _record_row(subnetwork: OverlaySubnetState, peer: RemoteEndpointAddresses, *, is_added: bool) -> None:
    if (recorder := active_recorder()) is not None:
        network, address = subnetwork.segment.name, peer.address.partition("/")[0]
        host = recorder.host_at(peer.underlay_address) or peer.underlay_address
        recorder.record_row(
            "forwarding", network, address, host, is_added=is_added, mac=peer.mac, name=peer.name
        )


def _subnet_index(network: NetworkRecord, address: str) -> int:
    """Return the index of the network's subnet that contains ``address`` (CIDR notation)."""
    if len(network.subnets) == 1:
        return 0
    wanted = IPv4Interface(address).ip
    for index, subnet in enumerate(network.subnets):
        if wanted in IPv4Network(subnet.subnet):
            return index
    raise AssertionError(f"{address} is in no subnet of network {network.name}")


class OverlayRouter:
    """Routes between the subnets of one overlay on a node, as the gateway of each subnet.

    The routers of all nodes can have the same IP addresses, because ARP never leaves a node (moby:
    drivers/overlay/ov_network.go, joinleave.go). ``segments`` has the layer-2 segment of each subnet, in
    order.
    """

    def __init__(
        self,
        machine: HostNetworkHardware,
        sandbox: Sandbox,
        network: NetworkRecord,
        segments: Sequence[Segment],
        mtu: int,
    ) -> None:
        self._machine = machine
        self._sandbox = sandbox
        self._ports: dict[str, Port] = {}
        sandbox.stack.forwarding = True
        for number, (subnet, segment) in enumerate(zip(network.subnets, segments, strict=True)):
            length = IPv4Network(subnet.subnet).prefixlen
            # Random, so that it differs on every node.
            mac = machine.new_mac()
            interface = f"br{number}"
            address = f"{subnet.gateway}/{length}"
            self._ports[interface] = machine.attach_sandbox_to_segment(
                segment, sandbox, interface, mac, address, mtu
            )

    def close(self) -> None:
        """Remove the router."""
        for interface, port in self._ports.items():
            self._machine.detach_port(port, self._sandbox, interface)
        self._sandbox.close()
