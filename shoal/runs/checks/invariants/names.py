"""Checks that name servers know the names of all living endpoints."""

import itertools
from collections.abc import Iterable, Iterator, Mapping

from shoal.runs.checks.invariants.invariant import SETTLE_S, PeerEntriesInvariant, ProblemKey
from shoal.testbed.snapshot import (
    SWARM,
    EndpointSnapshot,
    NodeSnapshot,
    ServiceSnapshot,
    SwarmSnapshot,
    TaskSnapshot,
)

LAN_DRIVERS = ("macvlan", "ipvlan")
Zones = dict[str, dict[str, tuple[str, ...]]]
"""Network id -> name -> sorted addresses."""


class DnsInvariant(PeerEntriesInvariant):
    """Compares each node's DNS zones with the endpoints, tasks and services in the store."""

    name = "names"
    description = (
        "A name server knows the endpoints of all living hosts in its own network, and no others, "
        f"within {SETTLE_S:g} s."
    )
    within_s = SETTLE_S

    def __init__(self) -> None:
        super().__init__()
        self._made_of: tuple[object, ...] = ()
        self._expected: Zones = {}

    def compare_entries(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        networks = {network.id: network.name for network in snapshot.networks}
        with_names = [n for n in snapshot.networks if n.scope == SWARM and n.subnets]
        zones = self._cached_expected_zones(snapshot)
        # A node's part of a swarm's macvlan or ipvlan has an id that begins with that of the swarm's.
        lans = tuple(n.id for n in snapshot.networks if n.scope == SWARM and n.driver in LAN_DRIVERS)
        mismatches: dict[ProblemKey, str] = {}
        for node in nodes:
            for identity, known in node.names.items():
                expected = zones.get(identity, {})
                names = _keep_only_expected_records(known, expected) if identity.startswith(lans) else known
                if names != expected:
                    where = f"{node.name}, network {networks.get(identity, identity[:12])}"
                    mismatches.update(_dns_record_mismatches(where, names, expected))
            joined = {endpoint.network for endpoint in node.endpoints}
            for network in with_names:
                if network.id in joined and network.id not in node.names:
                    mismatches[ProblemKey("missing zone", f"{node.name} {network.id}")] = (
                        f"{node.name} has no names for network {network.name}"
                    )
        return mismatches

    def _cached_expected_zones(self, snapshot: SwarmSnapshot) -> Zones:
        made_of = (
            snapshot.networks,
            snapshot.endpoints,
            snapshot.services,
            snapshot.tasks,
            snapshot.members,
            tuple(snapshot.nodes),
        )
        if made_of != self._made_of:
            self._made_of, self._expected = made_of, _expected_zones(snapshot)
        return self._expected


def _keep_only_expected_records(
    names: Mapping[str, tuple[str, ...]], expected: Mapping[str, tuple[str, ...]]
) -> dict[str, tuple[str, ...]]:
    """Filter the DNS records ``names`` down to the names and addresses that occur in ``expected``.

    This is needed for macvlan and ipvlan networks. A swarm snapshot does not contain the addresses of tasks
    in these networks, so their valid records would look like errors.
    """
    return {
        name: tuple(address for address in names.get(name, ()) if address in expected[name])
        for name in expected
    }


def _dns_record_mismatches(
    where: str, names: Mapping[str, tuple[str, ...]], expected: Mapping[str, tuple[str, ...]]
) -> Iterator[tuple[ProblemKey, str]]:
    for name in dict.fromkeys((*names, *expected)):
        answered, right = sorted(names.get(name, ())), sorted(expected.get(name, ()))
        if answered != right:
            yield (
                ProblemKey("wrong record", f"{where} {name} {answered} {right}"),
                f"{where}: {name} resolves to {', '.join(answered) or 'no address'} "
                f"instead of {', '.join(right) or 'no address'}",
            )


def _expected_zones(snapshot: SwarmSnapshot) -> Zones:
    """Return the DNS records that each network should have for services and live endpoints."""
    zones: dict[str, dict[str, set[str]]] = {}
    members = set(snapshot.members)
    living = members | set(snapshot.nodes)
    networks = {network.id: network for network in snapshot.networks if network.scope == SWARM}
    services = {service.id: service for service in snapshot.services}
    tasks = {task.id: task for task in snapshot.tasks}
    for endpoint in snapshot.endpoints:
        network = networks.get(endpoint.network)
        if not endpoint.addresses or endpoint.node not in (living if network is None else members):
            continue
        names: Iterable[tuple[str, str]] = itertools.product(endpoint.names, endpoint.addresses)
        if endpoint.task and network is not None:
            task = tasks.get(endpoint.task)
            is_named = task is not None and task.state == "running" and not network.ingress
            names = (
                _dns_records_of_task(endpoint, task, services.get(task.service)) if task and is_named else ()
            )
        for name, address in names:
            zones.setdefault(endpoint.network, {}).setdefault(name, set()).add(address)
    return {
        identity: {name: tuple(sorted(addresses)) for name, addresses in names.items()}
        for identity, names in zones.items()
    }


def _dns_records_of_task(
    endpoint: EndpointSnapshot, task: TaskSnapshot, service: ServiceSnapshot | None
) -> Iterator[tuple[str, str]]:
    """Yield the DNS (name, address) pairs of a task. A stopping task yields only its service's virtual IP."""
    if service is None:
        return
    virtual = service.addresses.get(endpoint.network, "")
    is_stopping = task.desired in ("shutdown", "remove") or task.leaving
    for name in (task.service_name, *task.aliases.get(endpoint.network, ())):
        if not is_stopping:
            yield f"tasks.{name}".lower(), endpoint.address
        if virtual or not is_stopping:
            yield name.lower(), virtual or endpoint.address
    if not is_stopping:
        for name in endpoint.names:
            yield name, endpoint.address
