"""Finds the node behind an address, and the network behind a VXLAN network identifier."""

from __future__ import annotations

from ..config import NodeConfig
from ..interfaces import Channel
from ..state.store_cache import StoreCache

LAN = "lan"
"""The name of the network between the hosts."""


class AddressBook:
    """Looks up names of nodes and networks, "" if there is none."""

    def __init__(self, swarm: StoreCache, config: NodeConfig) -> None:
        self._swarm = swarm
        self._neighbors = {
            f"{kind} {address}": name
            for name, neighbor in config.neighbors.items()
            for kind, address in (
                ("underlay", neighbor.underlay_address),
                ("lan", neighbor.lan_address),
                ("control", f"{neighbor.underlay_address}:{config.control_port}"),
            )
        }
        """Names by address, of hosts that may belong to no swarm or another one."""
        self._networks: dict[int, str] = {}
        """Names by VNI, at this revision:"""
        self._revision = -1
        self._nodes: dict[str, str] = {}
        """Names by underlay, LAN and control address, after this many changes of members:"""
        self._member_changes = -1

    def node_at(self, underlay_address: str) -> str:
        """The living member or neighbor at an underlay address."""
        return self._node("underlay " + underlay_address)

    def node_on_lan(self, lan_address: str) -> str:
        """The living member with this address on the LAN."""
        return self._node("lan " + lan_address)

    def node_called_at(self, control_address: str) -> str:
        """The living member that answers calls of other nodes at this address."""
        return self._node("control " + control_address)

    def _node(self, address: str) -> str:
        view = self._swarm.view
        if view.member_changes != self._member_changes:
            self._member_changes = view.member_changes
            self._nodes = {}
            for member in view.members.values():
                for own_address in (
                    f"underlay {member.underlay_address}",
                    f"lan {member.lan_address}",
                    f"control {member.control_address}",
                ):
                    self._nodes.setdefault(own_address, member.name)
        return self._nodes.get(address) or self._neighbors.get(address, "")

    def network_of(self, channel: Channel, vni: int) -> str:
        """The network whose frames carry this VNI."""
        if channel is Channel.CABLE or not self._swarm.is_present:
            return LAN
        view = self._swarm.view
        if view.revision != self._revision:
            self._revision = view.revision
            self._networks = {number: n.name for n in view.networks.values() for number in n.vnis}
        return self._networks.get(vni, "")
