"""Records when each fault began and ended on each node, by the node's own times and not by those of polls."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

from shoal.node.chaos.kinds import Plane
from shoal.node.chaos.table import ActiveFault
from shoal.scenario.schema.fault_text import describe_active_fault
from shoal.web.journal import ClusterEventJournal

_ETCD = "etcd"
_HITS_NO_TRAFFIC: dict[str, Any] = {"cuts": False, "direction": "both"} | dict.fromkeys(
    ("peers", "planes", "networks", "containers", "to", "hosts"), ()
)


class FaultRecorder:
    """Keeps the journal's records of faults in step with what the nodes report."""

    def __init__(self, journal: ClusterEventJournal) -> None:
        self._journal = journal
        self._polled_at: dict[str, float] = {}

    def record_poll(self, node: str, faults: Sequence[ActiveFault], at: float) -> None:
        """Take a node's answer of the time ``at``: the faults that have ended, and then the active ones."""
        # An answer takes a while, so its times are a little late. They must stay in order all the same.
        earliest, self._polled_at[node] = self._polled_at.get(node, -math.inf), at
        unreported = self._faults_of(node)
        for seen in faults:
            if seen.fault.is_hidden:
                continue
            key = f"{seen.fault.id}/{node}"
            if unreported.pop(key, None) is None:
                began = max(earliest, at - seen.age_s)
                self._journal.record_state("fault", key, _fault_json(node, seen, at), began)
            if seen.remaining_s <= 0:
                self._journal.record_state("fault", key, None, max(earliest, at + seen.remaining_s))
        for key, fault in unreported.items():  # the node has restarted, or too many faults have ended
            self._journal.record_state("fault", key, None, min(at, fault["ends"]))

    def record_expiry(self, node: str) -> None:
        """End the faults whose time is up, on a node that does not answer."""
        for key, fault in self._faults_of(node).items():
            if fault["ends"] <= self._journal.now:
                self._journal.record_state("fault", key, None, fault["ends"])

    def record_death(self, node: str, at: float) -> None:
        """End all faults of a node that has died."""
        at = max(at, self._polled_at.get(node, at))
        for key, fault in self._faults_of(node).items():
            self._journal.record_state("fault", key, None, min(at, fault["ends"]))

    def record_lost_members(self, back_at: Mapping[int, float]) -> None:
        """Take the members of the store that a fault has killed, each with the time of its return."""
        ended = self._faults_of(_ETCD)
        for member, ends in back_at.items():
            identity = f"member-{member}"
            if ended.pop(identity, None) is None:
                fault = {"id": identity, "node": _ETCD, "text": f"member {member} is down", "ends": ends}
                self._journal.record_state("fault", identity, fault | _HITS_NO_TRAFFIC)
        for identity in ended:
            self._journal.record_state("fault", identity, None)

    def _faults_of(self, node: str) -> dict[str, Any]:
        faults = self._journal.latest_values_by_key("fault")
        return {key: fault for key, fault in faults.items() if fault["node"] == node}


def _fault_json(node: str, seen: ActiveFault, now: float) -> dict[str, Any]:
    kind, scope = seen.fault.kind, seen.fault.scope
    cuts = kind.is_steady_cut and not scope.is_witness
    return {
        "id": seen.fault.id,
        "node": node,
        "text": describe_active_fault(seen, in_words=True),
        "cuts": cuts and not (Plane.CONTAINERS not in scope.planes and scope.selects_packets),
        "peers": scope.peers,
        "direction": scope.direction,
        "planes": scope.planes,
        "networks": scope.networks,
        "containers": scope.containers,
        "to": scope.to,
        "hosts": scope.hosts,
        "ends": round(now + seen.remaining_s, 3),
    }
