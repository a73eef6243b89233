"""Gives the active partitions back to a host that was dead or frozen, since they lie in the network."""

from functools import partial

from shoal.cli.node_calls import call_node, try_node_calls
from shoal.cluster.record import ClusterError, require_running_cluster
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.chaos.table import ActiveFault
from shoal.node.edge.grpc.client import NodeClient
lazy from shoal.scenario.schema.injections import scope_in_partition

ASKED_MAX = 8
"""Every host knows each partition, so a few are enough, even if some have just started too."""


def return_partitions(name: str, host: str) -> list[str]:
    """Inject each partition that other hosts know and ``host`` lacks, and return a sentence for each."""
    cluster = require_running_cluster(name)
    own = cluster.node_by_name(host)
    others = [entry for entry in cluster.nodes if entry is not own and not entry.why_not_running()]
    ask = partial(NodeClient.list_active_faults, with_witnessed=True)
    known, *answers = try_node_calls([(entry, ask) for entry in (own, *others[:ASKED_MAX])])
    partitions: dict[str, ActiveFault] = {}
    for answer in answers:
        if not isinstance(answer, ClusterError):
            partitions |= {seen.fault.id: seen for seen in answer if seen.fault.scope.cuts}
    if not isinstance(known, ClusterError):
        for seen in known:
            partitions.pop(seen.fault.id, None)
    sentences, hosts = [], [entry.config.name for entry in cluster.nodes]
    for identity, seen in partitions.items():
        scope = scope_in_partition(host, seen.fault.scope.cuts, hosts)
        injection = FaultInjectionRequest(seen.fault.kind, scope, seen.remaining_s, identity)
        try:
            injected = call_node(own, partial(NodeClient.inject_fault, injection=injection))
        except ClusterError as error:
            sentences.append(f"Partition {identity} is not active on {error}.")
            continue
        if injected.cuts_store:
            sentences.append(f"Partition {identity} still cuts {host} off from a majority of the managers.")
        elif not scope.is_witness:
            sentences.append(f"Partition {identity} is still active on {host}.")
    return sentences
