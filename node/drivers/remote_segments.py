"""Carries the frames of networks whose driver is a plugin.

The plugin chooses addresses, gateway, routes and interface names, but Shoal forwards the frames. A node has a
layer-2 segment for such a network while the network has endpoints on the node.

If the plugin has global scope, VXLAN connects the nodes, with flooding and learning instead of proxy ARP. If
the network is local and the plugin chooses the subnet's gateway address, the host gets an interface with that
address.
"""

from dataclasses import dataclass, field
from ipaddress import IPv4Network

from ..datapath.segment import Port, Segment
from ..datapath.vtep import Vtep
from ..model.ids import short
from ..model.network import EndpointRecord, NetworkRecord
from ..stack.sandbox import Sandbox
from ..wire.vxlan import OVERHEAD_BYTES
from .base import RemoteEndpointAddresses
from .firewall import BridgeFirewallSettings
from .machine import LAN_MTU, HostNetworkHardware
from .options import parse_gratuitous_arp_schedule


@dataclass(slots=True)
class PluginNetworkSegment:
    """This node's layer-2 segment for a network that a plugin manages, with the ports attached to it."""

    segment: Segment
    mtu: int
    ports: dict[str, tuple[Port, str]] = field(default_factory=dict)
    """By endpoint: its port, and the interface's name in the container."""
    gateway: Port | None = None
    interface: str = ""
    """The name of the host's interface, if it has one."""


class PluginNetworkSegmentManager:
    """The segments that carry the frames of plugin networks on this node, one per network."""

    def __init__(self, machine: HostNetworkHardware) -> None:
        self._machine = machine
        self._open: dict[str, PluginNetworkSegment] = {}
        self._peers: dict[str, dict[str, str]] = {}
        """Underlay addresses of endpoints on other nodes, by network and endpoint."""

    def connect_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, *, spans: bool
    ) -> None:
        """Connect a new interface of the sandbox to the network's segment."""
        remote = self._open.get(network.id)
        if remote is None:
            remote = self._open[network.id] = self._create_segment(network, spans=spans)
        if endpoint.gateway and not spans:
            self._attach_host_as_gateway(network, remote, endpoint.gateway)
        port = self._machine.attach_sandbox_to_segment(
            remote.segment, sandbox, endpoint.interface, endpoint.mac, endpoint.address, remote.mtu
        )
        remote.ports[endpoint.id] = port, endpoint.interface
        sandbox.announce_addresses(endpoint.interface, parse_gratuitous_arp_schedule(network.options))

    def unplug_endpoint(self, network_id: str, endpoint_id: str, sandbox: Sandbox) -> None:
        """Disconnect an endpoint from a plugin's network, if it is connected.

        If it was the network's last endpoint on this node, the network's local bridge is removed too.
        """
        remote = self._open.get(network_id)
        if remote is None or endpoint_id not in remote.ports:
            return
        port, interface = remote.ports.pop(endpoint_id)
        self._machine.detach_port(port, sandbox, interface)
        if not remote.ports:
            if remote.gateway is not None:
                self._machine.firewall.remove_bridge(remote.interface)
                self._machine.detach_port(remote.gateway, self._machine.host, remote.interface)
                self._machine.notify_links_changed()
            self._machine.switchboard.remove_segment(remote.segment)
            del self._open[network_id]

    def _create_segment(self, network: NetworkRecord, *, spans: bool) -> PluginNetworkSegment:
        vtep = Vtep(network.vnis[0], flood=True, learning=True) if spans else None
        segment = Segment(network.id, network.name, vtep)
        self._machine.switchboard.add_segment(segment)
        if vtep is not None:
            for underlay_address in self._peers.get(network.id, {}).values():
                vtep.add_peer(underlay_address)
        return PluginNetworkSegment(segment, LAN_MTU - OVERHEAD_BYTES if spans else LAN_MTU)

    def _attach_host_as_gateway(
        self, network: NetworkRecord, remote: PluginNetworkSegment, gateway: str
    ) -> None:
        """Make the host the gateway of a plugin's network, by giving it an interface on that network.

        Do nothing unless ``gateway`` is the gateway address of one of the network's subnets.
        """
        own = next((subnet for subnet in network.subnets if subnet.gateway == gateway), None)
        if own is None or remote.gateway is not None:
            return
        remote.interface = f"br-{short(network.id)}"
        remote.gateway = self._machine.attach_sandbox_to_segment(
            remote.segment,
            self._machine.host,
            remote.interface,
            self._machine.new_mac(),
            f"{gateway}/{IPv4Network(own.subnet).prefixlen}",
        )
        self._machine.firewall.add_bridge(remote.interface, BridgeFirewallSettings(internal=network.internal))
        self._machine.notify_links_changed()

    # -- endpoints on other nodes -----------------------------------------------------------------

    def add_peer(self, network_id: str, peer: RemoteEndpointAddresses) -> None:
        """Register an endpoint that a plugin's network has on another node.

        If this node already has a VXLAN tunnel for the network, the other node becomes a peer of that tunnel.
        """
        self.remove_peer(network_id, peer.endpoint)
        self._peers.setdefault(network_id, {})[peer.endpoint] = peer.underlay_address
        if (remote := self._open.get(network_id)) and remote.segment.vtep is not None:
            remote.segment.vtep.add_peer(peer.underlay_address)

    def remove_peer(self, network_id: str, endpoint: str) -> None:
        """Unregister an endpoint that a plugin's network had on another node; ignore an unknown endpoint.

        The other node remains a peer of the VXLAN tunnel until its last endpoint in the network is gone.
        """
        peers = self._peers.get(network_id, {})
        underlay_address = peers.pop(endpoint, None)
        if not peers:
            self._peers.pop(network_id, None)
        remote = self._open.get(network_id)
        if underlay_address is not None and remote and remote.segment.vtep is not None:
            remote.segment.vtep.remove_peer(underlay_address)
