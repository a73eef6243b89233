"""Shows a simulated host's bridges, veths and VLANs in the network namespace of `--network host`.

They are real devices with the true addresses and routes, so that `ip` and `brctl` show a Docker host. At
first they carry no packets: a routing rule sends everything through eth0, to the host's simulated stack. Once
the kernel routes for the host (node/host_kernel), the node relays the frames of each device. No device is
replaced then, because tcpdump may already listen on it.
"""

import contextlib
import os
from collections.abc import Callable
from ipaddress import IPv4Interface
from typing import NotRequired, TypedDict

from shoal.system.linux.links import set_link_up

from ..model.host_marks import UPLINK_PREFIX
from . import interfaces as devices
from . import offloads
from .netns_switch import inside_netns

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

    Most stand-ins are veth devices. ``new_end`` allocates their outer ends, in the network namespace with the
    file descriptor ``home``, and ``bring_up_end`` is called there with the name and index of each.
    """

    def __init__(
        self, new_end: Callable[[], tuple[str, int]], bring_up_end: Callable[[str, int], None], home: int
    ) -> None:
        self._new_end, self._bring_up_end, self._home = new_end, bring_up_end, home
        self.wanted: list[NetworkDeviceSpec] = []
        self._shown: dict[str, NetworkDeviceSpec] = {}
        self._is_probed = self._has_bridges = self._has_rules = self._is_routing = False
        self.uplinks: dict[str, tuple[str, int]] = {}
        """By device: the name and index of its outer end. A bridge has a further port for that."""

    def list_veth_pairs(self) -> list[tuple[int, str]]:
        """Return the index of each container's outer end, with the name of its stand-in's outer end."""
        return [
            (device["index"], self.uplinks[name][0])
            for name, device in self._shown.items()
            if "index" in device and name in self.uplinks
        ]

    def require_bridges(self) -> None:
        """Raise OSError if the kernel cannot make the bridges that uplinks need."""
        if not (self._has_bridges and self._has_rules):
            raise OSError("the kernel has no bridges, or no policy routing")

    def use_uplinks(self) -> None:
        """Give each bridge its uplink, and stop sending all packets through eth0. Raises OSError."""
        self._is_routing = True
        self._add_uplinks([device for device in self._shown.values() if device["is_bridge"]])
        devices.run_ip_batch([f"route flush table {TABLE}", *[f"rule delete table {TABLE}"] * len(_PACKETS)])

    def _remove_devices(self, gone: list[NetworkDeviceSpec]) -> None:
        lines = []
        for device in gone:
            if not self._is_routing:
                networks = (IPv4Interface(text).network for text in device["addresses"])
                lines += [f"route delete {network} table {TABLE}" for network in networks]
            elif device["is_bridge"] and (end := self.uplinks.get(device["name"])):
                lines.append(f"link delete dev {_uplink_name(end)}")
            lines.append(f"link delete dev {device['name']}")
            if device["name"] not in self._shown:  # a replaced device keeps its end, which the node relays
                self.uplinks.pop(device["name"], None)
        if lines:
            with contextlib.suppress(OSError):  # a container may have removed some itself
                devices.run_ip_batch(lines, "-force")

    def sync_devices(self, wanted: list[NetworkDeviceSpec], ends: list[tuple[str, int]]) -> None:
        """Add and remove stand-in devices in the current network namespace, so that they match ``wanted``.

        ``wanted`` must list each bridge before its ports. ``ends`` gives the MAC address of each container
        interface, and the interface index of its veth peer. Raises OSError.
        """
        self.wanted, wanted = wanted, _assign_veth_indexes(wanted, ends)
        if not self._is_probed:
            self._is_probed = True
            self._has_bridges = _try_ip_commands("link add name probe type bridge", "link delete dev probe")
            rules = [f"rule add {packets} table {TABLE}" for packets in _PACKETS]
            self._has_rules = _try_ip_commands(f"route add default dev eth0 table {TABLE}", *rules)
        before, self._shown = self._shown, {device["name"]: device for device in wanted}
        self._remove_devices([device for name, device in before.items() if self._shown.get(name) != device])
        new = [device for device in wanted if before.get(device["name"]) != device]
        if not new:
            return
        devices.run_ip_batch([self._command_to_add_device(device) for device in new])
        devices.write_sysctls({f"ipv6/conf/{device['name']}/disable_ipv6": "1" for device in new})
        devices.run_ip_batch([line for device in new for line in self._commands_to_configure_device(device)])
        veths = [device["name"] for device in new if not (device["is_bridge"] and self._has_bridges)]
        self._finish_veths({name: self.uplinks[name] for name in veths})
        if self._is_routing:
            self._add_uplinks([device for device in new if device["is_bridge"]])

    def _add_uplinks(self, bridges: list[NetworkDeviceSpec]) -> None:
        if not bridges:
            return
        lines, ends = [], {}
        for bridge in bridges:
            kind, end = self._veth_type(bridge), self.uplinks[bridge["name"]]
            ends[name := _uplink_name(end)] = end
            lines.append(
                f"link add name {name} index {end[1]} mtu {bridge['mtu']} master {bridge['name']} type {kind}"
            )
        devices.run_ip_batch(lines)
        devices.write_sysctls({f"ipv6/conf/{name}/disable_ipv6": "1" for name in ends})
        self._finish_veths(ends)

    def _finish_veths(self, ends: dict[str, tuple[str, int]]) -> None:
        for name in ends:
            offloads.disable_unsupported_offloads(name)
            set_link_up(name)
        with inside_netns(self._home):
            for end in ends.values():
                self._bring_up_end(*end)

    def _veth_type(self, device: NetworkDeviceSpec) -> str:
        if device["name"] not in self.uplinks:
            self.uplinks[device["name"]] = self._new_end()
        name, index = self.uplinks[device["name"]]
        home = f"/proc/{os.getpid()}/fd/{self._home}"
        return f"veth peer name {name} index {index} mtu {device['mtu']} netns {home}"

    def _command_to_add_device(self, device: NetworkDeviceSpec) -> str:
        settings = f"name {device['name']} address {device['mac']} mtu {device['mtu']}"
        if device["is_bridge"] and self._has_bridges:
            return f"link add {settings} type bridge mcast_snooping 0"
        kind = self._veth_type(device)
        # The kernel heeds the index of the outer end only if the device has an index, too.
        return f"link add {settings} index {device.get('index', self.uplinks[device['name']][1])} type {kind}"

    def _commands_to_configure_device(self, device: NetworkDeviceSpec) -> list[str]:
        name = device["name"]
        master = f" master {device['master']}" if device["master"] and self._has_bridges else ""
        lines = [f"link set dev {name}{master} up"]
        for text in device["addresses"]:
            address = IPv4Interface(text)
            if self._is_routing:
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
