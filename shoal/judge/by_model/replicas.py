"""Compares the final reads of replicas, to tell a replica that lags from a replica that has diverged.

A replica that lacks writes may only be slow. So the workload makes extra writes, called markers, and keeps
reading for the scenario's `settle` time. A replica that shows the markers, but still lacks older writes, has
diverged. So has a replica that has come no closer to the others in all that time.
"""

import itertools
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace

from shoal.judge.by_model.missing import confirmed_writes, written_key_value_pairs
from shoal.judge.by_model.terms import MissingWrites, Operations, WorkloadModelJudge
from shoal.judge.explanations import format_value
from shoal.judge.history import Operation, Outcome, Phase
from shoal.judge.isolation.anomalies import describe_transaction_steps
from shoal.judge.jepsen import TRANSACTION
from shoal.judge.subset_sums import SubsetSums
from shoal.judge.values import counted
from shoal.judge.verdict import Finding

type Reads = Mapping[Hashable, Operation]
"""The last read of each key in one container."""
ALLOW = "if replicas may differ, write `may_differ: true`"
STAY_APART = "stay apart"
"""The cause of the finding that replicas have come no closer."""


class ReplicaReadComparison:
    """Collects what each replica returned at the end of a workload phase, so that they can be compared.

    For each replica, it holds the last read of every key, and the confirmed writes that these reads lack.
    """

    def __init__(self, model: WorkloadModelJudge, history: Operations, phase: Phase) -> None:
        self._model = model
        self._indexed_missing = model.index_missing(history) if model.index_missing else None
        self._by_key: dict[Hashable, list[Operation]] = {}
        last: dict[str, dict[Hashable, Operation]] = {}
        for operation in history:
            keys = {key for key, _ in written_key_value_pairs(operation)}
            for key in keys or {operation.key}:
                self._by_key.setdefault(key, []).append(operation)
            if operation.phase == phase and not keys:
                read = unwrap_single_read_transaction(operation)
                last.setdefault(read.client, {})[read.key] = read
        self.answers: dict[str, Reads] = {
            name: last[name]
            for name in sorted(last)
            if all(read.outcome is Outcome.OK for read in last[name].values())
        }
        self.unanswered = sorted(last.keys() - self.answers.keys())
        self.missing = {
            name: self._writes_missing_from_replica(reads) for name, reads in self.answers.items()
        }

    def writes_missing_from_read(self, read: Operation) -> MissingWrites:
        """Return the confirmed writes to ``read.key`` that are missing from the read's result."""
        if self._indexed_missing is not None:
            return self._indexed_missing(read)
        if self._model.missing is None:
            raise ValueError("this model has no final reads")
        return self._model.missing(self._by_key.get(read.key, ()), read)

    def _writes_missing_from_replica(self, reads: Reads) -> MissingWrites:
        parts = [self.writes_missing_from_read(read) for read in reads.values()]
        if len(parts) == 1:
            return parts[0]
        writes = tuple(dict.fromkeys(write for part in parts for write in part.writes))
        return MissingWrites(len(writes), writes)

    def writes_missing_from_all_replicas(self) -> MissingWrites:
        """Return the confirmed writes that every replica lacks. At least one replica must have answered."""
        first, *others = parts = [*self.missing.values()]
        if not all(part.writes for part in parts):
            return MissingWrites(min(part.number for part in parts), (), first.doubt)
        common = set(first.writes).intersection(*(part.writes for part in others))
        return MissingWrites(len(common), tuple(write for write in first.writes if write in common))

    def count_differences(self) -> int:
        """Count the values that some replicas have and others lack, whether they were confirmed or not."""
        contents = []
        for reads in self.answers.values():
            if self._model.has_lists:
                contents.append({(key, value) for key, read in reads.items() for value in read.result})
            else:
                contents.append({(key, read.result) for key, read in reads.items()})
        everything = set().union(*contents)
        return sum(len(everything - content) for content in contents)

    def describe_answers(self, key: Hashable) -> str:
        """Tell what the replicas have in a register, as in "n1 and n2 answer 7, but n3 answers 5"."""
        by_value: dict[str, list[str]] = {}
        for name, reads in self.answers.items():
            if key in reads:
                by_value.setdefault(format_value(reads[key].result), []).append(name)
        return ", but ".join(
            f"{', '.join(others)} and {last} answer {value}" if others else f"{last} answers {value}"
            for value, (*others, last) in by_value.items()
        )

    def group_replicas_by_state(self) -> list[list[str]]:
        """Group the names of the containers whose reads returned the same data, the largest group first."""
        is_set = self._model.has_lists and not self._model.has_order
        by_state: dict[Hashable, list[str]] = {}
        for name, reads in self.answers.items():
            state = ((key, frozenset(read.result) if is_set else read.result) for key, read in reads.items())
            by_state.setdefault(frozenset(state), []).append(name)
        return sorted(by_state.values(), key=len, reverse=True)


