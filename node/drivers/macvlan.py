"""The macvlan driver: puts containers on the hosts' LAN or a VLAN, each with its own MAC address.

Each host allocates IP addresses independently. The network's gateway is assumed to be a router on the LAN,
which no host emulates. node/datapath/macvlan.py decides which containers of one host reach each other, and
parents.py manages the parent interfaces. Source: moby libnetwork/drivers/macvlan.
"""

from ..datapath.macvlan import MacvlanPortRole
from ..errors import Failed
from ..model.address import parse_mac
from ..model.network import EndpointOptions, EndpointRecord, NetworkRecord, NetworkSpec
from ..stack.sandbox import Sandbox
from .base import NetworkJoinResult
from .machine import LAN_MTU
from .options import parse_gratuitous_arp_schedule
from .parents import ParentInterfaceDriverBase

MODE_OPTION = "macvlan_mode"
MODES = (MacvlanPortRole.BRIDGE, MacvlanPortRole.PRIVATE, MacvlanPortRole.VEPA, MacvlanPortRole.PASSTHRU)


class MacvlanDriver(ParentInterfaceDriverBase):
    """The driver of macvlan networks: attaches containers to a parent interface of the host."""

    name = "macvlan"
    dummy_prefix = "dm-"
    kind = "a macvlan"

    def validate_options(self, spec: NetworkSpec) -> None:
        """Reject an unknown mode, or the loopback interface as the parent. Raises Failed."""
        mode = spec.options.get(MODE_OPTION) or MacvlanPortRole.BRIDGE
        if mode not in MODES:
            raise Failed(
                f"requested macvlan mode '{mode}' is not valid, 'bridge' mode is the macvlan driver default"
            )
        super().validate_options(spec)

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Raise Failed if the parent interface cannot be created, or would be shared in passthru mode."""
        parent = self.parent_name(network)
        for other in others:
            if self.parent_name(other) != parent:
                continue
            if _macvlan_mode(network) is MacvlanPortRole.PASSTHRU:
                raise Failed(
                    f"cannot use mode passthru, macvlan network {other.id} "
                    f"is already using parent interface {parent}"
                )
            if _macvlan_mode(other) is MacvlanPortRole.PASSTHRU:
                raise Failed(
                    f"macvlan network {other.id} is already using parent interface {parent} in mode passthru"
                )
        super().check_conflicts(network, others)

    def choose_mac(self, address: str) -> str:
        """Return a random MAC address or, if so configured, one derived from the IPv4 address."""
        return self._machine.new_mac(address)

    async def add_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> NetworkJoinResult:
        """Give the sandbox a macvlan interface on the host's parent interface. Raises Failed."""
        parent, role = self._open[network.id], _macvlan_mode(network)
        if parent.port.ipvlan is not None:
            raise Failed("failed to create the macvlan port: device or resource busy")
        if role is MacvlanPortRole.PASSTHRU and not parent.port.up:
            raise Failed("failed to create the macvlan port: invalid argument")
        if parse_mac(endpoint.mac) in parent.segment.bridge.static:
            device = f"veth{self._machine.rng.getrandbits(28):07x}"
            raise Failed(
                f'failed to add interface {device} to sandbox: error setting interface "{device}" '
                f'MAC to "{endpoint.mac}": address already in use'
            )
        name = endpoint.interface
        port = self._ports[endpoint.id] = self._machine.attach_sandbox_to_segment(
            parent.segment, sandbox, name, endpoint.mac, endpoint.addresses, LAN_MTU
        )
        port.macvlan = role
        if role is MacvlanPortRole.PASSTHRU:
            parent.port.up = False  # passthru takes the interface away from the host
        sandbox.announce_addresses(name, parse_gratuitous_arp_schedule(network.options))
        return NetworkJoinResult(name, endpoint.gateway, gateway6=endpoint.gateway6, gateway_service=False)

    async def remove_endpoint_interface(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox
    ) -> None:
        """Remove an endpoint's macvlan interface from the sandbox."""
        self._machine.detach_port(self._ports.pop(endpoint.id), sandbox, endpoint.interface)
        if _macvlan_mode(network) is MacvlanPortRole.PASSTHRU:
            self._open[network.id].port.up = True


def _macvlan_mode(network: NetworkRecord) -> MacvlanPortRole:
    return MacvlanPortRole(network.options.get(MODE_OPTION) or MacvlanPortRole.BRIDGE)
