"""Maps addresses to node names, and VNIs to network names."""

from ..config import LanNeighborAddresses, NodeConfig
from ..interfaces import Channel
from ..model.member import Member
from ..state.store_cache import StoreCache

LAN = "lan"
"""The name of the network between the hosts."""


class SwarmNameLookup:
    """Maps addresses to node names, and VNIs to network names. Lookups return "" if there is no match."""

    def __init__(self, swarm: StoreCache, config: NodeConfig) -> None:
        self._swarm = swarm
        self._control_port = config.control_port
        self._neighbors: dict[str, str] = {}
        """Maps addresses to the names of configured neighbors, which need not belong to this swarm."""
        self.lapsed: dict[str, Member] = {}
        """The swarm's nodes that have lost their lease, by name. They may still use the LAN."""
        self._networks: dict[int, str] = {}
        """Cache of network names by VNI, valid at ``_revision``."""
        self._revision = -1
        self._nodes: dict[str, str] = {}
        """Cache of node names by underlay, LAN and control address, valid at ``_member_changes``."""
        self._member_changes = -1
        for name, neighbor in config.neighbors.items():
            self.add_neighbor(name, neighbor)

    def add_neighbor(self, name: str, neighbor: LanNeighborAddresses) -> None:
        """Remember the addresses of another host on the LAN."""
        self._neighbors[f"underlay {neighbor.underlay_address}"] = name
        self._neighbors[f"lan {neighbor.lan_address}"] = name
        self._neighbors[f"control {neighbor.underlay_address}:{self._control_port}"] = name

    def node_at_underlay_address(self, underlay_address: str) -> str:
        """Return the name of the node with this underlay address, or "" if it is unknown.

        The search covers the swarm's nodes, and the neighbors listed in this node's configuration.
        """
        return self._look_up_node("underlay " + underlay_address)

    def node_at_lan_address(self, lan_address: str) -> str:
        """Return the name of the node with this LAN address, or "" if it is unknown.

        The search covers the swarm's nodes, and the neighbors listed in this node's configuration.
        """
        return self._look_up_node("lan " + lan_address)

    def node_at_control_address(self, control_address: str) -> str:
        """Return the name of the node that serves gRPC calls at this address, or "" if it is unknown.

        The search covers the swarm's nodes, and the neighbors listed in this node's configuration.
        """
        return self._look_up_node("control " + control_address)

    def _look_up_node(self, address: str) -> str:
        view = self._swarm.view
        if view.member_changes != self._member_changes:
            self._member_changes = view.member_changes
            self._nodes = {}
            for member in (*view.members.values(), *self.lapsed.values()):
                for own_address in (
                    f"underlay {member.underlay_address}",
                    f"lan {member.lan_address}",
                    f"control {member.control_address}",
                ):
                    self._nodes.setdefault(own_address, member.name)
        return self._nodes.get(address) or self._neighbors.get(address, "")

    def network_name_for_vni(self, channel: Channel, vni: int) -> str:
        """Return the name of the overlay network with this VNI, or "" if there is none.

        Return the LAN's name instead if ``channel`` denotes LAN traffic, or if this node is not in a swarm.
        """
        if channel is Channel.CABLE or not self._swarm.is_present:
            return LAN
        view = self._swarm.view
        if view.revision != self._revision:
            self._revision = view.revision
            self._networks = {number: n.name for n in view.networks.values() for number in n.vnis}
        return self._networks.get(vni, "")
