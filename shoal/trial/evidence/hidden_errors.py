"""Recognizes an application inside the tests that hides a write's error, though no packet has its answer.

A caller cannot tell a lost reply from a lost request. If the tests pass on the first, it has told them
of no error. If they then fail on the second, that is for lack of the write.
"""

from __future__ import annotations

from dataclasses import dataclass

from shoal.cluster.calls.entries import Call, link_of, verb_and_table
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls


@dataclass(frozen=True)
class ErrorHidden:
    """After a pass on a lost reply and a failure on a lost request, another try at each."""

    lost_reply: FaultedRun
    lost_request: FaultedRun


def has_ignored_error(faulted: FaultedRun, site: CallSite, usual: UsualCalls) -> bool:
    """Return whether the tests have passed, and the caller has neither repeated a write nor looked it up."""
    run, _, hit = faulted
    if run.problem or hit.lifetime_s:  # a key that expires may only fill a cache
        return False
    whole = usual.runs[-1]
    examples = [call for call in whole.requests if site.has_kind_of(call)][site.skip :]
    return bool(examples) and _count_later_uses(hit, run) <= _count_later_uses(examples[0], whole)


def _count_later_uses(write: Call, run: UserTestsResult) -> int:
    """Count the later calls for the table or the key of a write."""

    def target(call: Call) -> object:
        return link_of(call), verb_and_table(call)[1:] or call.key_digest

    return sum(call.began > write.began and target(call) == target(write) for call in run.requests)
