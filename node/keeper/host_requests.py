"""The keeper's handlers for a network namespace that routes for its host (node/host_kernel)."""

import os

from ..model.host_marks import HostRules
from . import host_rules
from . import interfaces as devices
from .messages import ReplySender
from .mirrors import HostNetworkDeviceMirror
from .networks import NetworkNamespaceManager
from .nftables import NftCommandRunner
from .programs import ContainerProcessManager
from .vxlan_port import VxlanPortHolder


class HostRequestHandlers:
    """Handlers for requests about ``name``, the network namespace of `--network host`."""

    def __init__(self, networks: NetworkNamespaceManager, programs: ContainerProcessManager) -> None:
        self._networks, self._programs = networks, programs

    def _mirror_of(self, name: str) -> HostNetworkDeviceMirror:
        mirror = self._networks.by_name[name].mirrors
        assert mirror is not None, "the node sends the host's devices first"
        return mirror

    def open_packet_socket_table(self, reply: ReplySender[None], name: str) -> None:
        """Reply with a file that lists the packet sockets of the namespace."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            table = os.open("/proc/thread-self/net/packet", os.O_RDONLY)
        reply.send(None, [table])

    def install(self, reply: ReplySender[None], name: str) -> None:
        """Install Shoal's own rules. The reply has the sockets of host_rules.py."""
        self._mirror_of(name).require_bridges()
        with self._networks.enter_namespace(self._networks.by_name[name]):
            sockets = host_rules.install(NftCommandRunner())
        reply.send(None, sockets)

    def take_over(self, reply: ReplySender[None], name: str, routes: list[list[str]]) -> None:
        """Give the namespace uplinks and the host's routes."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            self._mirror_of(name).use_uplinks()
            devices.run_ip_batch([devices.route_command("replace", route) for route in routes])
        reply.send(None)

    def hold_vxlan_port(self, reply: ReplySender[None], name: str, port: int) -> None:
        """Hold the port of the overlays so that VXLAN devices can share it, or none if ``port`` is 0."""
        network = self._networks.by_name[name]
        if network.vxlan_port is None:
            network.vxlan_port = VxlanPortHolder()
        with self._networks.enter_namespace(network):
            network.vxlan_port.hold(port)
        reply.send(None)

    def forget_neighbors(self, reply: ReplySender[None], name: str) -> None:
        """Empty the ARP cache."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            devices.run_ip_batch(["neighbor flush all"])
        reply.send(None)

    def uplinks(self, reply: ReplySender[dict[str, tuple[str, int]]], name: str) -> None:
        """Reply with the outer end of each device."""
        reply.send(self._mirror_of(name).uplinks)

    def rules(self, reply: ReplySender[HostRules], name: str) -> None:
        """Reply with the firewall's rules. A child reads them, because an odd rule can crash libnftables."""

        def work() -> HostRules:
            with self._networks.enter_namespace(self._networks.by_name[name]):
                return host_rules.read(NftCommandRunner())

        self._programs.run_in_child(work, reply)
