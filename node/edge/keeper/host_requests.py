"""The keeper's handlers for a network namespace that routes for its host (node/host_kernel)."""

from __future__ import annotations

from . import host_rules
from . import interfaces as devices
from .messages import ReplySender
from .mirrors import HostNetworkDeviceMirror
from .networks import NetworkNamespaceManager
from .nftables import NftCommandRunner
from .programs import ContainerProcessManager


class HostRequestHandlers:
    """Handlers for requests about ``name``, the network namespace of `--network host`."""

    def __init__(self, networks: NetworkNamespaceManager, programs: ContainerProcessManager) -> None:
        self._networks, self._programs = networks, programs
        self._accepted: list[str] = []

    def _mirror_of(self, name: str) -> HostNetworkDeviceMirror:
        mirror = self._networks.by_name[name].mirrors
        assert mirror is not None, "the node sends the host's devices first"
        return mirror

    def take_over(self, reply: ReplySender[None], name: str, routes: list[list[str]]) -> None:
        """Give the namespace uplinks and the host's routes. The reply has the sockets of host_rules.py."""
        networks, mirror = self._networks, self._mirror_of(name)
        mirror.require_bridges()
        with networks.enter_namespace(networks.by_name[name]):
            sockets = host_rules.install(NftCommandRunner())
            mirror.use_uplinks(networks.allocate_veth_name_and_index, networks.home)
        networks.mirror_host_devices(name, mirror.wanted)
        with networks.enter_namespace(networks.by_name[name]):
            devices.run_ip_batch([devices.route_command("replace", route) for route in routes])
        reply.send(None, sockets)

    def forget_neighbors(self, reply: ReplySender[None], name: str) -> None:
        """Empty the ARP cache."""
        with self._networks.enter_namespace(self._networks.by_name[name]):
            devices.run_ip_batch(["neighbor flush all"])
        reply.send(None)

    def uplinks(self, reply: ReplySender[dict[str, tuple[str, int]]], name: str) -> None:
        """List the host's bridges in its firewall, and reply with the outer end of each uplink."""
        mirror = self._mirror_of(name)
        bridges = [device["name"] for device in mirror.wanted if device["is_bridge"]]
        if bridges != self._accepted:
            self._accepted = bridges
            with self._networks.enter_namespace(self._networks.by_name[name]):
                host_rules.accept_bridges(NftCommandRunner(), bridges)
        reply.send(mirror.uplinks)

    def rules(self, reply: ReplySender[host_rules.HostRules], name: str) -> None:
        """Reply with the firewall's rules. A child reads them, because an odd rule can crash libnftables."""

        def work() -> host_rules.HostRules:
            with self._networks.enter_namespace(self._networks.by_name[name]):
                return host_rules.read(NftCommandRunner())

        self._programs.run_in_child(work, reply)
