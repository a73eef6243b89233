"""Creates and configures the network namespaces of containers.

    container's namespace       the keeper's namespace: its own, or the fast path's (node/edge/fast_path)
      eth0 ===== veth ========== n1p2 --+
      eth0 ===== veth ========== n1p3 --+-- packet sockets --> the node's switchboard
      127.0.0.11:53 --(nftables)--> sockets that the node's name server reads

The node sends the complete desired state each time: all interfaces and routes. Only the differences from its
previous request are applied, so that a container's own changes to its network survive.
"""

import contextlib
import os
import socket
from dataclasses import dataclass, field
from typing import NotRequired, TypedDict

from shoal.system.linux.links import set_link_up

from ..model.host_marks import DNS_TABLE
from . import interfaces as devices
from . import offloads
from .carriers import CarrierFollower
from .diversion import FrameDiversion
from .mirrors import HostNetworkDeviceMirror, NetworkDeviceSpec
from .netns_switch import create_netns, inside_netns
from .nftables import NftCommandRunner
from .socket_table import read_sockets
from .vxlan_port import VxlanPortHolder

NAME_SERVER = "127.0.0.11"
SETTINGS = {
    "ipv6/conf/all/disable_ipv6": "0",
    "ipv6/conf/default/disable_ipv6": "0",
    "ipv4/ip_forward": "1",
    "ipv4/ip_unprivileged_port_start": "0",
}
"""The same sysctls as in the engine's containers, so lo has ::1. Those that the kernel lacks are left out."""
WITHOUT_IPV6 = {"ipv6/conf/all/disable_ipv6": "1", "ipv6/conf/default/disable_ipv6": "1"}
"""The sysctls for the namespaces of outer veth ends, which must send no packets of their own."""

EPHEMERAL_PORT = 32_768
"""The first ephemeral port; from here on, ports belong to clients (ip(7), ip_local_port_range)."""

_WITHOUT_FAST_PATH = "gso_max_size 61952"
"""Shortens super-frames, so that their segments and headers fit the 64 KB that UDP sends in one call."""
_REDIRECT = """
table ip {table} {{
  chain output {{
    type nat hook output priority -100;
    ip daddr {address} udp dport 53 dnat to {address}:{udp};
    ip daddr {address} tcp dport 53 dnat to {address}:{tcp};
  }}
}}
"""


class InterfaceSpec(TypedDict):
    """The desired configuration of a container's network interface, with addresses in CIDR notation."""

    name: str
    mac: str
    mtu: int
    addresses: list[str]
    no_arp: NotRequired[bool]
    link_local: NotRequired[str]
    """An explicit IPv6 link-local address, for an interface that shares its MAC address with others."""


@dataclass(slots=True)
class ContainerNetworkNamespace:
    """A container's network namespace, and the configuration that the node last requested."""

    namespace: int
    """A file descriptor: it keeps the namespace alive while no process is in it."""
    made: int = 1
    """The index of the newest interface; lo is 1."""
    interfaces: dict[str, InterfaceSpec] = field(default_factory=dict)
    routes: list[list[str]] = field(default_factory=list)
    outer: dict[str, int] = field(default_factory=dict)
    """The index of each interface's outer veth end."""
    mirrors: HostNetworkDeviceMirror | None = None
    vxlan_port: VxlanPortHolder | None = None


def _bring_up_commands(interface: InterfaceSpec) -> list[str]:
    """Return the ip(8) commands that prepare a new interface."""
    name = interface["name"]
    lines = [f"link set {name} arp off"] if interface.get("no_arp") else []
    if link_local := interface.get("link_local"):
        lines += [f"link set {name} addrgenmode none", _add_address_command(link_local, name)]
    return [*lines, f"link set {name} up"]


def _add_address_command(address: str, interface: str) -> str:
    """Return the ip(8) command that adds an IP address to an interface.

    IPv6 duplicate address detection is turned off, because Shoal allocates each address only once.
    """
    if ":" in address:
        return f"address add {address} dev {interface} nodad"
    return f"address add {address} broadcast + dev {interface}"


