"""Formats the log before a failure: the script's last actions, and the last lines of each container.

Each row below shows a time, a source (the script or a container), and the action or printed line:

0.013 s  test  docker run --name n1 python
0.451 s  n1    leader of term 1
2.310 s  test  docker restart n1
"""

from collections import Counter
from collections.abc import Iterable
from itertools import groupby

from shoal.scripting.logs import LogLine
from shoal.system.masking.known import known_secrets

SCRIPT = "test"
"""The label of the script's own actions."""
LINES_MAX = 10
"""How many lines are shown for each container, and for the script."""
LENGTH_MAX = 160
"""How many characters of a line are shown."""


def format_failure_log(lines: Iterable[LogLine]) -> str:
    """Format the last lines of each container and of the script. Collapse consecutive duplicates.

    ``lines`` are in chronological order. The script's own actions have an empty ``container``.
    """
    counts: Counter[str] = Counter()
    kept: list[tuple[LogLine, int]] = []
    hidden = 0
    for line, times in reversed(list(_collapse_repeats(lines))):
        if counts[line.container] < LINES_MAX:
            kept.append((line, times))
        else:
            hidden += times
        counts[line.container] += 1
    width = max((len(name or SCRIPT) for name in counts), default=0)
    written = [
        f"{abs(line.at):9.3f} s  {line.container or SCRIPT:{width}}  {_format_line(line.text, times)}"
        for line, times in reversed(kept)
    ]
    if hidden:
        written.insert(0, f"({hidden} earlier lines are left out: swarm.logs has those of all containers)")
    return "\n".join(written)


def _collapse_repeats(lines: Iterable[LogLine]) -> Iterable[tuple[LogLine, int]]:
    """Collapse consecutive identical log lines, and yield (line, repeat count) pairs."""
    for _, group in groupby(lines, key=lambda line: (line.container, line.text)):
        same = list(group)
        yield same[0], len(same)


def _format_line(text: str, times: int) -> str:
    text = known_secrets.mask_text(text)
    shown = text if len(text) <= LENGTH_MAX else f"{text[:LENGTH_MAX]}..."
    return f"{shown}  ({times} times)" if times > 1 else shown
