"""Removes, promotes, demotes and labels nodes of the swarm.

The rules are those of swarmkit (manager/controlapi/node.go). The endpoints of a removed node are released,
and it gets no new ones (node/state/transactions.py).
"""

from collections.abc import Iterator, Sequence

import msgspec

from shoal.kvstore.store import Compare, Delete, Put, Transaction

from ..errors import NotFound, Unavailable
from ..model.facts import SwarmNodeWithStatus
from ..model.member import FormerNode, NodeRecord, NodeSpec
from ..model.network import EndpointRecord
from ..state import keys, swarm_errors
from ..state.codec import encode
from ..state.view import View


def check_node_removable(node: SwarmNodeWithStatus, *, force: bool) -> None:
    """Raise InvalidParameter if the node to remove is a manager, or is alive and ``force`` is not set."""
    begin = f"node {node.record.id}"
    if node.record.role == "manager":
        raise swarm_errors.failed_precondition_error(
            f"{begin} is a cluster manager and is a member of the raft cluster. "
            "It must be demoted to worker before removal"
        )
    if node.member is not None and not force:
        raise swarm_errors.failed_precondition_error(f"{begin} is not down and can't be removed")


def refuse_manager_leave(nodes: Sequence[SwarmNodeWithStatus]) -> None:
    """Raise the Unavailable error for a manager that leaves without `--force`.

    ``nodes`` lists the swarm's nodes; it is empty if there is no leader (moby: daemon/cluster/swarm.go).
    """
    managers = [node for node in nodes if node.record.role == "manager"]
    reachable = sum(node.member is not None for node in managers)
    text = "You are attempting to leave the swarm on a node that is participating as a manager. "
    if managers and reachable - 2 <= len(managers) - reachable:
        if len(managers) == 1:
            raise Unavailable(
                text + "Removing the last manager erases all current state of the swarm. "
                "Use `--force` to ignore this message. "
            )
        text += (
            f"Removing this node leaves {reachable - 1} managers out of {len(managers)}. "
            "Without a Raft quorum your swarm will be inaccessible. "
        )
    raise Unavailable(
        text + "The only way to restore a swarm that has lost consensus is to reinitialize it with "
        "`--force-new-cluster`. Use `--force` to suppress this message."
    )


def check_node_update(
    nodes: Sequence[SwarmNodeWithStatus], target: SwarmNodeWithStatus, version: int, spec: NodeSpec
) -> None:
    """Reject a node update that is stale or would lose the quorum. Raises InvalidParameter, Failed."""
    if spec.role == "worker" and target.record.role == "manager":
        managers = [node for node in nodes if node.record.role == "manager"]
        if len(managers) == 1:
            raise swarm_errors.failed_precondition_error("attempting to demote the last manager of the swarm")
        reachable = sum(node.member is not None for node in managers if node.record.id != target.record.id)
        if reachable < (len(managers) - 1) // 2 + 1:
            raise swarm_errors.failed_precondition_error(
                "can't remove member from the raft: this would result in a loss of quorum"
            )
    if version != target.version:
        raise swarm_errors.unknown_error(swarm_errors.OUT_OF_SEQUENCE)


def node_record_key(view: View, record: NodeRecord) -> str:
    """Return the key of a node's record."""
    return keys.FORMER_NODES + record.id if record.id in view.former_nodes else keys.NODES + record.name


def remove_node(view: View, record: NodeRecord) -> Transaction:
    """Build the transaction that deletes a node's records; it is empty if they are gone already."""
    node, member = node_record_key(view, record), keys.MEMBERS + record.name
    if not view.revision_of_key(node):
        return Transaction()
    gone = (node,) if record.id in view.former_nodes else (node, member)
    return Transaction(
        tuple(Compare(key, view.revision_of_key(key)) for key in gone), tuple(Delete(key) for key in gone)
    )


def update_node(view: View, record: NodeRecord, spec: NodeSpec) -> Transaction:
    """Build the transaction that sets a node's role, availability and labels. Raises NotFound."""
    key = node_record_key(view, record)
    if record.id in view.former_nodes:
        former = FormerNode(id=record.id, record=_node_record_with_spec(view.former_nodes[record.id], spec))
        return Transaction((Compare(key, view.revision_of_key(key)),), (Put(key, encode(former)),))
    if record.name not in view.nodes:
        raise NotFound(f"node {record.name} not found")
    changed = _node_record_with_spec(view.nodes[record.name], spec)
    return Transaction((Compare(key, view.revision_of_key(key)),), (Put(key, encode(changed)),))


def _node_record_with_spec(record: NodeRecord, spec: NodeSpec) -> NodeRecord:
    return msgspec.structs.replace(record, role=spec.role, availability=spec.availability, labels=spec.labels)


def demote_other_managers(view: View, identity: str) -> Transaction:
    """Build the transaction that demotes all managers except the node with the id ``identity``.

    It implements `docker swarm init --force-new-cluster`.
    """
    nodes = (*view.nodes.values(), *view.former_nodes.values())
    others = [record for record in nodes if record.role == "manager" and record.id != identity]
    steps = [
        update_node(view, node, NodeSpec(role="worker", availability=node.availability, labels=node.labels))
        for node in others
    ]
    return Transaction(
        tuple(compare for step in steps for compare in step.compares),
        tuple(operation for step in steps for operation in step.operations),
    )


def endpoints_of_removed_nodes(view: View) -> Iterator[EndpointRecord]:
    """Return the endpoints of nodes that no longer belong to the swarm."""
    if view.nodes_with_endpoints() <= view.nodes.keys():
        return iter(())
    # A node whose record cannot be read still belongs to the swarm.
    removed = sorted(
        node for node in view.nodes_with_endpoints() if not view.revision_of_key(keys.NODES + node)
    )
    return (endpoint for node in removed for endpoint in view.endpoints_on_node(node).values())
