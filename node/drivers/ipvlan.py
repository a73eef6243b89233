"""The ipvlan driver: puts containers on the hosts' LAN, where they share their host's MAC address.

In mode l2, containers use ARP and broadcasts on the LAN, as with macvlan. In mode l3, the host routes their
packets, and other hosts need a route to the subnet (lan_routes.py). Mode l3s is treated as l3, because it
differs only in passing the host's netfilter.

Each host allocates addresses independently. node/datapath/ipvlan.py decides which interface gets a frame.
Source: moby libnetwork/drivers/ipvlan.
"""

import itertools

from ..datapath.ipvlan import IpvlanDemultiplexer, IpvlanIsolationMode
from ..datapath.macvlan import MacvlanPortRole
from ..datapath.segment import Deliver, Port
from ..errors import Failed
from ..model.address import format_mac
from ..model.ids import short
from ..model.network import EndpointOptions, EndpointRecord, Family, NetworkRecord, NetworkSpec
from ..stack.parent_output import route_ipvlan_packet
from ..stack.sandbox import Sandbox
from .base import NetworkJoinResult
from .machine import LAN_MTU, HostNetworkHardware
from .options import parse_gratuitous_arp_schedule
from .parents import ParentInterface, ParentInterfaceDriverBase, ParentInterfaceManager, is_internal_network

MODE_OPTION = "ipvlan_mode"
FLAG_OPTION = "ipvlan_flag"
L2 = "l2"
MODES = (L2, "l3", "l3s")


class IpvlanDriver(ParentInterfaceDriverBase):
    """The driver of ipvlan networks: containers share a parent interface of the host, and its MAC address."""

    name = "ipvlan"
    dummy_prefix = "di-"
    kind = "an ipvlan"

    def __init__(self, machine: HostNetworkHardware, parents: ParentInterfaceManager) -> None:
        super().__init__(machine, parents)
        self._device_ids = itertools.cycle(range(0x100, 0xFFFE))
        """Device ids make link-local IPv6 addresses differ despite a shared MAC (Linux: ipvlan_link_new)."""

    def validate_options(self, spec: NetworkSpec) -> None:
        """Reject an unknown mode or flag, or the loopback interface as the parent. Raises Failed."""
        if (mode := spec.options.get(MODE_OPTION) or L2) not in MODES:
            raise Failed(
                f"requested ipvlan mode '{mode}' is not valid, 'l2' mode is the ipvlan driver default"
            )
        if (flag := spec.options.get(FLAG_OPTION) or IpvlanIsolationMode.BRIDGE) not in tuple(
            IpvlanIsolationMode
        ):
            raise Failed(
                f"requested ipvlan flag '{flag}' is not valid, 'bridge' is the ipvlan driver default"
            )
        super().validate_options(spec)

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Raise Failed if the parent interface already has an ipvlan network, or cannot be created."""
        parent = self.parent_name(network)
        for other in others:
            if self.parent_name(other) == parent:
                raise Failed(
                    f"network {self.dummy_prefix}{short(other.id)} is already using parent interface {parent}"
                )
        super().check_conflicts(network, others)

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord, family: Family = 4) -> bool:
        """Return whether the network needs no gateway address: it is internal, or in ipvlan mode l3."""
        return is_internal_network(spec) or _is_l3(spec)

    async def add_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> NetworkJoinResult:
        """Give the sandbox an ipvlan interface on the host's parent interface. Raises Failed."""
        if endpoint.mac:
            raise Failed(
                f"failed to create endpoint {endpoint.name} on network {network.name}: "
                "ipvlan interfaces do not support custom mac address assignment"
            )
        parent = self._open[network.id]
        if any(
            port.macvlan not in (None, MacvlanPortRole.PARENT)
            for port in parent.segment.bridge.ports.values()
        ):
            raise Failed("failed to create the ipvlan port: device or resource busy")
        ipvlan = parent.port.ipvlan or self._enable_ipvlan_on(parent, network)
        name, board = endpoint.interface, self._machine.switchboard
        port = Port(
            f"{sandbox.name}/{name}",
            parent.port.mac,
            sandbox.frame_receiver_for(name),
            LAN_MTU,
            ipvlan=ipvlan,
        )
        interface = sandbox.add_interface(
            name, format_mac(port.mac), LAN_MTU, lambda frame, now: board.transmit(port, frame, now), ""
        )
        interface.no_arp, interface.device_id = ipvlan.is_l3, next(self._device_ids)
        for address in endpoint.addresses:
            interface.add_address(address)
        ipvlan.static.update({own.address: port for own in interface.all_addresses})
        self._machine.plug_port(parent.segment, port, sandbox, name)
        self._ports[endpoint.id] = port
        if ipvlan.is_l3:
            return NetworkJoinResult(name, gateway_service=False, on_link=not is_internal_network(network))
        sandbox.announce_addresses(name, parse_gratuitous_arp_schedule(network.options))
        return NetworkJoinResult(name, endpoint.gateway, gateway6=endpoint.gateway6, gateway_service=False)

    async def remove_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox
    ) -> None:
        """Remove an endpoint's ipvlan interface from the sandbox.

        When its last container is gone, the host's parent interface returns to normal operation.
        """
        port, parent = self._ports.pop(endpoint.id), self._open[network.id]
        self._machine.detach_port(port, sandbox, endpoint.interface)
        assert port.ipvlan is not None, "join has set it"
        port.ipvlan.remove_port_addresses(port)
        if all(other.ipvlan is not port.ipvlan for other in self._ports.values()):
            parent.port.ipvlan = None
            parent.port.deliver = self._machine.host.frame_receiver_for(self.parent_name(network))

    def _enable_ipvlan_on(self, parent: ParentInterface, network: NetworkRecord) -> IpvlanDemultiplexer[Port]:
        """Switch a host interface to ipvlan, so that it dispatches frames to containers by IP address.

        This is called when the first container attaches to the interface.
        """
        host, flag = (
            self._machine.host,
            IpvlanIsolationMode(network.options.get(FLAG_OPTION) or IpvlanIsolationMode.BRIDGE),
        )
        port, hairpin = parent.port, parent.segment.hairpin
        ipvlan = port.ipvlan = IpvlanDemultiplexer(
            port, port.mac, _is_l3(network), flag, hairpin, host.stack.own.is_local
        )
        if ipvlan.is_l3:
            port.deliver = self._make_l3_frame_handler(ipvlan, self.parent_name(network))
        return ipvlan

    def _make_l3_frame_handler(self, ipvlan: IpvlanDemultiplexer[Port], name: str) -> Deliver:
        """Return the frame handler for a parent interface in ipvlan mode l3.

        The handler routes the containers' packets, and passes all other frames to the host's network stack.
        """
        host, counters = self._machine.host, self._machine.switchboard.counters
        receive = host.frame_receiver_for(name)

        def deliver(frame: bytes, now: float) -> None:
            if ipvlan.must_be_routed_by_host(frame):
                route_ipvlan_packet(host, name, frame, counters, now)
            else:
                receive(frame, now)

        return deliver


def _is_l3(network: NetworkSpec | NetworkRecord) -> bool:
    return (network.options.get(MODE_OPTION) or L2) != L2
