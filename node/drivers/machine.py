"""The emulated network hardware of a host, on which the network drivers build.

The host sandbox is the host's own network namespace, and routes between its interfaces: `lo`, `eth0` on the
LAN, and one interface for each bridge, such as `docker0`, which is the gateway of the containers there.

The LAN's frames travel to the other hosts over UDP. Each VLAN in which this host has an interface is a
separate layer-2 segment on the LAN.
"""

import random

from ..config import NodeConfig
from ..datapath.macvlan import MacvlanPortRole
from ..datapath.segment import Port, Segment
from ..datapath.switchboard import Switchboard
from ..datapath.vtep import Vtep
from ..interfaces import Channel
from ..model.address import format_mac, host_mac, mac_from_ipv4, parse_ipv4, parse_mac, random_mac
from ..model.network import lan_address6
from ..stack.sandbox import Sandbox
from .firewall import Firewall
from .links import LinkTable

LAN_VNI = 1
"""The VNI of the LAN's frames. They have a UDP port of their own, so overlays may use the same VNI."""
LAN_INTERFACE = "eth0"
LAN_MTU = 1500


class HostNetworkHardware:
    """A host's emulated network hardware: switchboard, host sandbox, firewall and the LAN between hosts."""

    def __init__(
        self,
        config: NodeConfig,
        switchboard: Switchboard,
        host: Sandbox,
        firewall: Firewall,
        rng: random.Random,
    ) -> None:
        self.switchboard = switchboard
        self.host = host
        self.firewall = firewall
        self.rng = rng
        self.veth_ports: dict[str, Port] = {}
        """The ports of the containers on bridges, by the name of the host's end of their veth pair."""
        self.links = LinkTable()
        host.has_carrier_at_veth = lambda name: self.veth_ports[name].up
        self._macs_from_addresses = config.bridge_macs == "address"
        self._lan_vtep = Vtep(LAN_VNI, flood=True, learning=True)
        self._vlans: dict[int, Segment] = {}
        self.lan = Segment("lan", "lan", self._lan_vtep, Channel.CABLE)
        self.lan.hairpin = config.lan_hairpin
        self.lan.vlans = self._vlans
        switchboard.add_segment(self.lan)
        for neighbor in config.neighbors.values():
            self.add_to_lan(neighbor.underlay_address)
        addresses = config.lan_address, f"{lan_address6(config.lan_address)}/64"
        mac = format_mac(host_mac(parse_ipv4(config.lan_address.partition("/")[0])))
        random_mac(rng)  # earlier releases drew this MAC, and their recordings have the draws that followed
        self.lan_port = self.attach_sandbox_to_segment(self.lan, host, LAN_INTERFACE, mac, addresses)
        self.lan_port.macvlan = MacvlanPortRole.PARENT
        host.set_default_route(config.lan_gateway, LAN_INTERFACE)
        host.stack.forwarding = True
        host.files["/etc/hosts"] = f"127.0.0.1\tlocalhost\n127.0.1.1\t{config.name}\n"  # as on Debian

    def new_mac(self, address: str = "") -> str:
        """Return a MAC address for a new interface; by default a random one.

        If the setting ``bridge_macs`` is "address", derive the MAC address from the given IPv4 address, as
        Docker did before version 28.
        """
        if address and self._macs_from_addresses:
            return format_mac(mac_from_ipv4(parse_ipv4(address)))
        return format_mac(random_mac(self.rng))

    def attach_sandbox_to_segment(
        self,
        segment: Segment,
        sandbox: Sandbox,
        interface: str,
        mac: str,
        address: str | tuple[str, ...],
        mtu: int = LAN_MTU,
    ) -> Port:
        """Connect a new interface of the sandbox to a segment. Addresses are in CIDR notation, or ""."""
        port = Port(f"{sandbox.name}/{interface}", parse_mac(mac), sandbox.frame_receiver_for(interface), mtu)
        port.is_of_host = sandbox is self.host
        transmit = self.switchboard.transmit
        made = sandbox.add_interface(interface, mac, mtu, lambda frame, now: transmit(port, frame, now), "")
        addresses = (address,) if isinstance(address, str) else address
        for cidr in filter(None, addresses):
            made.add_address(cidr)
        self.plug_port(segment, port, sandbox, interface)
        return port

    def plug_port(self, segment: Segment, port: Port, sandbox: Sandbox, interface: str) -> None:
        """Connect the port of a sandbox's interface to a segment."""
        self.switchboard.plug(segment, port)
        self.links.add(port, sandbox, interface)

    def detach_port(self, port: Port, sandbox: Sandbox, interface: str) -> None:
        """Unplug a port from its segment, and remove its interface from the sandbox."""
        self.switchboard.unplug_port(port)
        self.links.remove(port)
        sandbox.remove_interface(interface)

    def notify_links_changed(self) -> None:
        """Notify programs on the host network that the host's list of network interfaces has changed."""
        for listener in self.host.link_listeners:
            listener()

    def add_vlan(self, number: int) -> Segment:
        """Create and return the layer-2 segment for the VLAN with ID ``number`` on the hosts' LAN."""
        vtep = Vtep(LAN_VNI, flood=True, learning=True, vlan_number=number)
        vtep.peers = dict(self._lan_vtep.peers)
        segment = Segment(f"lan.{number}", f"lan.{number}", vtep, Channel.CABLE)
        segment.hairpin = self.lan.hairpin
        self.switchboard.add_segment(segment)
        return segment

    def add_to_lan(self, underlay_address: str) -> None:
        """Add another host as a peer of the LAN and of all its VLANs."""
        self._lan_vtep.add_peer(underlay_address)
        for vlan in self._vlans.values():
            assert vlan.vtep is not None
            vlan.vtep.add_peer(underlay_address)

    def remove_from_lan(self, underlay_address: str) -> None:
        """Remove another host from the peers of the LAN and of all its VLANs."""
        self._lan_vtep.remove_peer(underlay_address)
        for vlan in self._vlans.values():
            assert vlan.vtep is not None
            vlan.vtep.remove_peer(underlay_address)
