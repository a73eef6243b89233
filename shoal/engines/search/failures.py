"""Decides whether two runs have failed in the same way.

A search uses this to group its failed runs, and a shrinker to check that a smaller case shows the same bug.
"""

from typing import NamedTuple

from shoal.judge.verdict import Finding
from shoal.scenario.results.failure_ids import subject_without_replica


class FailureSignature(NamedTuple):
    """The key by which failures are compared: findings with equal signatures count as the same failure."""

    kind: str
    subject: str
    cause: str = ""


def signature(finding: Finding) -> FailureSignature:
    """Return the key by which a finding is compared with others. It omits times, values and ids."""
    cause = finding.judged_as or finding.exit_digest or finding.cause
    return FailureSignature(finding.kind, subject_without_replica(finding), cause)


def bug_signature(finding: Finding) -> FailureSignature:
    """Return the key by which a search groups its failures. Unlike shrinking, that tells all bugs apart."""
    key = signature(finding)
    if not finding.names:
        return key
    name = finding.names[0]
    return key._replace(cause=f"{name.kind or key.cause}@{name.place}")
