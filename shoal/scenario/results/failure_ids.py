"""Gives each failure an id that stays the same from seed to seed, so that a user can accept it.

An id such as `exit:db:5f0c2a91@429` has a kind, a subject, a digest and a place. For an exit, the digest
covers the exit code and the program's error report. The place tells apart the bugs that share a digest.
Without it, the id is broad: it covers them all. Words are only compared, and never interpreted.
"""

import hashlib
import math
import re
from collections.abc import Collection
from dataclasses import replace

from shoal.judge.verdict import BugName, Finding
from shoal.node.disk_faults.crash_points import TEMPORARY_NAME

OF_A_MEMBER = ("exit", "recovery")
"""The kinds of findings for which it does not matter which replica has failed."""
_REPLICA = re.compile(r"[0-9a-f]{6,}|\d+(?:\.\d+)*")
"""Matches the number or id in the name of a replica."""
_WORD = re.compile(r"[^\W_]+")
_HEX = re.compile(r"(?=.*\d)[0-9a-fA-F]+")
_ERROR_NUMBER = re.compile(r"(?i)\b(?:errno|error code|error number|msgid)\W{1,3}(\d+)")
_DATE_WORD = re.compile("Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec|Mon|Tue|Wed|Thu|Fri|Sat|Sun|[AP]M")
_CODE = re.compile(
    r"(?i:\b(?:status|code|error|err|errno|signal|sqlstate|rc)|_code|_status|statuscode|\bhttp(?:/[\d.]+)?)"
    r"""[ :=#"'(\[-]{1,4}(?P<named>\d{1,5})"""
    r"|(?i:\b(?:got|with|was|answered|returned|received|replied|responded|response|said) |: |^)"
    r"(?P<status>[1-5][0-5]\d)(?=$|[,;)]|\.$| (?:from|for|on|at)\b| [A-Z][a-z])"
    r"|\b(?P<prefixed>[A-Z]{1,5}-?\d{3,5})",
    re.MULTILINE,
)
"""Matches numbers that name an error, as in "status 429", "got 503" and "E11000", unlike offsets and pids."""
_LONGER_NUMBER = re.compile(r"\w|[-.:/]\d| (?:ms|s|bytes)\b")
CODES_MAX = 4
"""An id has only the last codes of a text, so that it stays short."""
HEADROOM, DOUBLINGS_MAX = 1.3, 24
"""The room in the first name of `names_up_to`, and how many larger powers of two `--accept` may name."""
ID = re.compile(r"[a-z-]+:[a-z0-9-]+:[0-9a-f]{8}(@[a-z0-9-]+)?")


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


def error_codes(report: str) -> str:
    """Return the numbers in a text that name an error, which its digest leaves out; "" if it has none."""
    matches = (match for match in _CODE.finditer(report) if not _LONGER_NUMBER.match(report, match.end()))
    codes = dict.fromkeys(match["named"] or match["status"] or match["prefixed"] for match in matches)
    return _slug(" ".join([*codes][-CODES_MAX:]))


def names_at(*places: str) -> tuple[BugName, ...]:
    """Return the names that narrow a finding's broad id to these places."""
    return tuple(BugName("", place) for place in places if place)


def names_up_to(amount: float, unit: str) -> tuple[BugName, ...]:
    """Return the names of a broken limit. Each holds a power of two, and covers all amounts up to that.

    The first leaves some room, because the next run of the same bug will not give the very same amount.
    """
    least, own = (math.ceil(math.log2(max(1, value))) for value in (amount, HEADROOM * amount + 1))
    powers = dict.fromkeys((own, *range(least, own + DOUBLINGS_MAX)))
    return names_at(*(f"up-to-{2**power}-{unit}" for power in powers))


def failure_id(finding: Finding) -> str:
    """Return the exact id of a finding."""
    if finding.given_id:
        return finding.given_id
    return id_under_name(finding, finding.names[0]) if finding.names else broad_id(finding)


def broad_id(finding: Finding) -> str:
    """Return an id without a place. A crash and a refusal to start share it if their reports are equal."""
    subject = subject_without_replica(finding)
    name = _slug(subject.partition(" ")[0]) or "run"
    if finding.exit_digest:
        return f"exit:{name}:{finding.exit_digest}"
    digest = digest_of_report(f"{subject}/{finding.cause}", finding.symptom)
    return f"{_slug(finding.judged_as or finding.kind)}:{name}:{digest}"


def accepting_id(finding: Finding, ids: Collection[str]) -> str | None:
    """Return the one of the accepted ``ids`` that covers a finding, if any."""
    covering = [id_under_name(finding, name) for name in finding.names]
    covering.append(failure_id(finding).partition("@")[0])
    return next((identity for identity in covering if identity in ids), None)


def id_under_name(finding: Finding, name: BugName) -> str:
    """Return the id that a finding has under one of its names."""
    if name.kind:
        finding = replace(finding, judged_as=name.kind, cause=name.cause, symptom=name.symptom)
    return f"{broad_id(finding)}@{_slug(name.place)}" if name.place else broad_id(finding)


def _slug(text: str) -> str:
    return "-".join(re.findall(r"[a-z0-9]+", text.lower()))
