"""Selects the container output that a failure report shows."""

import bisect
import itertools
import re
from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import replace

import msgspec

from shoal.judge.verdict import Finding, Harm
from shoal.node.text import without_terminal_codes
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.result import Line

KEPT_MAX = 15
"""How many lines of each container are kept for one failure."""
LENGTH_MAX = 500
"""How many characters of a line are kept for a failure."""
COMPARED_MAX = 100_000
"""How many lines before the first fault, and how many after it, are compared."""
NEW_AT_EACH_END = 3
"""Of a container's new lines, so many first and last ones are kept."""
_VARYING = re.compile(r"""(HTTP/\d\.\d" \d{3})|\b[0-9a-f]{8,}(?:-[0-9a-f]+)*\b|\d+""")
"""Matches ids and numbers. Its group is the status in an access log, which tells lines apart."""


def finding_with_recent_output(failure: Finding, lines: Iterable[Line]) -> Finding:
    """Return a copy of a finding with the last lines that each container printed before its harm showed."""
    earlier = (line for line in lines if line.at <= failure.harm_seen_at + 0.001)  # their times are rounded
    return replace(failure, printed=last_lines_of_each(earlier, KEPT_MAX))


def last_lines_of_each(lines: Iterable[Line], count: int) -> tuple[Line, ...]:
    """Return the last ``count`` lines of each container, in the order of their times."""
    by_container: dict[str, list[Line]] = {}
    for line in lines:
        own = by_container.setdefault(line.who, [])
        bisect.insort(own, line, key=lambda line: line.at)
        del own[:-count]
    kept = [
        msgspec.structs.replace(line, what=line.what[:LENGTH_MAX])
        for own in by_container.values()
        for line in own
    ]
    return tuple(sorted(kept, key=lambda line: line.at))


def unusual_output_after_faults(
    lines: Sequence[Line], faults: Sequence[FaultEffect], harm: Harm
) -> tuple[Line, ...]:
    """Return the unusual log lines that containers printed in the time of harm, after the first fault.

    A line is unusual if its container has not printed it before, ignoring numbers and ids.
    """
    if not faults:
        return ()
    since, until = min(fault.at for fault in faults), harm.until + 0.001
    if harm.is_lasting or harm.steps:
        since = max(since, harm.since)
    earlier = deque((line for line in lines if line.at < since), COMPARED_MAX)
    seen = {(line.who, mask_numbers_and_ids(line.what)) for line in earlier}
    new: dict[str, list[Line]] = {}
    for line in itertools.islice((line for line in lines if since <= line.at <= until), COMPARED_MAX):
        if line.what.strip() and (key := (line.who, mask_numbers_and_ids(line.what))) not in seen:
            seen.add(key)
            text = without_terminal_codes(line.what)[:LENGTH_MAX]
            new.setdefault(line.who, []).append(msgspec.structs.replace(line, what=text))
    for own in new.values():
        del own[NEW_AT_EACH_END:-NEW_AT_EACH_END]
    return tuple(sorted((line for own in new.values() for line in own), key=lambda line: line.at))


def mask_numbers_and_ids(text: str) -> str:
    """Return a log line without its times, ids and other numbers."""
    return _VARYING.sub(lambda found: found[1] or "#", without_terminal_codes(text)[:LENGTH_MAX])
