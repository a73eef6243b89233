"""Checks that nodes forward frames to where the store says that endpoints are."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network

from shoal.runs.checks.invariants.invariant import SETTLE_S, PeerEntriesInvariant, ProblemKey
from shoal.testbed.snapshot import ForwardingTablesSnapshot, NodeSnapshot, SwarmSnapshot


@dataclass(slots=True, eq=False)
class Subnet:
    """One subnet of an overlay network, with its endpoints on living nodes."""

    network: str
    macs: dict[str, dict[str, str]] = field(default_factory=dict)
    """Node -> MAC address -> address."""
    routed: bool = False
    """The network has several subnets. Then every node has a router, which is not in the store."""


class ForwardingTableInvariant(PeerEntriesInvariant):
    """Compares each node's forwarding and neighbor tables of overlay networks with the store."""

    name = "tables"
    description = (
        "Forwarding and neighbor tables have an entry for every endpoint of a living host, "
        f"and no others, within {SETTLE_S:g} s."
    )
    within_s = SETTLE_S

    def __init__(self) -> None:
        super().__init__()
        self._made_of: tuple[object, object, object] = (None, None, None)
        self._subnets: dict[int, Subnet] = {}
        self._vnis: dict[str, list[int]] = {}
        """The subnets in which a node has endpoints."""
        self._agreed: dict[tuple[str, str], tuple[ForwardingTablesSnapshot, Subnet]] = {}
        """The (tables, subnet) pairs that matched last time. Unchanged objects are not compared again."""

    def compare_entries(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        self._refresh_subnets(snapshot)
        underlay = {name: node.underlay_address for name, node in snapshot.nodes.items()}
        mismatches: dict[ProblemKey, str] = {}
        for node in nodes:
            segments = {tables.vni for tables in node.tables}
            for vni in self._vnis.get(node.name, ()):
                if vni not in segments:
                    network = self._subnets[vni].network
                    mismatches[ProblemKey("missing segment", f"{node.name} VNI {vni}")] = (
                        f"{node.name} has endpoints in network {network}, but no segment for it"
                    )
            in_use = {_network_name(tables) for tables in node.tables if tables.local}
            for tables in node.tables:
                if tables.vni in self._subnets:
                    if _network_name(tables) not in in_use:
                        mismatches[ProblemKey("unused segment", f"{node.name} {tables.network}")] = (
                            f"{node.name} has a segment for network {tables.network}, but no endpoint in it"
                        )
                    mismatches.update(self._compare_with_store(node, tables, underlay))
        return mismatches

    def _refresh_subnets(self, snapshot: SwarmSnapshot) -> None:
        made_of = snapshot.networks, snapshot.endpoints, snapshot.members
        if made_of != self._made_of:
            self._made_of, self._subnets, self._vnis = made_of, _overlay_subnets_by_vni(snapshot), {}
            for vni, subnet in self._subnets.items():
                for node in subnet.macs:
                    self._vnis.setdefault(node, []).append(vni)

    def _compare_with_store(
        self, node: NodeSnapshot, tables: ForwardingTablesSnapshot, underlay: Mapping[str, str]
    ) -> dict[ProblemKey, str]:
        place, subnet = (node.name, tables.network), self._subnets[tables.vni]
        agreed = self._agreed.get(place)
        if agreed is not None and agreed[0] is tables and agreed[1] is subnet:
            return {}
        where = f"{node.name}, network {tables.network}"
        mismatches = {
            ProblemKey(row.cause, f"{where} {row.place}"): f"{where}: {text}"
            for row, text in _table_entry_mismatches(node, tables, subnet, underlay)
        }
        if not mismatches:
            self._agreed[place] = tables, subnet
        return mismatches


@lru_cache(4096)
def parse_subnet(subnet: str) -> IPv4Network:
    """Parse a subnet in CIDR notation, with a cache."""
    return IPv4Network(subnet)


def _network_name(tables: ForwardingTablesSnapshot) -> str:
    return tables.network.partition("/")[0]


def _overlay_subnets_by_vni(snapshot: SwarmSnapshot) -> dict[int, Subnet]:
    """Map each VXLAN network identifier (VNI) to the overlay subnet that uses it."""
    by_network: dict[str, list[tuple[IPv4Network, Subnet]]] = {}
    subnets: dict[int, Subnet] = {}
    for network in snapshot.networks:
        for vni, block in zip(network.vnis, network.subnets, strict=False):
            subnets[vni] = Subnet(network.name, routed=len(network.subnets) > 1)
            by_network.setdefault(network.id, []).append((parse_subnet(block), subnets[vni]))
    members = set(snapshot.members)
    for endpoint in snapshot.endpoints:
        blocks = by_network.get(endpoint.network)
        if blocks is None or endpoint.node not in members or not endpoint.address:
            continue
        for network_block, subnet in blocks:
            if len(blocks) == 1 or IPv4Address(endpoint.address) in network_block:
                subnet.macs.setdefault(endpoint.node, {})[endpoint.mac] = endpoint.address
    return subnets


def _table_entry_mismatches(
    node: NodeSnapshot, tables: ForwardingTablesSnapshot, subnet: Subnet, underlay: Mapping[str, str]
) -> Iterator[tuple[ProblemKey, str]]:
    """Compare a node's forwarding and ARP tables for an overlay subnet with that subnet's endpoints.

    Yield (key, description) for each entry that is missing, wrong or stale.
    """
    remote = dict(tables.remote)
    neighbors = dict(tables.neighbors)
    for owner, macs in subnet.macs.items():
        if owner == node.name:
            continue
        for mac, address in macs.items():
            vtep = remote.pop(mac, None)
            if vtep is None:
                yield ProblemKey("forwarding", mac), f"no forwarding entry for {mac} ({address} on {owner})"
            elif owner in underlay and vtep != underlay[owner]:
                yield (
                    ProblemKey("forwarding", mac),
                    f"frames for {mac} go to {vtep}, but it is on {owner} ({underlay[owner]})",
                )
            if (answer := neighbors.pop(address, None)) != mac:
                yield (
                    ProblemKey("ARP", address),
                    f"ARP for {address} on {owner} is answered with {answer or 'nothing'}, not {mac}",
                )
    for mac, vtep in remote.items():
        yield (
            ProblemKey("forwarding", mac),
            f"frames for {mac} go to {vtep}, but no living host has an endpoint with this address",
        )
    for address, mac in neighbors.items():
        yield (
            ProblemKey("ARP", address),
            f"ARP for {address} is answered with {mac}, but no living host has such an endpoint",
        )
    own = subnet.macs.get(node.name, {})
    for mac, address in own.items():
        if mac not in tables.local:
            yield ProblemKey("port", mac), f"no port for the host's own endpoint {mac} ({address})"
    for mac in tables.local:
        if mac not in own and not subnet.routed:
            yield ProblemKey("port", mac), f"a port for {mac}, which is not in the store"
