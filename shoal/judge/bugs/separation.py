"""Takes one bug after the other out of a failed history, until the judge has nothing more to report."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from shoal.judge.bugs import counters, lists, queues, registers, remaining, written_values
from shoal.judge.bugs.terms import SOME_LOST, STALE_OR_LOST, Detector, Evidence, Occurrence
from shoal.judge.by_model.missing import confirmed_writes
from shoal.judge.by_model.table import judge
from shoal.judge.by_model.terms import FinalState, JudgeOptions, ModelVerdict, Operations
from shoal.judge.history import History, Operation
from shoal.judge.linearizability import with_hashable_values
from shoal.judge.verdict import BugName, Finding

_REGISTER = (written_values.find_wrong_register_values, registers.find_old_register_values)
_LIST = (written_values.find_wrong_list_values, lists.find_lost_values)
_QUEUE = (queues.find_wrong_items, queues.find_lost_items)
DETECTORS: dict[str, tuple[Detector, ...]] = {
    "register": _REGISTER,
    "cas-register": _REGISTER,
    "counter": (counters.find_wrong_sums,),
    "set": _LIST,
    "log": (written_values.find_wrong_list_values, lists.find_reordered_appends, lists.find_lost_values),
    "list-append": _LIST,
    "queue": (*_QUEUE, queues.find_reordered_items, queues.find_hidden_items),
    "total-queue": _QUEUE,
}
"""The order matters: a lost write also makes reads look stale, and a stale read may hold a wrong value."""
MAY_LAG = ("log", "list-append", "total-queue")
ROUNDS_MAX = 50
"""How many findings that no detector explains are taken out, one at a time."""
LOSSES_MAX = 10
"""So many of the first and of the last losses become findings, because their ids depend on the faults."""
NOT_JUDGED = "the accepted failure may hide others, because Shoal could not judge the history without it"


class BugSeparation:
    """Names the findings of a failed history, and finds the bugs that they hide."""

    def __init__(
        self,
        model: str,
        history: Iterable[Operation],
        judged: ModelVerdict,
        terms: JudgeOptions | None = None,
        ending: FinalState | None = None,
    ) -> None:
        self._model, self._terms, self._ending = model, terms, ending
        self._history: Operations = [with_hashable_values(operation) for operation in history]
        self._gaps = tuple(history.gaps) if isinstance(history, History) else ()
        self.judged = self._judged = judged
        self.doubts: tuple[str, ...] = (NOT_JUDGED,)
        """Why the history would be undecided without its bugs."""

    def name(
        self, findings: Sequence[Finding], *, finds_all: bool, are_its_own: bool = True
    ) -> tuple[list[Finding], list[Finding]]:
        """Return the judge's ``findings`` with their names, and with ``finds_all`` the bugs behind them.

        Unless the findings ``are_its_own``, they come from another history, and all bugs of this one count
        as hidden.
        """
        found: list[Occurrence] = []
        own = findings if are_its_own else ()
        for occurrences in self._separate():
            found += occurrences
            if not finds_all and all(_occurrence_of(finding, found) for finding in own):
                break
        certain = {occurrence.names[0] for occurrence in found if not occurrence.names[1:]}
        shown = [_occurrence_of(finding, found) for finding in own]
        # A finding without an occurrence has vanished with another bug, so it follows from that.
        named = [
            replace(finding, names=_likeliest_first(occurrence or found[0], certain))
            for finding, occurrence in zip(own, shown, strict=True)
        ]
        if not finds_all:
            return named, []
        hidden = []
        for occurrence in _examples(found, shown):
            names = _likeliest_first(occurrence, certain)
            operations = (*filter(None, [occurrence.since]), *occurrence.operations)
            hidden.append(
                Finding(
                    "judge",
                    occurrence.sentence,
                    occurrence.at,
                    tuple(operation for operation in operations if operation.client),
                    judged_as=names[0].kind,
                    cause=names[0].cause,
                    names=names,
                )
            )
        return named, hidden

    def _separate(self) -> Iterator[list[Occurrence]]:
        for detect in DETECTORS.get(self._model, ()):
            lost = self._judged.lost
            found, history = detect(
                Evidence(self._history, bool(lost and lost.number), self._model in MAY_LAG)
            )
            if found:
                yield found
                if self._passes_as(history):
                    return
        for _ in range(ROUNDS_MAX):
            others = [finding for finding in self._judged.verdict.findings if finding.kind != "anomaly"]
            yield [*remaining.name_anomalies(self._judged)]
            if not others:
                self.doubts = (*self._gaps, *self._judged.verdict.undecided)
                return
            found, history = remaining.take_out_finding(self._model, others[0], self._history)
            yield found
            if not history or self._passes_as(history):
                return

    def _passes_as(self, history: Operations) -> bool:
        """Judge what is left of the history, and return whether that has no finding."""
        has_final_reads = any(operation.phase == "final" for operation in history)
        self._history = history
        self._judged = judge(self._model, history, self._terms, self._ending if has_final_reads else None)
        if not self._judged.verdict.findings:
            # If all writes were lost, the judge only misses them.
            self.doubts = tuple(self._gaps)
            if confirmed_writes(history):
                self.doubts += self._judged.verdict.undecided
        return not self._judged.verdict.findings


def _occurrence_of(finding: Finding, found: Sequence[Occurrence]) -> Occurrence | None:
    """Return the occurrence that a finding of the judge is about, if any."""
    kind = finding.judged_as or finding.kind
    if not finding.operations:  # only the number of lost writes is known
        return next((entry for entry in found if entry.names[0].kind == kind), None)
    for operation in reversed(finding.operations):
        about = [entry for entry in found if remaining.is_among(operation, entry.operations)]
        if about:
            return next((entry for entry in about if entry.names[0].kind == kind), about[0])
    return None


def _likeliest_first(occurrence: Occurrence, certain: set[BugName]) -> tuple[BugName, ...]:
    """Sort an occurrence's names: a bug that has certainly shown elsewhere is the likeliest."""
    names = sorted(occurrence.names, key=lambda name: name not in certain)
    if {STALE_OR_LOST.kind, SOME_LOST.kind} <= {name.kind for name in names}:
        names.append(STALE_OR_LOST)
    return tuple(names)


def _examples(found: Sequence[Occurrence], shown: Sequence[Occurrence | None]) -> Iterator[Occurrence]:
    """Yield an occurrence of each bug that is not ``shown``, and several of lost writes."""
    by_names: dict[tuple[BugName, ...], list[Occurrence]] = {}
    for occurrence in found:
        by_names.setdefault(occurrence.names, []).append(occurrence)
    for names, alike in by_names.items():
        others = [entry for entry in alike if not any(entry is other for other in shown)]
        if names[0].kind == "lost write":
            yield from (*others[:LOSSES_MAX], *others[LOSSES_MAX:][-LOSSES_MAX:])
        elif len(others) == len(alike):
            yield others[0]