def unwrap_single_read_transaction(operation: Operation) -> Operation:
    """Convert a transaction with a single read into a plain read. Return a plain read unchanged."""
    if operation.function != TRANSACTION:
        return operation
    ((_, key, values),) = operation.result or operation.argument
    return replace(operation, function="read", key=key, argument=None, result=values or ())


def find_order_conflicts(final: ReplicaReadComparison, names: Sequence[str]) -> Iterator[Finding]:
    """Yield a finding wherever two replicas list the same two values in opposite order.

    The replicas' final reads are compared. A lagging replica may lack values, but cannot reorder them. The
    finding's message first names the replica that comes later in ``names``.
    """
    for witness, name in itertools.combinations(names, 2):
        for key, read in final.answers[name].items():
            other = final.answers[witness].get(key, read)
            common = set(read.result).intersection(other.result)
            own_order = [value for value in dict.fromkeys(read.result) if value in common]
            other_order = [value for value in dict.fromkeys(other.result) if value in common]
            for early, late in zip(own_order, other_order, strict=True):
                if early != late:
                    where = "" if key == "" else f" in key {key}"
                    sentence = (
                        f"the replicas differ: the final read in {name} has {early} before {late}{where}, "
                        f"and that in {witness} has {late} before {early}; {ALLOW}"
                    )
                    yield Finding(
                        "replicas differ", sentence, max(read.end, other.end), (other, read), cause="order"
                    )


def find_skipped_writes(
    model: WorkloadModelJudge, history: Operations, final: ReplicaReadComparison, settle_s: float
) -> Iterator[Finding]:
    """Yield a finding for each replica that has skipped writes, rather than merely lagging behind.

    After its final reads, the workload makes extra writes, called markers. A replica has skipped a write if
    it shows the markers, but still lacks an older write that another replica has.
    """
    markers = confirmed_writes([operation for operation in history if operation.phase == "marker"])
    if not markers or model.shows_markers is None:
        return
    ((key, _),) = written_key_value_pairs(markers[0])
    later = ReplicaReadComparison(model, history, "marker")
    marked = [
        name
        for name, reads in later.answers.items()
        if name in final.answers and model.shows_markers(markers, final.answers[name][key], reads[key])
    ]
    for name, witness in itertools.permutations(marked, 2):
        hole = _writes_only_other_replica_has(later.missing[name], later.missing[witness])
        if not hole.number or not final.missing[name].number:
            continue
        written_by = Counter(marker.client for marker in markers)
        if not hole.writes and could_falsely_appear_caught_up(hole.number, name, written_by):
            continue
        reads = later.answers[name].values()
        read = next(
            read
            for read in reads
            if not hole.writes or hole.writes[0] in later.writes_missing_from_read(read).writes
        )
        sentence = (
            f"the replicas differ: {name} shows a marker that was written at {markers[-1].end:.2f} s, but "
            f"after {settle_s:g} s still lacks {counted(hole.number, 'earlier confirmed write')} that "
            f"{witness} has{describe_missing_writes(hole)}; "
            f"if it only catches up later, make `settle` longer; {ALLOW}"
        )
        yield Finding("replicas differ", sentence, read.end, (*hole.writes[:1], read))


def find_stalled_replicas(
    model: WorkloadModelJudge, history: Operations, final: ReplicaReadComparison, settle_s: float
) -> Iterator[Finding]:
    """Yield a finding for each replica that differs from the others, and has come no closer.

    The final reads end only after ``settle_s`` seconds without progress. A replica that has moved after that,
    when the markers came, may still catch up.
    """
    groups = final.group_replicas_by_state()
    if len(groups) < 2 or final.unanswered or model.shows_markers is None:
        return
    later = ReplicaReadComparison(model, history, "marker")
    markers = [write for write in history if write.phase == "marker" and written_key_value_pairs(write)]
    stalled = f"has come no closer in {settle_s:g} s without faults (`settle`)"
    for name, witness in itertools.permutations(final.answers, 2):
        hole = _writes_only_other_replica_has(final.missing[name], final.missing[witness])
        if not hole.number or name in later.unanswered:
            continue
        if name in later.answers and _has_come_closer(model, name, hole, later.missing[name], markers):
            continue
        read = max(later.answers.get(name, final.answers[name]).values(), key=lambda read: read.end)
        sentence = (
            f"the replicas differ: {name} {stalled}, and lacks {counted(hole.number, 'confirmed write')} "
            f"that {witness} has{describe_missing_writes(hole)}; {ALLOW}"
        )
        yield Finding("replicas differ", sentence, read.end, (*hole.writes[:1], read), cause=STAY_APART)
    if not any(missing.number for missing in final.missing.values()):
        name, witness = groups[1][0], groups[0][0]
        read = max(final.answers[name].values(), key=lambda read: read.end)
        sentence = (
            f"the replicas differ: {name} {stalled}, and differs from {witness} in writes that were "
            f"concurrent or not confirmed; {ALLOW}"
        )
        yield Finding("replicas differ", sentence, read.end, (read,), cause=STAY_APART, symptom="unconfirmed")


