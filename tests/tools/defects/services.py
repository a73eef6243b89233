"""Deliberate defects of the leader's decisions about services."""

from contextlib import ExitStack
from typing import Any

from shoal.kvstore.store import Transaction
from shoal.node.containers.instances import ContainerInstance
from shoal.node.services import secret_access, service_changes
from shoal.node.services.orchestrator import draft, filters, plan, restarts
from shoal.node.stack.translation.back_ends import BalancerBackendPool
from shoal.node.state.view import View
from tests.tools.defects.planting import defect, nothing, swap


@defect("services")
def leader_without_compare(stack: ExitStack) -> None:
    """A manager changes tasks without a check that it still leads."""

    def make(transaction: Any) -> Any:
        def careless(self: draft.PendingTaskChanges, leader: Any) -> Transaction:
            return Transaction((), transaction(self, leader).operations)

        return careless

    swap(stack, draft.PendingTaskChanges, "as_transaction", make)


@defect("services")
def ended_tasks_stay(stack: ExitStack) -> None:
    """The leader does not replace tasks that have ended."""
    swap(stack, restarts, "_replace_task", lambda _: nothing)


@defect("services")
def constraints_forgotten(stack: ExitStack) -> None:
    """Tasks run on any node, whatever constraints their service has."""
    for module in (filters, plan, restarts):
        swap(stack, module, "meets_constraints", lambda _: lambda *_: True)


@defect("services")
def port_without_a_look(stack: ExitStack) -> None:
    """Two services can publish the same port."""
    swap(stack, service_changes, "check_ports", lambda _: nothing)


@defect("services")
def secrets_for_everybody(stack: ExitStack) -> None:
    """Every node of the swarm can read every secret."""

    def make(_: Any) -> Any:
        def generous(view: View) -> Any:
            nodes = {node.id: node for node in view.nodes.values() if node.public_key}
            return dict.fromkeys(view.services.secrets, nodes)

        return generous

    swap(stack, secret_access, "_authorized_nodes_by_secret", make)


@defect("services")
def secrets_stay_in_memory(stack: ExitStack) -> None:
    """A node does not forget the secrets of a task that has ended."""

    def make(slot: Any) -> Any:
        def keep(instance: ContainerInstance, files: Any) -> None:
            if files or not hasattr(instance, "private_files"):
                slot.__set__(instance, files)

        return property(slot.__get__, keep)

    swap(stack, ContainerInstance, "private_files", make)


@defect("services")
def dead_back_ends_stay(stack: ExitStack) -> None:
    """Balancers go on sending connections to tasks that have ended."""

    def make(remove: Any) -> Any:
        def forgetful(self: BalancerBackendPool, address: bytes) -> None:
            self.add_or_update(address, takes_new=True)

        return forgetful

    swap(stack, BalancerBackendPool, "remove", make)
