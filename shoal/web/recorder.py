"""Converts polled node states into the events that the live page shows, for live and simulated clusters."""

from collections import Counter
from collections.abc import Sequence
from typing import Any, Literal

from msgspec import structs

from shoal.node.chaos.table import ActiveFault
from shoal.node.datapath.drops import DropReason
from shoal.node.model.delays import DelayTotals
from shoal.node.model.flows import CountingRequest
from shoal.node.model.overview import ContainerOverview, HostOverview, Overview
from shoal.web.fault_spans import FaultRecorder
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import LoadRecorder, Sampling

State = Literal["alive", "silent", "frozen", "dead"]
RATE_S = 2.0
"""The window for packet rates. Nodes read the kernel's counters only occasionally."""
BEHIND_S = 1.0
"""A node is shown as lagging only after this long, since every node lags briefly after each change."""
LOOKUPS_S, LOOKUPS_MAX = 10.0, 20
"""In this time, a failed lookup is an event only once, and only so many different ones are."""
_STATE_TEXTS = {
    "alive": "answers again",
    "silent": "does not answer",
    "frozen": "is frozen",
    "dead": "is dead",
}
_STATUSES = {"running": "runs", "exited": "has ended"}


class NodeStateRecorder:
    """Compares each node's polled state with the previous poll, and records changes for the live page."""

    def __init__(self, journal: ClusterEventJournal, sampling: Sampling | None = None) -> None:
        """Without ``sampling``, no throughput is recorded."""
        self.journal = journal
        self._load = None if sampling is None else LoadRecorder(journal, sampling)
        self._faults = FaultRecorder(journal)
        self._changed_at: dict[str, float] = {}
        self._last: dict[str, Overview] = {}
        self._sent: Counter[str] = Counter()
        self._counted_since: float | None = None
        self._up_to_date_at: dict[str, float] = {}
        self._dropped_peers: dict[str, set[str]] = {}
        self._lookups_told_at: dict[str, float] = {}

    def advance_time(self, now: float) -> None:
        """Advance the live page's event log to the time ``now``.

        The packet rate of each network is also recomputed at regular intervals.
        """
        self.journal.advance_time(now)
        if self._counted_since is None:
            self._counted_since = now
        elif (passed_s := now - self._counted_since) >= RATE_S:
            for network in {**self.journal.latest_values_by_key("traffic"), **self._sent}:
                self.journal.record_state(
                    "traffic", network, float(f"{self._sent[network] / passed_s:.2g}") or None
                )
            self._sent, self._counted_since = Counter(), now
            self._record_lateness()

    def _record_lateness(self) -> None:
        hosts = self.journal.latest_values_by_key("host")
        alive = (last for node, last in self._last.items() if hosts[node]["state"] == "alive")
        delays = sum((overview.recent_delays for overview in alive), DelayTotals())
        self.journal.record_state("late", "all", delays.describe_lateness() or None)

    def counting_request(self, duration_s: float) -> CountingRequest | None:
        """Return what to ask of a node, so that it counts flows for this long; None if none are recorded."""
        if self._load is None:
            return None
        ports = frozenset(port.number for last in self._last.values() for port in last.host.ports)
        return CountingRequest(duration_s, ports)

    def record_polled_state(
        self,
        node: str,
        overview: Overview,
        faults: Sequence[ActiveFault],
        *,
        at: float | None = None,
        in_state_s: float = 0.0,
    ) -> None:
        """Record a node's state, faults, traffic and drops from one poll.

        ``faults`` has those that have ended since the last poll, and then the active ones. ``at`` is the time
        of the answer, if that is not now. The node is known to have been alive for ``in_state_s``.
        """
        now = self.journal.now
        if not overview.host.is_behind or node not in self._up_to_date_at:
            self._up_to_date_at[node] = now
        is_behind = now - self._up_to_date_at[node] > BEHIND_S
        host = {**structs.asdict(overview.host), "state": "alive", "is_behind": is_behind}
        self._record_host(node, host, now - in_state_s)
        self._faults.record_poll(node, faults, now if at is None else at)
        if overview.topology is not None:
            self.journal.record_state("sites", "all", overview.topology)
        if self._load is not None and overview.flows is not None:
            self._load.record_counts(node, overview.flows)
        before, self._last[node] = self._last.get(node, overview), overview
        self._record_peers(node, before, overview)
        self._record_failed_lookups(node, before, overview)
        self._sent += Counter(overview.sent) - Counter(before.sent)
        for (segment, reason), count in (_drop_counts(overview) - _drop_counts(before)).items():
            if reason != DropReason.NO_RECEIVER:  # a broadcast with no other port to go to
                network = segment.partition("/")[0]
                self.journal.record_event(
                    "drops", {"node": node, "network": network, "reason": reason, "count": count}
                )

    def _record_peers(self, node: str, before: Overview, overview: Overview) -> None:
        if before.peers == overview.peers:
            return
        dropped = self._dropped_peers.setdefault(node, set())
        gone = [peer for peer in before.peers if peer not in overview.peers]
        back = [peer for peer in overview.peers if peer in dropped]
        for peers, is_back in ((gone, False), (back, True)):
            if peers:
                self.journal.record_event("peers", {"node": node, "peers": peers, "is_back": is_back})
        self._dropped_peers[node] = dropped.union(gone).difference(back)

    def _record_failed_lookups(self, node: str, before: Overview, overview: Overview) -> None:
        if before.failed_lookups == overview.failed_lookups:
            return
        now = self.journal.now
        told = {text: at for text, at in self._lookups_told_at.items() if at > now - LOOKUPS_S}
        for failed in overview.failed_lookups:
            text = f'{failed.container} on {node} cannot look up "{failed.name}": {failed.reason}'
            if failed not in before.failed_lookups and text not in told and len(told) < LOOKUPS_MAX:
                told[text] = now
                self.journal.record_event("event", text)
        self._lookups_told_at = told

    def record_unresponsive_node(self, node: str, state: State, *, in_state_s: float = 0.0) -> None:
        """Record that a node did not respond. The page keeps showing its last known state.

        The node is known to have had this state for ``in_state_s``.
        """
        if self._load is not None:
            self._load.forget_node(node, may_send=state == "silent")
        since = self.journal.now - in_state_s
        host = self.journal.get("host", node) or structs.asdict(HostOverview())
        self._record_host(node, {**host, "state": state}, since)
        if state == "dead":
            self._faults.record_death(node, since)
        else:
            self._faults.record_expiry(node)

    def _record_host(self, node: str, host: dict[str, Any], since: float) -> None:
        before, state = self.journal.get("host", node), host["state"]
        self.journal.record_state("host", node, host)
        if before is None or before["state"] != state:
            since = self._changed_at[node] = max(since, self._changed_at.get(node, since))
            text = f"{node} {_STATE_TEXTS[state]}"
            self.journal.record_state("absent", node, None if state == "alive" else text, since)
            if before is not None:
                self.journal.record_event("event", text, since)
        if before is None or before == host:
            return
        if before["has_store"] != host["has_store"]:
            self.journal.record_event(
                "event", f"{node} {'reaches the store again' if host['has_store'] else 'has lost the store'}"
            )
        if node not in self._last:
            return  # first poll: the time of the containers' changes is unknown
        old, new = _container_statuses(before["containers"]), _container_statuses(host["containers"])
        for name in {**old, **new}:
            if (status := new.get(name, "gone")) not in (old.get(name), "created"):
                self.journal.record_event(
                    "event", f"{name} {_STATUSES.get(status, f'is {status}')} on {node}"
                )


def _container_statuses(containers: Sequence[ContainerOverview]) -> dict[str, str]:
    return {container.name: container.status for container in containers}


def _drop_counts(overview: Overview) -> Counter[tuple[str, str]]:
    return Counter({(segment, reason): count for segment, reason, count in overview.drops})
