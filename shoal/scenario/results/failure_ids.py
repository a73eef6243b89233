"""Gives each failure an id that stays the same from seed to seed, so that a user can accept it.

An id such as `exit:db:5f0c2a91` has a kind, a subject and a digest. The digest keeps it narrow: for an exit,
it covers the exit code and the program's error report. Words are only compared, and never interpreted.
"""

from __future__ import annotations

import hashlib
import re

from shoal.judge.verdict import Finding
from shoal.node.disk_faults.crash_points import TEMPORARY_NAME

OF_A_MEMBER = ("exit", "recovery")
"""The kinds of findings for which it does not matter which replica has failed."""
_REPLICA = re.compile(r"[0-9a-f]{6,}|\d+(?:\.\d+)*")
"""Matches the number or id in the name of a replica."""
_WORD = re.compile(r"[^\W_]+")
_HEX = re.compile(r"(?=.*\d)[0-9a-fA-F]+")
_ERROR_NUMBER = re.compile(r"(?i)\b(?:errno|error code|error number|msgid)\W{1,3}(\d+)")
_DATE_WORD = re.compile("Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec|Mon|Tue|Wed|Thu|Fri|Sat|Sun|[AP]M")


def subject_without_replica(finding: Finding) -> str:
    """Return a finding's subject, without the number of the replica if the finding is about a member."""
    return _REPLICA.sub("", finding.subject) if finding.kind in OF_A_MEMBER else finding.subject


def digest_of_report(code: object, report: str) -> str:
    """Return eight hex digits for a code and a text. Offsets, random names and dates make no difference."""
    words = (
        word.rstrip("0123456789")
        for word in _WORD.findall(TEMPORARY_NAME.sub("", report))
        if not _HEX.fullmatch(word)
    )
    lasting = [word for word in words if word.isalpha() and len(word) > 1 and not _DATE_WORD.fullmatch(word)]
    text = " ".join([str(code), *lasting, *_ERROR_NUMBER.findall(report)])
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:8]


def failure_id(finding: Finding) -> str:
    """Return the id of a finding. A crash and a refusal to start share an id if their reports are equal."""
    subject = subject_without_replica(finding)
    name = _slug(subject.partition(" ")[0]) or "run"
    if finding.exit_digest:
        return f"exit:{name}:{finding.exit_digest}"
    digest = digest_of_report(f"{subject}/{finding.cause}", finding.symptom)
    return f"{_slug(finding.judged_as or finding.kind)}:{name}:{digest}"


def _slug(text: str) -> str:
    return "-".join(re.findall(r"[a-z0-9]+", text.lower()))
