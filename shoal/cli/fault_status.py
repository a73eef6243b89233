"""Shows the active faults of a cluster in `shoal status`."""

import errno
import time
from collections.abc import Mapping
from typing import Any

from shoal.cluster.record import Cluster, ClusterError
from shoal.node.keeper.disk.fault_files import DiskFault, read_active_faults
from shoal.node.model.status import NodeStatus
lazy from shoal.cli.node_calls import try_node_calls
lazy from shoal.node.chaos.durations import span
lazy from shoal.node.chaos.table import ActiveFault
lazy from shoal.scenario.schema.fault_text import (
    CUT_WHILE_AWAY,
    NO_MAJORITY,
    describe_active_fault,
    with_site_names,
)

COLUMNS = ("FAULT", "ON", "WHAT", "SECONDS LEFT")


def faults_json(cluster: Cluster, statuses: Mapping[str, NodeStatus | None]) -> list[dict[str, Any]]:
    """Return the key "faults" of `shoal status --json`. It asks only the hosts that have one."""
    having = [entry for entry in cluster.nodes if (status := statuses[entry.config.name]) and status.faults]
    parts: dict[str, list[tuple[str, ActiveFault]]] = {}
    if having:
        calls = [(entry, lambda client: client.list_active_faults(with_witnessed=True)) for entry in having]
        for entry, answer in zip(having, try_node_calls(calls), strict=True):
            if isinstance(answer, ClusterError):
                continue  # it has just stopped, and the table of hosts will say so
            for seen in answer:
                parts.setdefault(seen.fault.id, []).append((entry.config.name, seen))
    faults = [_fault_json(cluster, identity, seen_by) for identity, seen_by in parts.items()]
    for member, back_at in cluster.lost_members.items():
        faults.append(_without_id("StoreMemberLost", [], f"member {member} of the store is down", back_at))
    for entry in cluster.nodes:
        if entry.is_remote:
            continue
        for fault in read_active_faults(entry.config.directory):
            faults.append(_without_id("Disk", [entry.config.name], _describe_disk(fault), fault.until))
    return faults


def _without_id(kind: str, nodes: list[str], what: str, until: float) -> dict[str, Any]:
    """Return a fault that no host has in its table."""
    return {
        "id": "",
        "kind": kind,
        "parts": [{"nodes": nodes, "what": what}],
        "without_majority": [],
        "remaining_s": round(max(0.0, until - time.time()), 3),
    }


def _describe_disk(fault: DiskFault) -> str:
    effects = [f"fsync takes {span(fault.delay_s)} longer"] if fault.delay_s else []
    if fault.error:
        effects.append("the disk is full" if fault.error == errno.ENOSPC else "the disk fails")
    return f"{' and '.join(effects)}, in {', '.join(fault.volumes) or 'all data folders'}"


def _fault_json(cluster: Cluster, identity: str, seen_by: list[tuple[str, ActiveFault]]) -> dict[str, Any]:
    nodes_by_text: dict[str, list[str]] = {}
    for node, seen in seen_by:
        if not seen.fault.scope.is_witness:
            text = describe_active_fault(seen, in_words=True, topology=cluster.topology)
            nodes_by_text.setdefault(text, []).append(node)
    first = seen_by[0][1].fault
    if not nodes_by_text:  # the hosts that drop its packets are dead, and get it back when they start
        nodes_by_text[CUT_WHILE_AWAY] = [host for cut in first.scope.cuts for host in cut.hosts]
    return {
        "id": identity,
        "kind": type(first.kind).__name__,
        "parts": [{"nodes": nodes, "what": text} for text, nodes in nodes_by_text.items()],
        "without_majority": [node for node, seen in seen_by if seen.cuts_store],
        "remaining_s": round(max(seen.remaining_s for _, seen in seen_by), 3),
    }


def fault_table_rows(gathered: dict[str, Any]) -> list[tuple[object, ...]]:
    """Return a row for each part of each fault in the data of `shoal status --json`."""
    sites = {site["name"]: site["hosts"] for site in gathered["sites"]}
    rows: list[tuple[object, ...]] = []
    for fault in gathered["faults"]:
        parts = [(part["nodes"], part["what"]) for part in fault["parts"]]
        if fault["without_majority"]:
            parts.append((fault["without_majority"], NO_MAJORITY))
        for nodes, text in parts:
            is_all = len(nodes) == len(gathered["nodes"]) > 1
            hosts = "all hosts" if is_all else ", ".join(with_site_names(nodes, sites))
            rows.append((fault["id"] or "-", hosts or "-", text, f"{fault['remaining_s']:.0f}"))
    return rows
