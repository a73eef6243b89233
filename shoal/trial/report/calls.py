"""Formats the timeouts and retries that `shoal try` has measured, in a few lines for each link."""

from collections.abc import Iterator, Sequence

from shoal.judge.values import counted
from shoal.trial.findings import CallProfile
from shoal.trial.report.details import align_columns

KINDS_MAX = 5
"""On a link with more kinds of call, those with equal measurements share a line."""
NO_WAIT_S = 0.05
NOT_MEASURED = "not measured"


def describe_measurements(call: CallProfile) -> str:
    """Describe how a caller handles trouble with a kind of call: "timeout 2 s, no retries"."""
    parts = []
    if call.timeout_s is not None:
        parts.append("does not wait" if call.timeout_s < NO_WAIT_S else f"timeout {_seconds(call.timeout_s)}")
    elif call.waited_s is not None:
        parts.append(f"still waiting after {_seconds(call.waited_s)}")
    if call.retries is not None:
        retries = {0: "no retries", 1: "1 retry"}.get(call.retries, f"{call.retries} retries")
        if call.retries and (pause_s := call.retry_pause_s) is not None:
            retries += (
                " with hardly a pause" if pause_s < NO_WAIT_S else f" with a pause of {_seconds(pause_s)}"
            )
        parts.append(retries)
    if call.is_optional:
        parts.append("the tests pass without it")
    return ", ".join(parts) or NOT_MEASURED


def call_lines(calls: Sequence[CallProfile]) -> list[str]:
    """Return a line for each kind of call, or for each group of kinds on a busy link."""
    links: dict[str, list[CallProfile]] = {}
    for call in calls:
        links.setdefault(f"{call.caller} -> {call.callee}", []).append(call)
    return align_columns([(link, line) for link, own in links.items() for line in _link_lines(own)])


def _link_lines(calls: Sequence[CallProfile]) -> Iterator[str]:
    if len(calls) <= KINDS_MAX:
        yield from (f"{_label([call])}: {describe_measurements(call)}" for call in calls)
        return
    groups: dict[str, list[CallProfile]] = {}
    for call in sorted(
        calls,
        key=lambda call: (
            call.timeout_s is None and call.waited_s is None,
            not call.retries,
            not call.is_write,
        ),
    ):
        groups.setdefault(describe_measurements(call), []).append(call)
    unmeasured = groups.pop(NOT_MEASURED, [])
    yield from (f"{_label(group)}: {text}" for text, group in [*groups.items()][:KINDS_MAX])
    if others := sum(map(len, [*groups.values()][KINDS_MAX:])):
        yield f"{counted(others, 'more kind')}: see --report"
    if unmeasured:
        yield f"{counted(len(unmeasured), 'more kind' if groups else 'kind')}: {NOT_MEASURED}"


def _label(calls: Sequence[CallProfile]) -> str:
    first, *others = calls
    more = counted(len(others), "more write" if all(call.is_write for call in calls) else "more kind")
    return (first.kind or "any call") + (f" and {more}" if others else "")


def _seconds(seconds: float) -> str:
    """Round a time so far that the noise of measuring does not keep equal timeouts apart."""
    return f"{round(seconds, 1 if seconds < 3 else 0):g} s"
