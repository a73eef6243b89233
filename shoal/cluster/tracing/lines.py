"""Makes lines of a trace's entries, and joins or leaves out what repeats, for the command and the page."""

import re
from collections import defaultdict
from collections.abc import Sequence

import msgspec

from shoal.cluster.tracing.entries import Entry
from shoal.cluster.tracing.story import Story
from shoal.cluster.tracing.words import Line, new_line, shorten_ids, word_entry, word_rows
from shoal.node.model import steps

ROOMY_LINES = 40
"""A longer trace is told briefly: hosts share more lines, and the details that say least are left out."""
LINES_MAX = 400
DETAILS_MAX = 12
CHECKS_MAX = 16
"""If the checks of silent hosts take more lines, each host's are summed up."""
SHARED_S = 0.25
"""Hosts share a line only if they do the same within this time."""
_READ = re.compile(r"(GET|HEAD) .*|POST .*/(wait|attach|resize)|gRPC (Inject|Heal)")
"""The requests that may change nothing. A host that a partition does not touch is only told of it."""


class Account(msgspec.Struct, kw_only=True):
    """A trace in words."""

    lines: list[Line]
    notes: list[str]
    """What follows from the lines, and what they may lack."""
    left_out: list[str]
    """What only the entries have."""


def tell(story: Story, entries: Sequence[Entry]) -> Account:
    """Put a story's entries into words."""
    reads = _plain_reads(entries)
    told = [entry for entry in entries if entry.id not in reads]
    lines, notes = _merge_hosts(_merge_repeats(_list_lines(told, is_brief=False)), with_rows=False), []
    if is_brief := sum(1 + len(line.details) for line in lines) > ROOMY_LINES:
        lines = _list_lines(told, is_brief=True)
        if len({(*line.sources, *line.targets, line.text) for line in lines if line.check}) > CHECKS_MAX:
            lines = _sum_up_checks(lines)
        lines = _merge_events(_merge_hosts(_merge_repeats(lines), with_rows=True))
    for line in lines:
        _shorten(line)
    parties = {(entry.kind, entry.source, entry.target) for entry in told if not entry.is_heartbeat}
    has_watch = any(kind == "watch" and source == steps.ETCD for kind, source, _ in parties)
    has_more = any(kind == "note" or (kind == "call" and to != steps.ETCD) for kind, _, to in parties)
    if has_watch and not has_more and not story.gaps:
        notes.append("No host called another one for this: each learned of it from its own watch on etcd.")
    if len(lines) > LINES_MAX:
        notes.append(f"The last {len(lines) - LINES_MAX} steps are left out here, but --json has them.")
    left_out = ["some keys, rows and events"] if is_brief else []
    if count := sum(entry.kind == "request" and entry.id in reads for entry in entries):
        left_out.append(f"{count} {'requests' if count > 1 else 'request'} that changed nothing")
    return Account(lines=lines[:LINES_MAX], notes=notes + describe_gaps(story), left_out=left_out)


def describe_gaps(story: Story) -> list[str]:
    """Say what a story may lack, and which hosts do not know of it."""
    notes = []
    for template, hosts in (
        ("{} did not learn of the last changes in etcd: {}.", story.behind),
        ("Steps of {} may be missing: {}.", story.gaps),
    ):
        by_reason = defaultdict(list)
        for host, reason in hosts.items():
            by_reason[reason].append(host)
        for reason, names in by_reason.items():
            said = re.sub(r"^it\b", "each", re.sub(r"^its\b", "each one's", reason)) if names[1:] else reason
            notes.append(template.format(", ".join(names), said))
    if story.left_out:
        notes.append(f"The trace is full: at least {story.left_out} later steps are left out.")
    return notes


def _plain_reads(entries: Sequence[Entry]) -> set[int]:
    """Return the ids of the requests without any effect and of their responses, unless there is no other."""
    effective = {cause for entry in entries if entry.kind != "response" for cause in entry.causes}
    requests = [entry for entry in entries if entry.kind == "request"]
    reads = {entry.id for entry in requests if _READ.fullmatch(entry.text) and entry.id not in effective}
    if len(reads) == len(requests):
        return set()
    return reads | {entry.id for entry in entries if entry.kind == "response" and reads & {*entry.causes}}


