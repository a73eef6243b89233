"""Decides whether two runs have failed in the same way.

A search uses this to group its failed runs, and a shrinker to check that a smaller case shows the same bug.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from shoal.judge.verdict import Finding

OF_A_MEMBER = ("exit", "recovery")
"""The kinds of findings whose signature ignores which replica has failed."""
_REPLICA = re.compile(r"[0-9a-f]{6,}|\d+(?:\.\d+)*")
"""Matches the number or id in the name of a replica."""


class FailureSignature(NamedTuple):
    """The key by which failures are compared: findings with equal signatures count as the same failure."""

    kind: str
    subject: str
    cause: str = ""


def signature(finding: Finding) -> FailureSignature:
    """Return the key by which a finding is compared with others. It omits times, values and ids."""
    subject = _REPLICA.sub("", finding.subject) if finding.kind in OF_A_MEMBER else finding.subject
    return FailureSignature(finding.kind, subject, finding.judged_as or finding.cause)