class NetworkNamespaceManager:
    """Creates and configures the network namespaces of one node's containers.

    Each namespace is identified by the name of its sandbox. ``node`` distinguishes this node from the others
    whose keepers run in the fast path's network namespace. It is 0 if there is no fast path.
    """

    def __init__(self, node: int) -> None:
        self.node = node or 1
        self._veth_options = "" if node else _WITHOUT_FAST_PATH
        self.home = os.open("/proc/self/ns/net", os.O_RDONLY)
        self.by_name: dict[str, ContainerNetworkNamespace] = {}
        self.carriers = CarrierFollower()
        self._made = 1
        with open("/proc/self/gid_map") as file:
            first, _, count = file.readlines()[-1].split()
        self._last_group = int(first) + int(count) - 1
        set_link_up("lo")
        devices.write_sysctls(WITHOUT_IPV6)
        devices.check_veth_support(f"n{node}")
        try:
            self._filter: NftCommandRunner | None = NftCommandRunner()
            self._filter.run_commands("add table ip shoal; delete table ip shoal")
        except OSError:
            self._filter = None  # without DNAT, the name server binds port 53 itself
        self._diversion: FrameDiversion | None = None
        if self._filter is not None:
            with contextlib.suppress(OSError):  # then there is no fast path, and none is needed
                self._diversion = FrameDiversion(self._filter)

    def open_packet_sockets(self) -> list[int]:
        """Return the file descriptors of new packet sockets, which receive the frames of all containers."""
        return devices.open_packet_sockets(self.node, is_diverting=self._diversion is not None)

    def enter_namespace(self, network: ContainerNetworkNamespace) -> contextlib.AbstractContextManager[None]:
        """Run a block in a container's network namespace."""
        return inside_netns(network.namespace)

    def exists(self, name: str) -> bool:
        """Whether a network namespace with this name has been created."""
        return name in self.by_name

    def create(self, name: str) -> list[int]:
        """Create a network namespace for a container, with only a loopback interface.

        Returns the file descriptors of a UDP and a TCP socket in it, for the container's DNS server.
        """
        self.create_without_name_server(name, {**SETTINGS, "ipv4/ping_group_range": f"0 {self._last_group}"})
        with self.enter_namespace(self.by_name[name]):
            return self._open_dns_sockets()

    def create_without_name_server(self, name: str, sysctls: dict[str, str]) -> int:
        """Create a network namespace with only a loopback interface, and return its file descriptor."""
        network = self.by_name[name] = ContainerNetworkNamespace(create_netns())
        with self.enter_namespace(network):
            set_link_up("lo")
            devices.write_sysctls(sysctls)
        return network.namespace

    def _open_dns_sockets(self) -> list[int]:
        number = 53 if self._filter is None else 0
        datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        datagrams.bind((NAME_SERVER, number))
        streams = socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        streams.bind((NAME_SERVER, number))
        streams.listen(64)
        if self._filter is not None:
            udp, tcp = datagrams.getsockname()[1], streams.getsockname()[1]
            self._filter.run_commands(
                _REDIRECT.format(table=DNS_TABLE, address=NAME_SERVER, udp=udp, tcp=tcp)
            )
        return [datagrams.detach(), streams.detach()]

    def namespace_proc_path(self, name: str) -> str:
        """Return a /proc path by which the keeper's children can open the network namespace ``name``."""
        return f"/proc/{os.getpid()}/fd/{self.by_name[name].namespace}"

    def set_interfaces_and_routes(
        self, name: str, interfaces: list[InterfaceSpec], routes: list[list[str]]
    ) -> list[tuple[str, int]]:
        """Make the interfaces and routes of the network namespace ``name`` match the given ones.

        Each route is [destination, gateway, interface], in the notation of ip-route(8). Each new interface is
        a veth pair; returns the name and index of the end that is outside the container.
        """
        network = self.by_name[name]
        wanted = {interface["name"]: interface for interface in interfaces}
        new = [device for device in wanted if device not in network.interfaces]
        with_ipv6 = [
            device for device in new if any(":" in address for address in wanted[device]["addresses"])
        ]
        if with_ipv6 and not os.path.isdir("/proc/sys/net/ipv6"):
            raise OSError("the kernel of this machine has no IPv6: create the network without --ipv6")
        outer = {device: self.allocate_veth_name_and_index() for device in new}
        lines: list[str] = []
        gone = [f"link delete {device}" for device in network.interfaces if device not in wanted]
        gone += [devices.route_command("delete", route) for route in network.routes if route not in routes]
        for device, interface in wanted.items():
            before = network.interfaces.get(device)
            if before is None:
                network.made += 1
                name, number = outer[device]
                mtu, home = interface["mtu"], f"/proc/{os.getpid()}/fd/{self.home}"
                lines.append(
                    f"link add {device} index {network.made} address {interface['mac']} mtu {mtu} "
                    f"{self._veth_options} type veth "
                    f"peer name {name} index {number} mtu {mtu} netns {home}"
                )
                lines += _bring_up_commands(interface)
            old = before["addresses"] if before is not None else []
            gone += [
                f"address delete {address} dev {device}"
                for address in old
                if address not in interface["addresses"]
            ]
            lines += [
                _add_address_command(address, device)
                for address in interface["addresses"]
                if address not in old
            ]
        lines += [devices.route_command("replace", route) for route in routes if route not in network.routes]
        with self.enter_namespace(network):
            if gone:
                with contextlib.suppress(OSError):  # the container may have removed it itself
                    devices.run_ip_batch(gone, "-force")
            if lines:
                devices.run_ip_batch(lines)
            for device in new:
                offloads.disable_unsupported_offloads(device)
            # The outer ends are still down, so no interface has made itself a link-local address yet.
            devices.write_sysctls(
                {f"ipv6/conf/{device}/disable_ipv6": "1" for device in new if device not in with_ipv6}
            )
        network.interfaces, network.routes = wanted, routes
        network.outer |= {device: number for device, (_, number) in outer.items()}
        for end in outer.values():
            self._bring_up_outer_end(*end)
        for host, other in self.by_name.items():
            if outer and other.mirrors is not None:
                with contextlib.suppress(OSError):  # a container there may have changed the devices
                    self.mirror_host_devices(host, other.mirrors.wanted)
        return list(outer.values())

    def _bring_up_outer_end(self, name: str, index: int) -> None:
        if self._diversion is not None:
            self._diversion.add(name, index)
        set_link_up(name)

    def set_sysctl(self, name: str, path: str, value: str) -> None:
        """Write a sysctl file in the network namespace ``name``. Raises OSError with Docker's message."""
        with self.enter_namespace(self.by_name[name]):
            if not os.path.isfile(path):
                raise OSError(f"{path} is not a sysctl file")
            try:
                with open(path, "w") as file:
                    file.write(value)
            except OSError as error:
                reason = (error.strerror or "").lower()
                raise OSError(f"unable to write to '{path}': write {path}: {reason}") from None

    def mirror_host_devices(self, name: str, wanted: list[NetworkDeviceSpec]) -> None:
        """Create stand-ins for an emulated host's bridges, veths and VLANs. Raises OSError.

        ``name`` is the network namespace of the containers with `--network host`, which see these devices.
        """
        network = self.by_name[name]
        if network.mirrors is None:
            network.mirrors = HostNetworkDeviceMirror(
                self.allocate_veth_name_and_index, self._bring_up_outer_end, self.home
            )
        ends = [
            (interface["mac"], other.outer[device])
            for other in self.by_name.values()
            for device, interface in other.interfaces.items()
        ]
        with self.enter_namespace(network):
            network.mirrors.sync_devices(wanted, ends)
        self._follow_carriers()

    def _follow_carriers(self) -> None:
        mirrors = (network.mirrors for network in self.by_name.values() if network.mirrors is not None)
        self.carriers.set_pairs(pair for mirror in mirrors for pair in mirror.list_veth_pairs())

    def allocate_veth_name_and_index(self) -> tuple[str, int]:
        """Allocate a name and an interface index for the end of a veth pair that is outside the container."""
        self._made += 1
        return f"n{self.node}p{self._made}", self.node << 16 | self._made

    def flush_fast_path_rules(self) -> None:
        """Remove the fast path's rules (node/edge/fast_path/rules.py). Raises OSError."""
        if self._filter is not None:
            self._filter.run_commands("flush table netdev shoal")

    def open_sockets(self, name: str, kind: int, family: int, protocol: int, count: int) -> list[int]:
        """Open sockets in a container's network namespace; ``kind`` is SOCK_DGRAM or SOCK_STREAM."""
        with self.enter_namespace(self.by_name[name]):
            opened = [socket.socket(family, kind | socket.SOCK_NONBLOCK, protocol) for _ in range(count)]
        return [one.detach() for one in opened]

    def listening_sockets(self, name: str) -> list[tuple[str, str, int]]:
        """Return protocol, address and port of each listening socket in a namespace (proc(5), net/tcp)."""
        with self.enter_namespace(self.by_name[name]):
            rows = [*read_sockets("tcp"), *read_sockets("udp")]
        sockets = [
            (row.protocol, "0.0.0.0" if row.address.is_unspecified else str(row.address), row.port)  # noqa: S104
            for row in rows
            if row.is_serving
            and (row.address.version == 4 or row.address.is_unspecified)  # :: serves IPv4 too
        ]
        return [row for row in sockets if row[1] != NAME_SERVER and row[2] < EPHEMERAL_PORT]

    def release_namespace(self, name: str) -> None:
        """Close the keeper's handle to a container's network namespace, if it has one.

        The kernel destroys the namespace once no process is left in it.
        """
        if (network := self.by_name.pop(name, None)) is not None:
            if network.vxlan_port is not None:
                network.vxlan_port.close()
            os.close(network.namespace)
            if network.mirrors is not None:
                self._follow_carriers()
