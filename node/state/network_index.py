"""Indexes a store's networks by the values that must be unique: names, subnets and VNIs."""

from ipaddress import ip_network

from ..model.network import DEFAULT_IPAM, FAMILIES, NetworkRecord, Subnet
from .pools import AllocatedSubnets, Block


class NetworkIndex:
    """The network names, subnets and VNIs that are in use in one scope (local or swarm).

    A `--config-only` network is indexed only by its name. Subnets from IPAM plugins are not indexed, because
    each plugin has its own address space.
    """

    def __init__(self) -> None:
        self.named: dict[str, NetworkRecord] = {}
        self.pools: dict[int, AllocatedSubnets] = {family: AllocatedSubnets(family) for family in FAMILIES}
        self.vnis: dict[int, None] = {}
        self.of_driver: dict[str, dict[str, NetworkRecord]] = {}
        """The networks, keyed by driver name and then by network id."""
        self._users: dict[str, dict[str, Subnet]] = {}
        """Maps each subnet's CIDR to the ids of the networks that use it, and each id to its Subnet."""

    def independent_copy(self) -> NetworkIndex:
        """Return an independent copy."""
        fork = NetworkIndex()
        fork.named, fork.vnis = self.named.copy(), self.vnis.copy()
        fork.pools = {family: pools.independent_copy() for family, pools in self.pools.items()}
        fork.of_driver = {driver: networks.copy() for driver, networks in self.of_driver.items()}
        fork._users = {subnet: users.copy() for subnet, users in self._users.items()}
        return fork

    def add(self, network: NetworkRecord) -> None:
        """Index a network's name, subnets and VNIs."""
        self.named[network.name] = network
        self.of_driver.setdefault(network.driver, {})[network.id] = network
        if network.config_only:
            return
        self.vnis.update(dict.fromkeys(network.vnis))
        for subnet, block in _default_ipam_subnets(network):
            self.pools[block.version].add(block)
            self._users.setdefault(subnet.subnet, {})[network.id] = subnet

    def remove(self, network: NetworkRecord) -> None:
        """Remove a network's name, subnets and VNIs from the index."""
        self.named.pop(network.name, None)
        self.of_driver[network.driver].pop(network.id, None)
        if network.config_only:
            return
        for vni in network.vnis:
            self.vnis.pop(vni, None)
        for subnet, block in _default_ipam_subnets(network):
            self.pools[block.version].remove(block)
            users = self._users[subnet.subnet]
            del users[network.id]
            if not users:
                del self._users[subnet.subnet]

    def ip_ranges_of_subnet(self, subnet: str) -> list[str]:
        """Return the `--ip-range` of each network that uses exactly this subnet, or "" where none is set."""
        return [user.range for user in self._users.get(subnet, {}).values()]

    def networks_with_subnet(self, subnet: str) -> list[str]:
        """Return the ids of the networks with exactly this subnet."""
        return [*self._users.get(subnet, {})]

    def networks_sharing_subnet(self, network: NetworkRecord) -> list[str]:
        """Return the ids of other networks that use one of the same subnets, and so share IP addresses."""
        subnets = network.used_subnets if network.ipam_driver == DEFAULT_IPAM else ()
        network_ids = (user for subnet in subnets for user in self._users.get(subnet.subnet, {}))
        return [user for user in dict.fromkeys(network_ids) if user != network.id]


def _default_ipam_subnets(network: NetworkRecord) -> list[tuple[Subnet, Block]]:
    if network.ipam_driver != DEFAULT_IPAM:
        return []
    return [(subnet, ip_network(subnet.subnet)) for subnet in network.used_subnets]
