"""Checks that a task's networks have free IP addresses for it. If not, the task waits in the state "new".

In Docker, the leader allocates a task's addresses before scheduling it (swarmkit: manager/allocator). In
Shoal, the task's node allocates them later. So the leader only counts the free addresses, and subtracts those
that assigned tasks and their nodes' load balancers are about to take.
"""

from collections.abc import Callable, Iterable
from functools import cached_property

from ..model.network import NetworkRecord
from ..model.service import RANK, TaskRecord
from ..state import ipam
from ..state.view import View
from .virtual_addresses import lacks_virtual_ip, networks_by_id


class FreeIpAddressBudget:
    """Counts the free IP addresses in each network, so the scheduler assigns no more tasks than will fit.

    ``tasks`` returns a service's tasks, including the orchestrator's uncommitted changes.
    """

    def __init__(self, view: View, tasks: Callable[[str], Iterable[TaskRecord]]) -> None:
        self._view = view
        self._tasks = tasks
        self._balanced: dict[str, set[str]] = {}
        """By network: the ids of the nodes that have a load balancer there."""

    def try_reserve_for_task(self, task: TaskRecord) -> bool:
        """Deduct the IP addresses that a task needs from its networks' free counts, and return True.

        If any of the networks has too few free addresses, deduct nothing and return False.
        """
        view = self._view
        service = view.services.by_id.get(task.service)
        if service is not None and lacks_virtual_ip(view, service):
            return False
        needed = self._needed_addresses(task)
        for network, holders in needed:
            promised = self._pending_allocations.get(network.id, set())
            count = len(promised) + len(holders - promised)
            taken = view.allocated_addresses(network.id)
            if network.is_waiting_for_subnet or ipam.count_free_addresses(network, taken, count) < count:
                return False
        for network, holders in needed:
            self._pending_allocations.setdefault(network.id, set()).update(holders)
        return True

    @cached_property
    def _pending_allocations(self) -> dict[str, set[str]]:
        """For each network id, the tasks and load balancers that are about to take an IP address there.

        A task is represented by its id, and a load balancer by the id of its node.
        """
        promised: dict[str, set[str]] = {}
        view = self._view
        living = {member.id for member in view.members.values()}
        for task in (task for service in view.services.by_id for task in self._tasks(service)):
            rank = RANK[view.services.task_status(task).state]
            if task.is_wanted and task.node in living and RANK["assigned"] <= rank <= RANK["running"]:
                for network, holders in self._needed_addresses(task):
                    promised.setdefault(network.id, set()).update(holders)
        return promised

    def _needed_addresses(self, task: TaskRecord) -> list[tuple[NetworkRecord, set[str]]]:
        """Work out which IP addresses must still be allocated before a task can run.

        Return a (network, ids) pair for each of the task's networks, with one id per missing address. The
        task's id stands for the task's own address, and the node's id for that of the node's load balancer.
        """
        ports = task.endpoint.ports if task.endpoint is not None else ()
        ingress = any(port.publish_mode != "host" for port in ports)
        joined = {endpoint.network for endpoint in self._view.services.task_endpoints(task.id).values()}
        return [
            (
                network,
                ({task.node} - self._nodes_with_balancer(network))
                | (set() if network.id in joined else {task.id}),
            )
            for network in networks_by_id(self._view, task.spec, ingress=ingress).values()
            if network.has_ipv4_ipam or network.is_waiting_for_subnet
        ]

    def _nodes_with_balancer(self, network: NetworkRecord) -> set[str]:
        if network.id not in self._balanced:
            nodes, endpoints = self._view.nodes, self._view.network_endpoints(network.id).values()
            found = {
                nodes[endpoint.node].id
                for endpoint in endpoints
                if endpoint.is_balancer and endpoint.node in nodes
            }
            self._balanced[network.id] = found
        return self._balanced[network.id]
