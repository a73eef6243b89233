"""Words the entries of a trace, and joins or leaves out what repeats. The command and the page show these."""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from http import HTTPStatus

import msgspec

from shoal.cluster.tracing.entries import Entry, Key
from shoal.cluster.tracing.story import Story
from shoal.node.model import steps
from shoal.node.state import keys

ROOMY_LINES = 40
"""In a longer trace, hosts that add the same rows share a line."""
LINES_MAX = 400
DETAILS_MAX = 12
SHARED_S = 1.0
"""Hosts share a line only if they do the same within this time."""
_READ = re.compile(r"(GET|HEAD) .*|POST .*/(wait|attach|resize)")
_TASK_ID = re.compile(r"(?<=\.)([0-9a-z]{4})[0-9a-z]{21}\b")
_CONTAINER_ID = re.compile(r"[0-9a-f]{12}")
_SHOWN_IN_OWN_STORE = (keys.ENDPOINTS, keys.NETWORKS)
_BOOKKEEPING = (keys.LAST_ADDRESS, keys.NETWORKS_GUARD, keys.SERVICES_GUARD, keys.TURNS)
_HIDDEN_FIELDS = frozenset(("id", "container", "topic", "revision", "node", "answer"))


class Line(msgspec.Struct, kw_only=True):
    """An arrow of a sequence diagram, or without ``targets`` a remark at a lane, with its details."""

    at_s: float
    kind: str
    sources: list[str]
    targets: list[str]
    text: str
    details: list[str] = []


class Account(msgspec.Struct, kw_only=True):
    """A trace in words."""

    lines: list[Line]
    notes: list[str]
    """What follows from the lines, and what they leave out."""


def tell(story: Story, entries: Sequence[Entry]) -> Account:
    """Put a story's entries into words."""
    reads = _plain_reads(entries)
    lines = _merge_repeats(_list_lines([entry for entry in entries if entry.id not in reads]))
    lines = _merge_hosts(lines, with_rows=False)
    if sum(1 + len(line.details) for line in lines) > ROOMY_LINES:
        lines = _merge_hosts(lines, with_rows=True)
    notes = []
    calls = (entry for entry in entries if entry.kind == "call" and not entry.is_heartbeat)
    has_watch = any(entry.kind == "watch" and entry.source == steps.ETCD for entry in entries)
    if has_watch and all(call.target == steps.ETCD for call in calls) and not story.gaps:
        notes.append("No host called another one for this: each learned of it from its own watch on etcd.")
    if len(lines) > LINES_MAX:
        notes.append(f"The last {len(lines) - LINES_MAX} steps are left out here, but --json has them.")
    return Account(lines=lines[:LINES_MAX], notes=notes + describe_gaps(story))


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
        notes += [template.format(", ".join(names), reason) for reason, names in by_reason.items()]
    if story.left_out:
        notes.append(f"The trace is full: at least {story.left_out} later steps are left out.")
    return notes


def count_plain_reads(entries: Sequence[Entry]) -> int:
    """Return the number of requests that have no line, because they have only read."""
    reads = _plain_reads(entries)
    return sum(entry.kind == "request" and entry.id in reads for entry in entries)


def shorten_task_ids(text: str) -> str:
    """Cut the id in the name of each task to four characters."""
    return _TASK_ID.sub(r"\1", text)


def _plain_reads(entries: Sequence[Entry]) -> set[int]:
    """Return the ids of the requests without any effect and of their responses, unless there is no other."""
    effective = {cause for entry in entries if entry.kind != "response" for cause in entry.causes}
    requests = [entry for entry in entries if entry.kind == "request"]
    reads = {entry.id for entry in requests if _READ.fullmatch(entry.text) and entry.id not in effective}
    if len(reads) == len(requests):
        reads = {entry.id for entry in requests if entry.text.endswith("/_ping")}
    return reads | {entry.id for entry in entries if entry.kind == "response" and reads & {*entry.causes}}


def _list_lines(entries: Sequence[Entry]) -> list[Line]:
    lines: list[Line] = []
    holders: dict[int, Line] = {}
    """The line under which the rows that an entry causes are listed."""
    rows: dict[int, tuple[Line, list[Entry]]] = {}
    for entry in entries:
        holder = next((holders[cause] for cause in entry.causes if cause in holders), None)
        if entry.kind == "row":
            if holder is None:
                is_continued = lines and lines[-1].kind == "row" and lines[-1].sources == [entry.source]
                holder = lines[-1] if is_continued else _new_line(entry, "updates its tables")
                lines += [] if is_continued else [holder]
            rows.setdefault(id(holder), (holder, []))[1].append(entry)
        elif entry.kind == "watch" and not entry.target:  # of the host's own store
            holders |= {entry.id: holder} if holder is not None else {}
        elif (line := _word(entry)) is not None:
            lines.append(line)
            if entry.kind in ("watch", "note") or (entry.kind == "write" and not entry.target):
                holders[entry.id] = line
    for line, own in rows.values():
        line.details += _word_rows(own)
    for line in lines:
        if (more := len(line.details) - DETAILS_MAX) > 1:
            line.details[DETAILS_MAX:] = [f"and {more} more"]
        line.text, line.details = shorten_task_ids(line.text), [*map(shorten_task_ids, line.details)]
    return lines


