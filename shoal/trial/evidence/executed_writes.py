"""Finds the writes that a server has carried out, and those that it has carried out again after a fault."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from shoal.cluster.calls.entries import Call, Link, has_size_like, is_work, verb_and_table, verb_of
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.usual import UsualCalls

type Writes = Mapping[Call, Call]
"""Executed writes in their order, each with the call that has made it last: its commit, or itself."""
_ENDS_TRANSACTION = ("BEGIN", "ROLLBACK", "COMMIT", "abortTransaction")
_RESETS = ("DELETE", "TRUNCATE", "DEL", "UNLINK", "SET", "LREM", "HDEL", "XDEL")
"""After these verbs, a write that adds something starts afresh."""


def was_executed(call: Call) -> bool:
    """Return whether the callee has answered a call with success, even if that reply was lost."""
    return call.reply is not None and call.reply.reply_class == "ok"


def executed_writes(calls: Sequence[Call]) -> Writes:
    """Return the writes that count. The statements of a transaction count only with their commit."""
    writes: dict[Call, Call] = {}
    uncommitted: defaultdict[object, list[Call]] = defaultdict(list)
    for call in calls:
        transaction = call.retry_key or call.connection  # those of MongoDB can use several connections
        if not was_executed(call) or call.kind in _ENDS_TRANSACTION:
            uncommitted.pop(transaction, None)
        elif call.may_write and is_work(call) and not call.is_blocking:
            for statement in uncommitted.pop(transaction, ()):
                # Beside known writes, a function in a query rather sets the session up, or draws an id.
                if verb_of(statement.kind) != "SELECT" or call.is_effect_unknown:
                    writes[statement] = call
            if call.repeat or not call.kind:
                writes[call] = call
        elif call.repeat:
            uncommitted[transaction].append(call)
    return writes


def has_same_target(call: Call, other: Call) -> bool:
    """Return whether two calls go to the same server, table and key, as far as their protocol shows."""
    is_same_table = verb_and_table(call)[1:] == verb_and_table(other)[1:]
    return call.callee == other.callee and is_same_table and call.key_digest == other.key_digest


@dataclass(frozen=True)
class Work:
    """The writes of a request or of some jobs under a fault, and those of the same work without one."""

    writes: Writes
    examples: Sequence[Writes]
    """The writes of each usual run."""
    usual: UsualCalls
    hit: Call | None
    """The call whose fault can lead to a retry; None if the work itself was ordered twice."""
    has_succeeded: bool = True
    runs: int = 1
    """For how many runs of the tests the writes were made."""

    def repetitions(self) -> Iterator[Retry]:
        """Yield two calls of each write that was executed more often than usual, and was not undone."""
        usual_writes = [self._by_kind(example) for example in self.examples]
        for key, calls in self._by_kind(self.writes).items():
            examples = [writes[key] for writes in usual_writes if key in writes]
            if not examples:
                continue
            pairs = list(self._equal_pairs(calls, examples)) or self._similar_pairs(calls, examples)
            yield from (retry for retry in pairs if not self._may_be_undone(retry, calls, examples))

    def _key_of(self, call: Call) -> tuple[Link, str]:
        """Return a call's link and kind. A driver's retry can have a script in place of its hash."""
        link, kind = self.usual.key_of(call)
        return link, "EVAL" if kind == "EVALSHA" else kind

    def _by_kind(self, writes: Writes) -> dict[tuple[Link, str], list[Call]]:
        groups: dict[tuple[Link, str], list[Call]] = {}
        for call in writes:
            groups.setdefault(self._key_of(call), []).append(call)
        return groups

    def _equal_pairs(self, calls: Sequence[Call], examples: Sequence[Sequence[Call]]) -> Iterator[Retry]:
        """Yield each write that came again with the same bytes. Unread ones may only be a login."""
        digests = [Counter(call.request_digest for call in example) for example in examples]
        most = max(max(counts.values()) for counts in digests)
        is_new_in_each_run = max(sum(digests, Counter()).values()) == 1
        equal: defaultdict[int, list[Call]] = defaultdict(list)
        for call in calls:
            equal[call.request_digest].append(call)
        for first, *later in equal.values():
            if not first.kind or len(later) < (1 if is_new_in_each_run else most * self.runs):
                continue
            before = [call for call in (first, *later) if self._is_before_end_of_hit(call)]
            after = [call for call in later if call not in before]
            if before and after:
                yield Retry(before[-1], after[0])
            elif is_new_in_each_run or self.hit is None:
                yield Retry(first, later[0])

    def _similar_pairs(self, calls: Sequence[Call], examples: Sequence[Sequence[Call]]) -> Iterator[Retry]:
        """Yield each write that came again with other bytes, such as a new key or time."""
        most = self.runs * max(map(len, examples))
        surplus = len({call.request_digest for call in calls} if calls[0].kind else calls) - most
        if not self.has_succeeded or surplus <= 0:
            return
        if self.hit is None:
            before = [call for call in calls[:1] if call.repeat in ("adds", "unknown")]
        elif calls[0].kind:
            before = list(filter(self._is_before_end_of_hit, calls)) if self._is_hit_made_again() else []
        else:
            before = [call for call in calls if call is self.hit]
        for first in before[-surplus:]:
            later = (call for call in calls if call.began > before[-1].began)
            alike = (call for call in later if has_size_like(call, [first.request_size]))
            if second := next(alike, None):
                yield Retry(first, second)

    def _is_before_end_of_hit(self, call: Call) -> bool:
        """Return whether a write is the hit call, was made before it, or was made by its callee for it."""
        hit = self.hit
        if hit is None:
            return False
        is_inner = call.caller != hit.caller and hit.ended is not None and call.began < hit.ended
        return call.began <= hit.began or is_inner

    def _is_hit_made_again(self) -> bool:
        """Return False if the caller has taken another way, on which a similar write may undo the first."""
        hit = self.hit
        assert hit is not None
        if not hit.may_write:
            return True
        key = self._key_of(hit)
        return any(
            self._key_of(commit) == key and commit.began > hit.began for commit in self.writes.values()
        )

    def _may_be_undone(self, retry: Retry, calls: Sequence[Call], examples: Sequence[Sequence[Call]]) -> bool:
        """Return whether the work has reset the target in between, or has a write that may be a refund."""
        first, second = retry
        if not first.kind:
            return False
        most = self.runs * max(map(len, examples))
        is_verbatim = first.request_digest == second.request_digest
        if len({call.request_digest for call in calls}) > (most if is_verbatim else 2 * most):
            return True
        usual_keys = {self._key_of(call) for example in self.examples for call in example}
        for other in self.writes:
            if other.began <= first.began or other in calls or not has_same_target(first, other):
                continue
            verb = (verb_and_table(other) or [verb_of(other.kind)])[0].upper()
            is_reset = other.began < second.began and verb in _RESETS and first.repeat != "keyed"
            if is_reset or self._key_of(other) not in usual_keys:
                return True
        return False
