"""Shows a simulated host's bridges, veths and VLANs in the network namespace of `--network host`.

They are real devices with the true addresses and routes, so that `ip` and `brctl` show a Docker host. At
first they carry no packets: a routing rule sends everything through eth0, to the host's simulated stack. Once
the kernel routes for the host (node/host_kernel), each bridge and VLAN has an uplink to the switchboard.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from ipaddress import IPv4Interface
from typing import NotRequired, TypedDict

from shoal.linux import syscalls

from ...model.host_marks import UPLINK_PREFIX
from . import interfaces as devices
from . import offloads

TABLE = 100
"""The routing table that is asked before the main one."""
_PACKETS = ("not ipproto udp", "ipproto udp sport 1-65534", "ipproto udp dport 1-65534")
"""The ip-rule selectors for TABLE.

`ip route get` asks for UDP without ports, so it shows the host's route.
"""


class NetworkDeviceSpec(TypedDict):
    """Describes a network device of an emulated host, which `--network host` containers should see.

    ``master`` names the bridge to which the device is attached, or is empty. Addresses are in CIDR notation.
    """

    name: str
    mac: str
    mtu: int
    addresses: list[str]
    is_bridge: bool
    master: str
    index: NotRequired[int]
    """For a veth, the `iflink` of its container's interface. The keeper adds it."""


