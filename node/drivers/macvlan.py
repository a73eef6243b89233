"""The macvlan driver: containers on the hosts' own LAN, with hardware addresses of their own.

    container eth0 --- port --+                              +-- port --- container eth0
    container eth0 --- port --+-- segment ~~~ cable ~~~ segment
    host eth0 -------- port --+   (LAN or VLAN)              +-- port --- host eth0

Each host gives out addresses by itself. The gateway is a router on the LAN, which no host simulates. Which
containers of one host reach each other is decided in node/datapath/macvlan.py; parents.py has the parent
interfaces. Source: moby libnetwork/drivers/macvlan.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from ..datapath.macvlan import Role
from ..datapath.segment import Port
from ..errors import Failed
from ..model.address import parse_mac
from ..model.ids import short
from ..model.network import EndpointOptions, EndpointRecord, NetworkRecord, NetworkSpec, Scope
from ..stack.sandbox import Sandbox
from .base import Driver, JoinInfo
from .machine import LAN_MTU, Machine
from .options import announcement_schedule
from .parents import DUMMY_PREFIX, Parent, Parents

PARENT_OPTION = "parent"
MODE_OPTION = "macvlan_mode"
MODES = (Role.BRIDGE, Role.PRIVATE, Role.VEPA, Role.PASSTHRU)


@dataclass(slots=True)
class Macvlan:
    """One open network: its parent interface, and its ports by endpoint."""

    parent: Parent
    role: Role
    ports: dict[str, Port] = field(default_factory=dict)


class MacvlanDriver(Driver):
    """The driver of macvlan networks: attaches containers to a parent interface of the host."""

    name = "macvlan"
    data_scope: Scope = "local"
    gives_gateway = True
    """The gateway is a router on the LAN."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine
        self._parents = Parents(machine)
        self._open: dict[str, Macvlan] = {}

    def check(self, spec: NetworkSpec) -> None:
        """Reject an unknown mode, or the loopback interface as the parent. Raises Failed."""
        mode = spec.options.get(MODE_OPTION) or Role.BRIDGE
        if mode not in MODES:
            raise Failed(
                f"requested macvlan mode '{mode}' is not valid, 'bridge' mode is the macvlan driver default"
            )
        if spec.options.get(PARENT_OPTION) == "lo":
            raise Failed("loopback interface is not a valid macvlan parent link")

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Reject a parent that cannot be created, or that a passthru network would share. Raises Failed."""
        parent = parent_of(network)
        for other in others:
            if parent_of(other) != parent:
                continue
            if _role(network) is Role.PASSTHRU:
                raise Failed(
                    f"cannot use mode passthru, macvlan network {other.id} "
                    f"is already using parent interface {parent}"
                )
            if _role(other) is Role.PASSTHRU:
                raise Failed(
                    f"macvlan network {other.id} is already using parent interface {parent} in mode passthru"
                )
        if network.options.get(PARENT_OPTION):
            self._parents.check(parent)

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord) -> bool:
        """Return True for an internal network. A network without a parent is internal, too."""
        return spec.internal or not spec.options.get(PARENT_OPTION)

    def choose_mac(self, address: str) -> str:
        """Return a random MAC address or, if so configured, one derived from the IPv4 address."""
        return self._machine.new_mac(address)

    def open(self, network: NetworkRecord) -> None:
        """Create the parent interface if it does not exist."""
        parent = self._parents.acquire(parent_of(network), network.id)
        parent.segment.networks[network.name] = None
        self._open[network.id] = Macvlan(parent, _role(network))

    def close(self, network: NetworkRecord) -> None:
        """Release the parent interface."""
        del self._open.pop(network.id).parent.segment.networks[network.name]
        self._parents.release(parent_of(network), network.id)

    async def join(
        self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox, options: EndpointOptions
    ) -> JoinInfo:
        """Connect a new interface of the sandbox to the parent. Raises Failed."""
        macvlan = self._open[network.id]
        if macvlan.role is Role.PASSTHRU and macvlan.ports:
            raise Failed("failed to create the macvlan port: invalid argument")
        if parse_mac(endpoint.mac) in macvlan.parent.segment.bridge.static:
            device = f"veth{self._machine.rng.getrandbits(28):07x}"
            raise Failed(
                f'failed to add interface {device} to sandbox: error setting interface "{device}" '
                f'MAC to "{endpoint.mac}": address already in use'
            )
        port = self._machine.attach(
            macvlan.parent.segment, sandbox, endpoint.interface, endpoint.mac, endpoint.address, LAN_MTU
        )
        port.macvlan = macvlan.role
        macvlan.ports[endpoint.id] = port
        if macvlan.role is Role.PASSTHRU:
            macvlan.parent.port.up = False  # passthru takes the interface away from the host
        sandbox.announce(endpoint.interface, announcement_schedule(network.options))
        return JoinInfo(endpoint.interface, endpoint.gateway, gateway_service=False)

    async def leave(self, network: NetworkRecord, endpoint: EndpointRecord, sandbox: Sandbox) -> None:
        """Remove the interface."""
        macvlan = self._open[network.id]
        self._machine.detach(macvlan.ports.pop(endpoint.id), sandbox, endpoint.interface)
        if macvlan.role is Role.PASSTHRU:
            macvlan.parent.port.up = True


def parent_of(network: NetworkRecord) -> str:
    """Return the name of the parent interface: the option's value, or a dummy interface's name."""
    return network.options.get(PARENT_OPTION) or f"{DUMMY_PREFIX}{short(network.id)}"


def _role(network: NetworkRecord) -> Role:
    return Role(network.options.get(MODE_OPTION) or Role.BRIDGE)
