"""Turns the nodes' totals of bytes and drops into the samples of the plots, which all have the same length.

Nodes are polled at different moments. So what a total has gained is spread evenly over the time since its
last reading, and a sample is recorded once every node has been read after its end.
"""

import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from msgspec.structs import replace

from shoal.node.model.flows import FlowCounts, FlowKind, FlowTotal, FlowTotals
from shoal.web.journal import SAMPLES_MAX, ClusterEventJournal

FLOWS_MAX = 100
"""A sample keeps so many ports and pairs, the busiest ones."""
WAYS_MAX = 20_000
"""The senders of so many ways from a balancer to a task are remembered, those that were used last."""


class Sampling(NamedTuple):
    """How the flows of a cluster are sampled."""

    step_s: float
    timeout_s: float = math.inf
    """How long a sample waits for a node, before it is given up."""


def subject_key(kind: FlowKind, one: str, other: str = "") -> str:
    """Return the name under which the journal has both directions of a link, a port or a pair."""
    return " ".join((kind, *sorted((one, other))))


type _Direction = tuple[str, bool]
"""A subject, and whether the bytes go from the second end of its key to the first."""


class _Reading(NamedTuple):
    at: float
    totals: FlowTotals


@dataclass(slots=True)
class _Sample:
    flows: dict[str, list[float]] = field(default_factory=dict)
    """By subject: the bytes from the first end of its key to the second, those back, and the drops."""
    arrived: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))
    """By way from a balancer to a task: the bytes that have arrived, and whose sender is hidden."""
    sent: dict[str, dict[_Direction, float]] = field(default_factory=dict)
    """By the same ways: whose bytes the balancer has sent."""
    is_partial: bool = False
    """Whether only the links are known."""
    is_unknown: bool = False

    def add(self, direction: _Direction, size: float, drops: float = 0.0) -> None:
        subject, is_back = direction
        amounts = self.flows.setdefault(subject, [0.0, 0.0, 0.0])
        amounts[is_back] += size
        amounts[2] += drops