class HostNetworkDeviceMirror:
    """Creates stand-ins for an emulated host's network devices, for `--network host` containers to see.

    Most stand-ins are veth devices. Their other ends are hidden in a separate network namespace, whose file
    descriptor is ``peers``.
    """

    def __init__(self, peers: int) -> None:
        self.peers = peers
        self.wanted: list[NetworkDeviceSpec] = []
        self._shown: dict[str, NetworkDeviceSpec] = {}
        self._made = 0
        self._has_bridges = self._has_rules = False
        self.uplinks: dict[str, tuple[str, int]] = {}
        """By device: the name and index of the outer end of its uplink."""
        self._new_end: Callable[[], tuple[str, int]] | None = None
        self._home = -1

    def require_bridges(self) -> None:
        """Raise OSError if the kernel cannot make the bridges that uplinks need."""
        if not self._has_bridges:
            raise OSError("the kernel has no bridges")

    def use_uplinks(self, new_end: Callable[[], tuple[str, int]], home: int) -> None:
        """Remove the stand-ins, so that the next ``sync_devices`` makes them with uplinks.

        ``new_end`` allocates an outer end in the network namespace with the file descriptor ``home``.
        """
        self._remove_devices(list(self._shown.values()))
        if self._has_rules:
            devices.run_ip_batch(
                [f"route flush table {TABLE}", *[f"rule delete table {TABLE}"] * len(_PACKETS)]
            )
        self._shown, self._new_end, self._home = {}, new_end, home

    def _remove_devices(self, gone: list[NetworkDeviceSpec]) -> None:
        lines = []
        for device in gone:
            if end := self.uplinks.pop(device["name"], None):
                lines.append(f"link delete dev {_uplink_name(end)}")
            else:
                networks = (IPv4Interface(text).network for text in device["addresses"])
                lines += [f"route delete {network} table {TABLE}" for network in networks]
            lines.append(f"link delete dev {device['name']}")
        if lines:
            with contextlib.suppress(OSError):  # a container may have removed some itself
                devices.run_ip_batch(lines, "-force")

    def sync_devices(self, wanted: list[NetworkDeviceSpec], ends: list[tuple[str, int]]) -> None:
        """Add and remove stand-in devices in the current network namespace, so that they match ``wanted``.

        ``wanted`` must list each bridge before its ports. ``ends`` gives the MAC address of each container
        interface, and the interface index of its veth peer. Raises OSError.
        """
        self.wanted, wanted = wanted, _assign_veth_indexes(wanted, ends)
        if not self._made:
            self._made = 1
            self._has_bridges = _try_ip_commands("link add name probe type bridge", "link delete dev probe")
            rules = [f"rule add {packets} table {TABLE}" for packets in _PACKETS]
            self._has_rules = _try_ip_commands(f"route add default dev eth0 table {TABLE}", *rules)
        before, self._shown = self._shown, {device["name"]: device for device in wanted}
        self._remove_devices([device for name, device in before.items() if self._shown.get(name) != device])
        new = [device for device in wanted if before.get(device["name"]) != device]
        if not new:
            return
        first = self._made
        devices.run_ip_batch([line for device in new for line in self._commands_to_add_device(device)])
        outer = [self.uplinks[device["name"]] for device in new if device["name"] in self.uplinks]
        names = [*(device["name"] for device in new), *map(_uplink_name, outer)]
        devices.write_sysctls({f"ipv6/conf/{name}/disable_ipv6": "1" for name in names})
        for end in outer:
            offloads.disable_unsupported_offloads(_uplink_name(end))
        devices.run_ip_batch([line for device in new for line in self._commands_to_configure_device(device)])
        here = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        try:
            syscalls.setns(self.peers, syscalls.CLONE_NEWNET)
            for number in range(first, self._made):
                devices.set_link_up(f"peer{number}")
            for name, _ in outer:
                syscalls.setns(self._home, syscalls.CLONE_NEWNET)
                devices.set_link_up(name)
        finally:
            syscalls.setns(here, syscalls.CLONE_NEWNET)
            os.close(here)

    def _commands_to_add_device(self, device: NetworkDeviceSpec) -> list[str]:
        if self._new_end is not None and not device["master"]:
            end = self.uplinks[device["name"]] = self._new_end()
            mtu, home = f"mtu {device['mtu']}", f"/proc/{os.getpid()}/fd/{self._home}"
            return [
                f"link add name {device['name']} address {device['mac']} {mtu} type bridge mcast_snooping 0",
                f"link add name {_uplink_name(end)} index {end[1]} {mtu} type veth "
                f"peer name {end[0]} index {end[1]} {mtu} netns {home}",
            ]
        kind = "bridge"
        if not (device["is_bridge"] and self._has_bridges):
            kind = f"veth peer name peer{self._made} netns /proc/{os.getpid()}/fd/{self.peers}"
            self._made += 1
        name = f"{device['name']} index {device['index']}" if "index" in device else device["name"]
        return [f"link add name {name} address {device['mac']} mtu {device['mtu']} type {kind}"]

    def _commands_to_configure_device(self, device: NetworkDeviceSpec) -> list[str]:
        name = device["name"]
        master = f" master {device['master']}" if device["master"] and self._has_bridges else ""
        lines = [f"link set dev {name}{master} up"]
        if name in self.uplinks:
            lines.append(f"link set dev {_uplink_name(self.uplinks[name])} master {name} up")
        for text in device["addresses"]:
            address = IPv4Interface(text)
            if name in self.uplinks:
                lines.append(f"address add {text} broadcast + dev {name}")
            elif self._has_rules:
                lines.append(f"address add {text} broadcast + dev {name}")
                lines.append(f"route replace {address.network} dev eth0 src {address.ip} table {TABLE}")
            else:
                lines.append(f"address add {text} broadcast + dev {name} noprefixroute")
        return lines


def _assign_veth_indexes(
    wanted: list[NetworkDeviceSpec], ends: list[tuple[str, int]]
) -> list[NetworkDeviceSpec]:
    """Assign interface indexes to a host's stand-in veth devices, and return the updated device list.

    Each veth gets the index that its container sees as the peer index, so the two appear to be a pair.
    ``ends`` has the MAC address and peer index of each container interface. Devices are matched to interfaces
    by MAC address, ignoring the first byte.
    """
    free = {mac[2:]: index for mac, index in ends}
    return [
        {**device, "index": free.pop(device["mac"][2:])}
        if device["master"] and device["mac"][2:] in free
        else device
        for device in wanted
    ]


def _uplink_name(end: tuple[str, int]) -> str:
    return f"{UPLINK_PREFIX}{end[1] & 0xFFFF}"


def _try_ip_commands(*lines: str) -> bool:
    """Run ip(8) commands that need an optional kernel feature; return whether they succeeded."""
    try:
        devices.run_ip_batch(list(lines))
    except OSError:
        return False
    return True
