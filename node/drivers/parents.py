"""The parent interfaces of macvlan and ipvlan networks, and what the two drivers have in common.

Each row below shows an example of a parent's name and the interface that the name stands for:

eth0             the LAN, untagged; it always exists
eth0.10          VLAN 10 of the LAN (802.1Q)
dm-1a2b3c4d5e6f  a dummy interface, for a network without a parent; di-... for ipvlan

Each exists while a network uses it.
"""

import re
from collections.abc import Collection
from dataclasses import dataclass, field

from ..datapath.macvlan import MacvlanPortRole
from ..datapath.segment import Port, Segment
from ..errors import Failed
from ..model.address import format_mac
from ..model.ids import short
from ..model.network import Family, NetworkRecord, NetworkSpec, Scope
from ..wire import vlan
from .base import Driver
from .machine import LAN_INTERFACE, LAN_MTU, HostNetworkHardware

PARENT_OPTION = "parent"
DUMMY_PREFIXES = ("dm-", "di-")


@dataclass(slots=True)
class ParentInterface:
    """A host interface to which macvlan or ipvlan containers attach, and the ids of the networks using it."""

    segment: Segment
    port: Port
    networks: dict[str, None] = field(default_factory=dict)


class ParentInterfaceManager:
    """Creates a parent interface when a network needs it, and removes it when no network uses it."""

    def __init__(self, machine: HostNetworkHardware) -> None:
        self._machine = machine
        self._parents: dict[str, ParentInterface] = {}

    def require_available(self, name: str, kind: str) -> None:
        """Check that the parent interface for a macvlan or ipvlan network exists or can be created.

        Otherwise raise Failed. ``kind`` is the phrase "a macvlan" or "an ipvlan", for use in error messages.
        The messages and the order of the checks match Docker's (moby:
        libnetwork/drivers/macvlan/macvlan_setup.go).
        """
        if name == LAN_INTERFACE or name in self._parents:
            return
        interfaces = self._machine.host.stack.interfaces
        if name in interfaces:
            raise _unsupported_parent_error(name, kind)
        if "." not in name:
            raise Failed(f"invalid subinterface vlan name {name}, example formatting is eth0.10")
        if _vlan_number(name, interfaces, kind) in (self._machine.lan.vlans or {}):
            raise Failed(f"failed to create {name} vlan link: file exists")

    def acquire_for_network(self, name: str, network: str) -> ParentInterface:
        """Return the named parent interface, creating it if needed, and record that ``network`` uses it."""
        parent = self._parents.get(name)
        if parent is None:
            parent = self._parents[name] = self._create_parent(name)
            self._machine.notify_links_changed()
        parent.networks[network] = None
        return parent

    def release_for_network(self, name: str, network: str) -> None:
        """Record that ``network`` no longer uses a parent interface; remove the interface if it is unused."""
        parent = self._parents[name]
        del parent.networks[network]
        if parent.networks:
            return
        del self._parents[name]
        if name != LAN_INTERFACE:
            self._machine.detach_port(parent.port, self._machine.host, name)
            self._machine.switchboard.remove_segment(parent.segment)
            self._machine.notify_links_changed()

    def _create_parent(self, name: str) -> ParentInterface:
        machine = self._machine
        if name == LAN_INTERFACE:
            return ParentInterface(machine.lan, machine.lan_port)
        if name.startswith(DUMMY_PREFIXES):
            segment = Segment(name, name)
            segment.is_bridge = False
            machine.switchboard.add_segment(segment)
            mac = machine.new_mac()
        else:
            segment = machine.add_vlan(int(name.partition(".")[2]))
            mac = format_mac(machine.lan_port.mac)  # a VLAN interface inherits its parent link's MAC
        port = machine.attach_sandbox_to_segment(segment, machine.host, name, mac, "", LAN_MTU)
        port.macvlan = MacvlanPortRole.PARENT
        if segment.vtep is not None:
            machine.host.stack.interfaces[name].parent_link = LAN_INTERFACE
        return ParentInterface(segment, port)


class ParentInterfaceDriverBase(Driver):
    """Base class of the drivers that attach containers to a parent interface of the host."""

    data_scope: Scope = "local"
    gives_gateway = True
    """The gateway is a router on the LAN."""
    dummy_prefix: str
    kind: str
    """The name with its article, for messages."""

    def __init__(self, machine: HostNetworkHardware, parents: ParentInterfaceManager) -> None:
        self._machine = machine
        self._parents = parents
        self._ports: dict[str, Port] = {}
        """The containers' ports, by endpoint id."""
        self._open: dict[str, ParentInterface] = {}
        """The parent interface of each open network, by network id."""

    def parent_name(self, network: NetworkRecord) -> str:
        """Return the host interface named by the network's `parent` option, or a dummy interface's name."""
        return network.options.get(PARENT_OPTION) or f"{self.dummy_prefix}{short(network.id)}"

    def validate_options(self, spec: NetworkSpec) -> None:
        """Reject the loopback interface as the parent. Raises Failed."""
        if spec.options.get(PARENT_OPTION) == "lo":
            raise Failed(f"loopback interface is not a valid {self.name} parent link")

    def check_conflicts(self, network: NetworkRecord, others: list[NetworkRecord]) -> None:
        """Raise Failed if the network's parent interface does not exist and cannot be created."""
        if parent := network.options.get(PARENT_OPTION):
            self._parents.require_available(parent, self.kind)

    async def skips_gateway(self, spec: NetworkSpec | NetworkRecord, family: Family = 4) -> bool:
        """Return whether the network needs no gateway address: it is internal, or has no parent interface."""
        return is_internal_network(spec)

    def set_up_network(self, network: NetworkRecord) -> None:
        """Create the parent interface if it does not exist."""
        parent = self._open[network.id] = self._parents.acquire_for_network(
            self.parent_name(network), network.id
        )
        parent.segment.networks[network.name] = None

    def close(self, network: NetworkRecord) -> None:
        """Remove a macvlan or ipvlan network from this node, and release the host interface that it used."""
        del self._open.pop(network.id).segment.networks[network.name]
        self._parents.release_for_network(self.parent_name(network), network.id)


def is_internal_network(network: NetworkSpec | NetworkRecord) -> bool:
    """Return whether a macvlan or ipvlan network gives its containers no default route.

    That is the case if it was created with `--internal`, or without a parent interface.
    """
    return network.internal or not network.options.get(PARENT_OPTION)


def _vlan_number(name: str, interfaces: Collection[str], kind: str) -> int:
    """Parse the VLAN id from an interface name: 10 for "eth0.10". Raises Failed."""
    parts = name.split(".")
    if len(parts) != 2:
        raise Failed(
            "required interface name format is: name.vlan_id, ex. eth0.10 for vlan 10, "
            f"instead received {name}"
        )
    link, text = parts
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", text):
        raise Failed(f"unable to parse a valid vlan id from: {text} (ex. eth0.10 for vlan 10)")
    if link not in interfaces:
        raise Failed(f"-o parent interface was not found on the host: {link}")
    number = int(text)
    if not vlan.NUMBER_MIN <= number <= vlan.NUMBER_MAX:
        raise Failed(f"vlan id must be between 1-4094, received: {number}")
    if link != LAN_INTERFACE:
        raise _unsupported_parent_error(link, kind)
    return number


def _unsupported_parent_error(name: str, kind: str) -> Failed:
    return Failed(
        f"{name} is the device of another network: {kind} parent is {LAN_INTERFACE} here, "
        f"or a VLAN of it such as {LAN_INTERFACE}.10"
    )