class LoadRecorder:
    """Records the samples of throughput and drops. A time that was not measured gets none."""

    def __init__(self, journal: ClusterEventJournal, sampling: Sampling) -> None:
        self._journal, (self._step_s, self._timeout_s) = journal, sampling
        self._readings: dict[tuple[str, str], _Reading] = {}
        """By node, and by the part of it that counts."""
        self._samples: dict[int, _Sample] = {}
        self._next: int | None = None
        """The number of the first sample that is not recorded yet."""
        self._senders: dict[str, dict[_Direction, float]] = {}
        """For each way, what was sent on it in the latest sample that has anything."""
        self._unclaimed: dict[str, float] = {}
        """What has arrived in the latest sample, on ways whose senders were not known yet."""

    def record_counts(self, node: str, counts: FlowCounts) -> None:
        """Take the totals that a node has just sent."""
        now = self._journal.now
        if self._next is None:
            self._next = math.ceil(now / self._step_s)
        before = self._readings.get((node, "switchboard"))
        is_starting = counts.fast_path is not None and (node, "fast path") not in self._readings
        if before is not None and (counts.is_partial or is_starting):
            for sample, _ in self._samples_between(before.at, now):
                sample.is_partial = True
        self._take((node, "switchboard"), counts.switchboard)
        if counts.fast_path is None:
            self._readings.pop((node, "fast path"), None)
        else:
            self._take((node, "fast path"), counts.fast_path)
        self._record_complete_samples()

    def forget_node(self, node: str, *, may_send: bool) -> None:
        """Stop waiting for a node. If it ``may_send`` still, the time since its last reading is unknown."""
        for key in [key for key in self._readings if key[0] == node]:
            last = self._readings.pop(key)
            if may_send:
                self._mark_unknown(last.at, self._journal.now)

    def _take(self, key: tuple[str, str], totals: FlowTotals) -> None:
        before, at = self._readings.get(key), self._journal.now - totals.age_s
        if before is not None and before.totals.since != totals.since:
            self._mark_unknown(before.at, at)
        elif before is not None:
            at = max(at, before.at)
            earlier = {_identify(total): total for total in before.totals.totals}
            shares = list(self._samples_between(before.at, at))
            for total in totals.totals:
                old = earlier.get(_identify(total)) or replace(total, bytes=0, drops=0)
                if total != old:
                    _add_gain(shares, total, old)
        self._readings[key] = _Reading(at, totals)

    def _mark_unknown(self, since: float, until: float) -> None:
        for sample, _ in self._samples_between(since, until):
            sample.is_unknown = True

    def _samples_between(self, since: float, until: float) -> Iterator[tuple[_Sample, float]]:
        """Yield the unrecorded samples that overlap a period, each with its share of the period."""
        step_s, last = self._step_s, math.floor(until / self._step_s)
        for number in range(max(math.floor(since / step_s), self._next or 0, last - SAMPLES_MAX), last + 1):
            overlap_s = min(until, (number + 1) * step_s) - max(since, number * step_s)
            share = overlap_s / (until - since) if until > since else 1.0
            yield self._samples.setdefault(number, _Sample()), share

    def _record_complete_samples(self) -> None:
        for (node, _), reading in list(self._readings.items()):
            if reading.at < self._journal.now - self._timeout_s:
                self.forget_node(node, may_send=True)
        read_until = min((reading.at for reading in self._readings.values()), default=self._journal.now)
        end = math.floor(read_until / self._step_s)
        for number in sorted(number for number in self._samples if number < end):
            if not (sample := self._samples.pop(number)).is_unknown:
                self._record(number, sample)
        self._next = max(self._next or 0, end)

    def _credit_arrivals(self, sample: _Sample) -> None:
        """Share what has arrived on each way among the ports and pairs that have sent on it."""
        for way, sent in sample.sent.items():
            self._senders.pop(way, None)
            self._senders[way] = sent
        while len(self._senders) > WAYS_MAX:
            del self._senders[next(iter(self._senders))]
        # The task's node may have been read later than the balancer's.
        arrivals = [*self._unclaimed.items(), *sample.arrived.items()]
        self._unclaimed = {way: size for way, size in sample.arrived.items() if way not in self._senders}
        for way, size in arrivals:
            sent = self._senders.get(way, {})
            for direction, part in sent.items():
                sample.add(direction, size * part / sum(sent.values()))

    def _record(self, number: int, sample: _Sample) -> None:
        self._credit_arrivals(sample)
        flows = {key: [round(amount, 1) for amount in amounts] for key, amounts in sample.flows.items()}
        links = [key for key in flows if key.startswith("link ")]
        others = [] if sample.is_partial else sorted(flows.keys() - links, key=lambda k: (-sum(flows[k]), k))
        value = {
            "from": round(number * self._step_s, 6),
            "until": round((number + 1) * self._step_s, 6),
            "is_partial": sample.is_partial or len(others) > FLOWS_MAX,
            "flows": [[key, *flows[key]] for key in (*links, *others[:FLOWS_MAX])],
        }
        self._journal.record_event("load", value)


def _identify(total: FlowTotal) -> tuple[FlowKind, str, str, str]:
    return total.kind, total.source, total.destination, total.way


def _add_gain(shares: list[tuple[_Sample, float]], total: FlowTotal, old: FlowTotal) -> None:
    direction = subject_key(total.kind, total.source, total.destination), total.source > total.destination
    for sample, share in shares:
        size = share * (total.bytes - old.bytes)
        if not total.way:
            sample.add(direction, size, share * (total.drops - old.drops))
        elif total.kind == "way":
            sample.arrived[total.way] += size
        elif size > 0:
            sent = sample.sent.setdefault(total.way, {})
            sent[direction] = sent.get(direction, 0.0) + size
            sample.add(direction, 0.0)  # so that it can be plotted, even if nothing arrives