def _list_lines(entries: Sequence[Entry], *, is_brief: bool) -> list[Line]:
    lines: list[Line] = []
    holders: dict[str, dict[int, Line]] = defaultdict(dict)
    """For each host, since its last transaction: the line that lists the rows which an entry causes."""
    rows: dict[int, tuple[Line, list[Entry]]] = {}
    revisions = {entry.id: entry.revision for entry in entries if entry.kind == "watch"}
    for entry in entries:
        own = holders[entry.target or entry.source if entry.kind == "watch" else entry.source]
        holder = next((own[cause] for cause in entry.causes if cause in own), None)
        if entry.kind == "row":
            if holder is None:
                if not (lines and lines[-1].kind == "row" and lines[-1].sources == [entry.source]):
                    lines.append(new_line(entry, "updates its tables"))
                holder = lines[-1]
            rows.setdefault(id(holder), (holder, []))[1].append(entry)
        elif entry.kind == "watch" and not entry.target:  # of the host's own store
            if holder is not None:
                own[entry.id] = holder
        elif (line := word_entry(entry, is_brief=is_brief)) is not None:
            line.revision = max((revisions.get(cause, 0) for cause in entry.causes), default=0)
            lines.append(line)
            if entry.kind == "write" and entry.target:
                own.clear()
            elif entry.kind in ("watch", "note", "write"):
                own[entry.id] = line
    for line, caused in rows.values():
        line.details += word_rows(caused, is_brief=is_brief)
    return lines


def _shorten(line: Line) -> None:
    if (more := len(line.details) - DETAILS_MAX) > 1:
        line.details[DETAILS_MAX:] = [f"and {more} more"]
    line.text, line.details = shorten_ids(line.text), [*map(shorten_ids, line.details)]


def _merge_repeats(lines: list[Line]) -> list[Line]:
    """Join the calls that a host repeats, and put a response that follows at once into its request."""
    merged: list[Line] = []
    repeats: dict[tuple[str, ...], list[Line]] = defaultdict(list)
    for line in lines:
        last = merged[-1] if merged else None
        if line.kind == "call" and line.targets != [steps.ETCD]:
            repeats[key := (*line.sources, *line.targets, line.text)].append(line)
            if len(repeats[key]) > 1:
                continue
        elif line.kind == "response" and last and last.kind == "request" and last.targets == line.sources:
            last.text += f": {line.text}"
            last.kind = "exchange"
            continue
        merged.append(line)
    for first, *others in repeats.values():
        if others:
            first.text += _times([first, *others])
    return merged


def _sum_up_checks(lines: list[Line]) -> list[Line]:
    """Give all calls in which a host checks its peers with one outcome a single line."""
    merged: list[Line] = []
    groups: dict[tuple[str, str], list[Line]] = defaultdict(list)
    for line in lines:
        if line.check:
            groups[key := (line.sources[0], line.check)].append(line)
            if len(groups[key]) > 1:
                continue
        merged.append(line)
    for first, *others in groups.values():
        if others:
            first.text = first.check + _times([first, *others])
            first.targets = _in_order({target for line in (first, *others) for target in line.targets})
    return merged


def _times(repeats: Sequence[Line]) -> str:
    return f" ({len(repeats)} times in {repeats[-1].at_s - repeats[0].at_s:.1f} s)"


def _in_order(hosts: set[str]) -> list[str]:
    return sorted(hosts, key=lambda name: (len(name), name))


def _merge_hosts(lines: list[Line], *, with_rows: bool) -> list[Line]:
    """Let the hosts that get the same watch event, or report it by the same event, share a line."""
    merged: list[Line] = []
    firsts: dict[tuple[object, ...], Line] = {}
    for line in lines:
        is_report = line.kind == "event" and line.revision and not line.subject
        key = (line.text, line.revision * bool(is_report), *line.details)
        is_shareable = is_report or (line.kind == "watch" and (with_rows or not line.details))
        first = firsts.get(key) if is_shareable else None
        if first is None or line.at_s - first.at_s > SHARED_S:
            firsts[key] = line
            merged.append(line)
        else:
            known, new = (first.sources, line.sources) if is_report else (first.targets, line.targets)
            known[:] = _in_order({*known, *new})
    return merged


def _merge_events(lines: list[Line]) -> list[Line]:
    """Join the events of a host about one container, as long as the host does nothing else between them."""
    merged: list[Line] = []
    open_lines: dict[str, Line] = {}
    for line in lines:
        host = (line.targets if line.kind in ("watch", "request", "exchange") else line.sources)[0]
        first = open_lines.pop(host, None)
        if first is not None and line.subject == first.subject and line.at_s - first.at_s <= SHARED_S:
            first.text += "," + line.text.removeprefix(line.text.split()[0])
            open_lines[host] = first
            continue
        merged.append(line)
        if line.subject:
            open_lines[host] = line
    for line in merged:
        if line.subject:
            line.text += f" of {line.subject}"
    return merged