def _new_line(entry: Entry, text: str, details: Iterable[str] = ()) -> Line:
    return Line(
        at_s=entry.at_s,
        kind="heartbeat" if entry.is_heartbeat else entry.kind,
        sources=[entry.source],
        targets=[entry.target] if entry.target else [],
        text=text,
        details=list(details),
    )


def _word(entry: Entry) -> Line | None:
    telling = [key for key in entry.keys if not key.key.startswith(_BOOKKEEPING)] or entry.keys
    match entry.kind:
        case "write" if entry.target:
            return _new_line(
                entry, f"transaction (gRPC Txn), revision {entry.revision}", map(_put, entry.keys)
            )
        case "write":
            shown = [_put(key) for key in entry.keys if key.key.startswith(_SHOWN_IN_OWN_STORE)]
            return _new_line(entry, f"in its own store: {shown[0]}", shown[1:]) if shown else None
        case "lease":
            return _new_line(entry, f"{entry.text}; revision {entry.revision}", map(_put, entry.keys))
        case "watch":
            about = [key for key in telling if not key.key.startswith(keys.ADDRESSES)] or telling
            more = f" and {len(about) - 1} more" if about[1:] else ""
            text = f"watch event, revision {entry.revision}: {about[0].action} {about[0].label}{more}"
            return _new_line(entry, text)
        case "response":
            return _new_line(entry, f"{entry.text} {HTTPStatus(int(entry.text)).phrase}")
        case "event":
            channel = "MQTT" if entry.target else "logs"
            return _new_line(entry, f"{channel} {entry.text}{_fields(entry, _HIDDEN_FIELDS)}")
    answer = f": {entry.fields['answer']}" if "answer" in entry.fields else ""
    beat = "heartbeat: " if entry.is_heartbeat else ""
    return _new_line(entry, f"{beat}{entry.text}{_fields(entry, frozenset(['answer']))}{answer}")


def _put(key: Key) -> str:
    return f"{key.action} {key.label}" + (f": {key.value}" if key.value else "")


def _fields(entry: Entry, hidden: frozenset[str]) -> str:
    shown = {name: value for name, value in entry.fields.items() if value and name not in hidden}
    return "".join(
        f' {name}="{value}"' if " " in value else f" {name}={value}" for name, value in shown.items()
    )


def _word_rows(rows: Sequence[Entry]) -> list[str]:
    """Word the rows of one host. The names of one address share a line."""
    groups: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for row in rows:
        table, network = row.fields.get("table", ""), row.fields["network"]
        entry, value = row.fields.get("entry", ""), row.fields.get("value", "")
        shared, listed = (entry, value) if table == "balancer" else (value, entry)
        groups[row.text, table, network, shared].append(listed)
    worded = []
    for (action, table, network, shared), listed in groups.items():
        start = f"{'+' if action == 'add' else '-'} {table} table of {network}:"
        if action == "skip":
            worded.append(f"no rows: it has no container in {network}")
        elif table == "name":
            names = [name for name in listed if not _CONTAINER_ID.fullmatch(name)] or listed
            worded.append(f"{start} {', '.join(names)} is {shared}")
        elif table == "balancer":
            worded.append(f"{start} {shared} leads to {', '.join(listed)}")
        else:
            worded += [f"{start} {entry} is behind the VXLAN tunnel to {shared}" for entry in listed]
    return worded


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
            first.text += f" ({len(others) + 1} times in {others[-1].at_s - first.at_s:.1f} s)"
    return merged


def _merge_hosts(lines: list[Line], *, with_rows: bool) -> list[Line]:
    """Let the hosts that get the same watch event, or send the same event, share the first one's line."""
    merged: list[Line] = []
    firsts: dict[tuple[str, ...], Line] = {}
    for line in lines:
        is_shareable = line.kind == "event" or (line.kind == "watch" and (with_rows or not line.details))
        first = firsts.get(key := (line.kind, line.text, *line.details)) if is_shareable else None
        if first is not None and line.at_s - first.at_s <= SHARED_S:
            known, new = (
                (first.targets, line.targets) if line.kind == "watch" else (first.sources, line.sources)
            )
            if not set(new) & set(known):
                known[:] = sorted([*known, *new], key=lambda name: (len(name), name))
                continue
        firsts[key] = line
        merged.append(line)
    return merged