def find_unconverged_replicas(final: ReplicaReadComparison, settle_s: float) -> Iterator[Finding]:
    """Yield a finding if replicas of registers, which have come no closer for ``settle_s``, still differ."""
    if final.unanswered:
        return
    by_key: dict[Hashable, dict[Hashable, Operation]] = {}
    for reads in final.answers.values():
        for key, read in reads.items():
            by_key.setdefault(key, {}).setdefault(read.result, read)
    if differing := [key for key in by_key if len(by_key[key]) > 1]:
        first, other, *_ = by_key[differing[0]].values()
        key = "" if first.key == "" else f" for key {first.key}"
        more = f"; they differ in {len(differing):,} of {len(by_key):,} keys" if differing[1:] else ""
        sentence = (
            f"the replicas differ: {final.describe_answers(first.key)}{key}, "
            f"even after {settle_s:g} s without faults or writes (`settle`){more}"
        )
        yield Finding(
            "replicas differ", sentence, max(first.end, other.end), (first, other), cause=STAY_APART
        )


def _has_come_closer(
    model: WorkloadModelJudge,
    name: str,
    hole: MissingWrites,
    still_missing: MissingWrites,
    markers: Operations,
) -> bool:
    """Return whether the replica ``name`` has got some of the writes in ``hole`` since the markers."""
    if not hole.writes:  # a counter that has got nothing also lacks the markers of the others
        of_others = sum(marker.client != name for marker in confirmed_writes(markers))
        return still_missing.number < hole.number + of_others
    # A marker replaces the value of a register, whether the replica has caught up or not.
    replaced_keys = set() if model.has_lists else {marker.key for marker in markers}
    telling = {write for write in hole.writes if write.key not in replaced_keys} or set(hole.writes)
    return not telling <= set(still_missing.writes)


def could_falsely_appear_caught_up(late: int, name: str, written_by: Mapping[str, int]) -> bool:
    """Return whether a lagging replica of a counter could wrongly appear to have caught up.

    Catching up is tested with extra increments, called markers; ``written_by`` gives their number for each
    container. The replica ``name`` is behind by ``late`` ordinary increments, which look just like markers
    when they arrive. So the test is unreliable if ``late`` is at least the total number of markers, or equals
    the number of markers from some subset of the other containers.
    """
    others = [count for client, count in written_by.items() if client != name]
    return late >= sum(written_by.values()) or (late > 0 and SubsetSums(others).has_subset_with_sum(late))


def _writes_only_other_replica_has(own: MissingWrites, other: MissingWrites) -> MissingWrites:
    """Return the writes that one replica lacks but a second replica has.

    ``own`` holds the writes missing from the first replica, and ``other`` those missing from the second.
    Marker writes, which only test whether a replica has caught up, are ignored.
    """
    if not own.writes:
        return MissingWrites(max(0, own.number - other.number))
    shared = set(other.writes)
    writes = tuple(write for write in own.writes if write not in shared and write.phase != "marker")
    return MissingWrites(len(writes), writes)


def describe_missing_writes(missing: MissingWrites) -> str:
    """Describe the first and the last missing write, as text to append to a finding's message."""
    if not missing.writes:
        return ""
    first = min(missing.writes, key=lambda write: write.end)
    what = (
        f"({'; '.join(describe_transaction_steps(first))})"
        if first.function == TRANSACTION
        else written_key_value_pairs(first)[0][1]
    )
    who = (
        f"for key {first.key} by {first.server}" if first.server and first.key != "" else f"to {first.client}"
    )
    which = f"{what}, confirmed {who} at {first.end:.2f} s"
    if missing.number == 1:
        return f": {which}"
    last_end = max(write.end for write in missing.writes)
    return f": the first is {which}; the last was confirmed at {last_end:.2f} s"
