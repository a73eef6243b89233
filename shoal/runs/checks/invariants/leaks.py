"""Checks that nodes release what they do not need any more: addresses, keys, ports, tasks."""

from collections.abc import Iterable, Iterator

from shoal.judge.verdict import Finding
from shoal.node.state import keys
from shoal.node.state.transactions import AUXILIARY_HOLDER, GATEWAY_HOLDER
from shoal.runs.checks.invariants.invariant import SETTLE_S, Invariant, ProblemKey, connected_fault_free_nodes
from shoal.testbed.snapshot import SwarmSnapshot

PER_NETWORK = (keys.ENDPOINTS, keys.ADDRESSES, keys.LAST_ADDRESS)


class NoResourceLeakInvariant(Invariant):
    """Compares the allocated resources with the networks, endpoints and containers that exist."""

    name = "leaks"
    description = (
        f"Addresses, keys, published ports and tasks are released within {SETTLE_S:g} s after their last use."
    )
    within_s = SETTLE_S

    def find_violations(self, snapshot: SwarmSnapshot) -> Iterable[Finding]:
        problems = dict(_leaked_addresses(snapshot))
        problems.update(_leaked_keys(snapshot))
        problems.update(_leaked_ports(snapshot))
        problems.update(_leaked_tasks(snapshot))
        return self.violations_past_grace_period(snapshot.at, problems)


def _leaked_addresses(snapshot: SwarmSnapshot) -> Iterator[tuple[ProblemKey, str]]:
    holders = {(endpoint.network, endpoint.id) for endpoint in snapshot.endpoints}
    holders |= {(network, service.id) for service in snapshot.services for network in service.addresses}
    names = {network.id: network.name for network in snapshot.networks}
    for (network, address), holder in snapshot.addresses.items():
        if network not in names:
            yield (
                ProblemKey("address", f"{network} {address}"),
                f"{address} is still taken, but its network was removed",
            )
        elif not is_gateway_or_auxiliary_holder(holder) and (network, holder) not in holders:
            yield (
                ProblemKey("address", f"{network} {address}"),
                f"{address} in network {names[network]} belongs to {holder[:12]}, which does not exist",
            )


def is_gateway_or_auxiliary_holder(holder: str) -> bool:
    """Return whether the address is for the gateway of a network, or was reserved by the user."""
    return holder == GATEWAY_HOLDER or holder.startswith(AUXILIARY_HOLDER)


def _leaked_keys(snapshot: SwarmSnapshot) -> Iterator[tuple[ProblemKey, str]]:
    if snapshot.keys is None:
        return
    for key in snapshot.keys:
        for prefix in PER_NETWORK:
            network = key.removeprefix(prefix).partition("/")[0]
            if key.startswith(prefix) and keys.NETWORKS + network not in snapshot.keys:
                yield ProblemKey("key", key), f"the store still has {key}, but its network was removed"


def _leaked_ports(snapshot: SwarmSnapshot) -> Iterator[tuple[ProblemKey, str]]:
    for node in connected_fault_free_nodes(snapshot):
        for protocol, port in sorted({*node.ports} - {*node.published}):
            yield (
                ProblemKey("port", f"{node.name} {port}"),
                f"port {port}/{protocol} of {node.name} is taken, but no running container publishes it",
            )


def _leaked_tasks(snapshot: SwarmSnapshot) -> Iterator[tuple[ProblemKey, str]]:
    for node in snapshot.nodes.values():
        for name in node.leaked_tasks:
            yield (
                ProblemKey("task", f"{node.name} {name}"),
                f"task {name} still runs on {node.name}, but nothing needs it",
            )
