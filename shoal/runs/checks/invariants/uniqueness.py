"""Checks that addresses, MAC addresses, VNIs and published ports of services are unique."""

from collections.abc import Iterable

from shoal.judge.verdict import Finding
from shoal.runs.checks.invariants.invariant import Invariant, ProblemKey
from shoal.testbed.snapshot import (
    EndpointSnapshot,
    NetworkSnapshot,
    ServiceSnapshot,
    SwarmSnapshot,
)


class UniqueAllocationInvariant(Invariant):
    """Checks that no IP address, MAC address, VNI or published port is in use twice.

    Even a brief duplicate is a violation, because each change of the store is one atomic transaction.
    """

    name = "given-once"
    description = "No address, MAC address, VNI or port of the swarm is in use twice at the same time."

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        networks = {network.id: network for network in snapshot.networks}
        problems: dict[ProblemKey, str] = {}
        owners: dict[tuple[str, str], EndpointSnapshot] = {}
        for endpoint in snapshot.endpoints:
            network = networks.get(endpoint.network)
            if network is None or not endpoint.addresses:
                continue
            for value in filter(None, (*endpoint.addresses, endpoint.mac)):  # ipvlan endpoints have no MAC
                other = owners.setdefault((_uniqueness_scope(network), value), endpoint)
                if other is not endpoint:
                    problems[ProblemKey("shared address", f"{network.name} {value}")] = (
                        f"{value} in network {network.name} belongs to "
                        f"{_describe_owner(other)} and {_describe_owner(endpoint)}"
                    )
            for address in endpoint.addresses:
                if address in network.reserved:
                    problems[ProblemKey("reserved", f"{network.name} {address}")] = (
                        f"{_describe_owner(endpoint)} has {address}, "
                        f"which is reserved in network {network.name}"
                    )
                holder = snapshot.addresses.get((endpoint.network, address))
                if holder != endpoint.id:
                    problems[ProblemKey("wrong holder", f"{network.name} {address} {endpoint.id}")] = (
                        f"{_describe_owner(endpoint)} has {address} in network {network.name}, "
                        f"but in the store this address "
                        f"{'belongs to ' + holder[:12] if holder else 'is free'}"
                    )
        problems.update(_duplicate_vni_problems(snapshot.networks))
        problems.update(_duplicate_port_problems(snapshot.services))
        return self.violations_past_grace_period(snapshot.at, problems)


def _uniqueness_scope(network: NetworkSnapshot) -> str:
    """Return where an address must be unique: in its network, or on the LAN that several networks share."""
    return f"LAN {network.lan}" if network.lan else network.id


def _duplicate_vni_problems(networks: Iterable[NetworkSnapshot]) -> dict[ProblemKey, str]:
    owners: dict[int, NetworkSnapshot] = {}
    problems = {}
    for network in networks:
        for vni in network.vnis:
            other = owners.setdefault(vni, network)
            if other is not network:
                problems[ProblemKey("VNI", str(vni))] = (
                    f"VNI {vni} belongs to networks {other.name} and {network.name}"
                )
    return problems


def _duplicate_port_problems(services: Iterable[ServiceSnapshot]) -> dict[ProblemKey, str]:
    """Find ingress ports that two services publish."""
    owners: dict[tuple[str, int], ServiceSnapshot] = {}
    problems = {}
    for service in services:
        for protocol, number, mode in service.ports:
            if mode != "ingress":
                continue
            other = owners.setdefault((protocol, number), service)
            if other is not service:
                problems[ProblemKey("port", f"{number}/{protocol}")] = (
                    f"port {number}/{protocol} belongs to services {other.name} and {service.name}"
                )
    return problems


def _describe_owner(endpoint: EndpointSnapshot) -> str:
    return f"{endpoint.name} on {endpoint.node}"
