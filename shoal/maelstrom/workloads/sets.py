"""broadcast and g-set: every value that a node has acknowledged must eventually be on all nodes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from shoal.judge.history import Operation, Outcome, answered
from shoal.judge.values import key_of, moment, short
from shoal.judge.verdict import Finding
from shoal.maelstrom.messages import Body
from shoal.maelstrom.workloads.topologies import TOPOLOGIES
from shoal.maelstrom.workloads.workload import Judgement, Request, Workload, field_of, listed, unjudged


class GrowingSet(Workload):
    """The g-set workload: clients add elements and read the whole set."""

    has_last_requests = True

    add_type = "add"
    element_field = "element"
    elements_field = "value"

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._next = 0
        self._has_read: set[str] = set()
        """The clients that have completed their final read."""

    def next_request(self, client: str) -> Request:
        if self.rng.random() < 0.5:
            return self._read("read")
        element = self._next
        self._next += 1
        return Request("add", {"type": self.add_type, self.element_field: element}, argument=element)

    def follow_up(self, client: str, request: Request, answer: Any) -> None:
        if request.function == "last read":
            self._has_read.add(client)

    def last_request(self, client: str) -> Request | None:
        return None if client in self._has_read else self._read("last read")

    def _read(self, function: str) -> Request:
        def elements(answer: Body) -> list[Any]:
            found: list[Any] = field_of(answer, self.elements_field, list)
            return found

        return Request(function, {"type": "read"}, read_answer=elements)

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        """Check for invented, refused, duplicated and lost elements, and measure propagation time."""
        adds = {_key(one.argument): one for one in operations if one.function == "add"}
        reads = answered(operations, "read") + answered(operations, "last read")
        seen = {id(one): _keys(one.result) for one in reads}
        last_reads = answered(operations, "last read")
        findings = (*_wrong_element(adds, reads, seen), *_lost(adds, last_reads, seen))
        return replace(
            _spread(adds, reads, seen), findings=findings, undecided=unjudged(operations, "add", "last read")
        )


class Broadcast(GrowingSet):
    """The broadcast workload: g-set with other field names, plus a `topology` request to each node."""

    add_type = "broadcast"
    element_field = "message"
    elements_field = "messages"

    def preparation(self) -> Request:
        """Return the `topology` request, which lists the neighbours of each node."""
        topology = TOPOLOGIES[self.options.topology](self.options.nodes)
        return Request("topology", {"type": "topology", "topology": topology})


Key = int | str
"""An integer, or the canonical JSON of any other element: in Python, 1 equals 1.0 and True."""
Adds = dict[Key, Operation]
"""The add operation of each element."""
Seen = dict[int, list[Key]]
"""The elements that each read returned, keyed by the id() of the operation."""


def _key(element: object) -> Key:
    return element if type(element) is int else key_of(element)


def _keys(elements: list[Any]) -> list[Key]:
    """Return the keys of a read. A long run reads millions of elements, and a right answer needs no copy."""
    return elements if set(map(type, elements)) <= {int} else list(map(_key, elements))


def _wrong_element(adds: Adds, reads: list[Operation], seen: Seen) -> Iterator[Finding]:
    """Find the first element that was never added, whose add was refused, or that a read returns twice."""
    allowed = {key for key, one in adds.items() if one.outcome is not Outcome.FAILED}
    for read in reads:
        if len(allowed.intersection(seen[id(read)])) == len(read.result):
            continue
        once: set[Key] = set()
        for element, key in zip(read.result, seen[id(read)], strict=True):
            shows = f"{read.server} shows {short(element)} at {moment(read.end)}"
            if key not in adds:
                yield Finding("invented value", f"{shows}, but no client has ever sent it", read.end, (read,))
                return
            if adds[key].outcome is Outcome.FAILED:
                reason = f"{shows}, but {adds[key].server} had refused it"
                yield Finding("refused value", reason, read.end, (adds[key], read))
                return
            if key in once:
                yield Finding("doubled value", f"{shows} twice in one answer", read.end, (read,))
                return
            once.add(key)


def _lost(adds: Adds, last_reads: list[Operation], seen: Seen) -> Iterator[Finding]:
    """Find elements that were acknowledged or appear in some final read, but are missing on a node."""
    expected = {key: one for key, one in adds.items() if one.outcome is Outcome.OK}
    for read in last_reads:
        expected |= {key: adds[key] for key in seen[id(read)] if key in adds}
    missing = {read.server: expected.keys() - set(seen[id(read)]) for read in last_reads}
    if not any(missing.values()):
        return
    end = last_reads[0].end
    if everywhere := set.intersection(*missing.values()):
        gone = sorted((expected[key] for key in everywhere), key=lambda one: one.end)
        reason = (
            f"{len(gone):,} accepted values are on no node any more: "
            f"{listed([one.argument for one in gone])}; {gone[0].server} had accepted "
            f"{short(gone[0].argument)} at {moment(gone[0].end)}"
        )
        yield Finding("lost value", reason, end, tuple(gone[:1]))
        return
    node, lost = max(missing.items(), key=lambda item: len(item[1]))
    gone = sorted((expected[key] for key in lost), key=lambda one: one.begin)
    others = sum(bool(keys) for keys in missing.values()) - 1
    reason = (
        f"{node} has never got {len(gone):,} of {len(expected):,} values: "
        f"{listed([one.argument for one in gone])}; {gone[0].server} got {short(gone[0].argument)} "
        f"from a client at {moment(gone[0].begin)}" + (f"; {others} more nodes lack values" if others else "")
    )
    yield Finding("missing value", reason, end, tuple(gone[:1]))


def _spread(adds: Adds, reads: list[Operation], seen: Seen) -> Judgement:
    """Measure how long after its acknowledgement each element was still missing from some read."""
    known = {key: one.end for key, one in adds.items() if one.outcome is Outcome.OK}
    last_absent = dict.fromkeys(known, 0.0)
    never_absent = set(known)
    for read in sorted(reads, key=lambda one: one.begin, reverse=True):
        absent = never_absent.difference(seen[id(read)])
        never_absent -= absent
        last_absent |= dict.fromkeys(absent, read.begin)
    times = sorted(max(0.0, last_absent[key] - at) for key, at in known.items())
    if not times:
        return Judgement()
    half, most = times[len(times) // 2], times[min(len(times) - 1, len(times) * 95 // 100)]
    text = f"median {half:.2f} s, 95% {most:.2f} s, longest {times[-1]:.2f} s"
    return Judgement(figures={"until all reads show a value": text}, measures={"spread_s": times[-1]})
