"""Recognizes an application inside the tests that hides a write's error, though no packet has its answer.

A caller cannot tell a lost reply from a lost request. If the tests pass on the first, it has told them
of no error. If they then fail on the second, that is for lack of the write.
"""

from dataclasses import dataclass

from shoal.cluster.calls.entries import Call, link_of, verb_and_table
from shoal.trial.evidence.runs import FaultedRun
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

    def target(call: Call) -> object:
        return link_of(call), verb_and_table(call)[1:] or call.key_digest

    whole = usual.runs[-1]
    examples = [call for call in whole.requests if site.has_kind_of(call)][site.skip :]
    if not examples:
        return False
    # The whole run counts, because runners such as Jest change the order of their files.
    usual_count = sum(target(call) == target(examples[0]) for call in whole.requests)
    return sum(target(call) == target(hit) for call in run.requests) <= usual_count
