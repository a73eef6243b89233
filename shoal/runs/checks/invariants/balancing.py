"""Checks that balancers send connections to running tasks."""

from collections.abc import Iterable

from shoal.runs.checks.invariants.invariant import SETTLE_S, PeerEntriesInvariant, ProblemKey
from shoal.testbed.snapshot import NodeSnapshot, SwarmSnapshot


class BalancerBackendsInvariant(PeerEntriesInvariant):
    """Checks each node's load balancer backends, which it derives from its own view, against the store."""

    name = "balanced"
    description = (
        "Behind the address and the published ports of a service are its running tasks, and nothing else, "
        f"within {SETTLE_S:g} s."
    )
    within_s = SETTLE_S

    def compare_entries(
        self, snapshot: SwarmSnapshot, nodes: Iterable[NodeSnapshot]
    ) -> dict[ProblemKey, str]:
        running = _running_task_addresses(snapshot)
        networks = {network.id: network.name for network in snapshot.networks}
        mismatches = {}
        for node in nodes:
            for network, services in node.back_ends.items():
                where = f"{node.name}, network {networks.get(network, network[:12])}"
                for service, known in services.items():
                    right = running.get((network, service), set())
                    if set(known) != right:
                        mismatches[
                            ProblemKey("back ends", f"{where} {service} {sorted(known)} {sorted(right)}")
                        ] = (
                            f"{where}: connections to {service} go to {', '.join(known) or 'no task'} "
                            f"instead of {', '.join(sorted(right)) or 'no task'}"
                        )
        return mismatches


def _running_task_addresses(snapshot: SwarmSnapshot) -> dict[tuple[str, str], set[str]]:
    """Return the addresses of all running tasks on living nodes, by network and name of the service."""
    tasks = {task.id: task for task in snapshot.tasks if task.state == "running"}
    addresses: dict[tuple[str, str], set[str]] = {}
    for endpoint in snapshot.endpoints:
        task = tasks.get(endpoint.task)
        if task is not None and endpoint.node in snapshot.members:
            addresses.setdefault((endpoint.network, task.service_name), set()).add(endpoint.address)
    return addresses
