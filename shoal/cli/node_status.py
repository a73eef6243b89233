"""Asks each node whether it is connected to etcd, and which other nodes it considers alive."""

import asyncio
from collections.abc import Sequence
from ipaddress import ip_address
from typing import Any

from shoal.cluster.connections import connect_node, timeout_for_many
from shoal.cluster.record import NodeEntry
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.status import NodeStatus

TIMEOUT_S = 1.0


def query_statuses(entries: Sequence[NodeEntry]) -> dict[str, NodeStatus | None]:
    """Query all nodes at once, and return their answers by name; None for a node that does not respond."""
    return asyncio.run(_query_statuses(entries))


def node_statuses(
    entries: Sequence[NodeEntry], statuses: dict[str, NodeStatus | None] | None = None
) -> dict[str, dict[str, Any]]:
    """Return a dict with the status of each node, by name. Without ``statuses``, query the nodes first.

    ``role`` is the node's swarm role. ``store`` is "connected" or "away" (disconnected from etcd), and
    ``store_since_s`` says for how long. ``revision`` is the last etcd revision that the node has seen.
    ``seen_by`` lists the other nodes that consider it alive. ``open`` lists its published ports that this
    machine can reach. For a node that does not respond, only ``seen_by`` is known.
    """
    statuses = statuses or query_statuses(entries)
    answers = {name: status for name, status in statuses.items() if status is not None}
    here = {entry.config.name for entry in entries if not entry.is_remote}
    seen = {name: {member.name for member in answer.members} for name, answer in answers.items()}
    return {
        name: _status_json(name, status, seen)
        | {"open": _reachable_ports(status, is_here=name in here) if status else []}
        | {"fast_path": _fast_path_json(status)}
        for name, status in statuses.items()
    }


async def _query_statuses(entries: Sequence[NodeEntry]) -> dict[str, NodeStatus | None]:
    async def query_node(entry: NodeEntry) -> NodeStatus | None:
        if entry.state == "silent" or not (
            entry.is_remote or entry.is_alive
        ):  # another node may have its address now
            return None
        try:
            async with connect_node(entry.config, timeout_for_many(TIMEOUT_S, len(entries))) as client:
                return await client.fetch_status()
        except NodeUnreachable, NodeError:
            return None

    statuses = await asyncio.gather(*(query_node(entry) for entry in entries))
    return {entry.config.name: status for entry, status in zip(entries, statuses, strict=True)}


def _status_json(name: str, status: NodeStatus | None, seen: dict[str, set[str]]) -> dict[str, Any]:
    seen_by = [other for other, members in seen.items() if other != name and name in members]
    if status is None:
        return {"store": None, "store_since_s": None, "revision": None, "seen_by": seen_by}
    return {
        "role": status.role,
        "store": "connected" if status.store_connected else "away",
        "store_since_s": round(status.store_since_ago_s, 1),
        "revision": status.revision,
        "ineffective_changes": list(status.ineffective_changes),
        "broker_problem": status.broker_problem,
        "seen_by": seen_by,
    }


def _fast_path_json(status: NodeStatus | None) -> dict[str, str] | None:
    if status is None or not status.fast_path:
        return None
    return {"state": status.fast_path, "reason": status.fast_path_reason}


def _reachable_ports(status: NodeStatus, *, is_here: bool) -> list[dict[str, Any]]:
    """List the published ports of a node that are reachable from this machine, with one address each.

    Loopback addresses are skipped unless ``is_here`` says that the node runs on this machine.
    """
    found: dict[tuple[str, str, int], dict[str, Any]] = {}
    for port in status.open_ports:
        if is_here or not ip_address(port.address).is_loopback:
            shown = {"address": port.address, "port": port.number, "protocol": port.protocol}
            shown["container"] = f"{status.name}/{port.container}"
            found.setdefault((port.container, port.protocol, port.number), shown)
    return list(found.values())
