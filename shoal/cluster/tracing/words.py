"""Puts one entry of a trace, or the rows of one host, into words."""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from http import HTTPStatus

import msgspec

from shoal.cluster.tracing.entries import Entry, Key
from shoal.node.model.network import GATEWAY_BRIDGE
from shoal.node.model.steps import NO_ANSWER
from shoal.node.state import keys

_TASK_ID = re.compile(r"(?<=\.)([0-9a-z]{4})[0-9a-z]{21}\b")
_DIGEST = re.compile(r"@sha256:[0-9a-f]{64}")
_CONTAINER_ID = re.compile(r"[0-9a-f]{12}")
_SHOWN_IN_OWN_STORE = (keys.ENDPOINTS, keys.NETWORKS)
_BOOKKEEPING = (keys.LAST_ADDRESS, keys.NETWORKS_GUARD, keys.SERVICES_GUARD, keys.TURNS)
_HIDDEN_IN_EVENTS = ("id", "container", "topic", "revision", "node", "image", "planes", "peers", "direction")
_IMPLIED_EVENTS = (
    "network.connect",
    "network.disconnect",
    "fault.injected",
    "fault.healed",
    "member.store_away",
)
"""The events that only repeat another line."""
_REASONS = {
    "gRPC Probe": "is a majority of the managers alive?",
    "gRPC CheckSuspects": "are you there?",
    "gRPC LeaseRevoke": "ends its own lease",
}


class Line(msgspec.Struct, kw_only=True):
    """An arrow of a sequence diagram, or without ``targets`` a remark at a lane, with its details."""

    at_s: float
    kind: str
    sources: list[str]
    targets: list[str]
    text: str
    details: list[str] = []
    is_unanswered: bool = False
    revision: int = 0
    """That of the watch event which has caused it, if one has."""
    subject: str = ""
    """In a brief trace: the container that an event is about, which ``text`` does not name yet."""
    check: str = ""
    """For a check of a silent host: the text without its fields, which similar calls can share."""


def shorten_ids(text: str) -> str:
    """Cut the id in the name of each task to four characters, and leave out the digests of images."""
    return _DIGEST.sub("", _TASK_ID.sub(r"\1", text))


def new_line(entry: Entry, text: str, details: Iterable[str] = ()) -> Line:
    """Return a line with the time and the parties of an entry."""
    return Line(
        at_s=entry.at_s,
        kind="heartbeat" if entry.is_heartbeat else entry.kind,
        sources=[entry.source],
        targets=[entry.target] if entry.target else [],
        text=text,
        details=list(details),
        is_unanswered=entry.fields.get("answer") == NO_ANSWER,
    )


def word_entry(entry: Entry, *, is_brief: bool) -> Line | None:
    """Return the line of an entry that is no row; None if it would tell a reader nothing."""
    telling = [key for key in entry.keys if not key.key.startswith((*_BOOKKEEPING, keys.ADDRESSES))]
    telling = telling or entry.keys
    match entry.kind:
        case "write" if entry.target:
            role = "as leader: " if any(key.key.startswith(keys.TASKS) for key in entry.keys) else ""
            text = f"{role}transaction (gRPC Txn), revision {entry.revision}"
            return new_line(entry, text, map(_word_key, telling if is_brief else entry.keys))
        case "write":
            shown = [_word_key(key) for key in entry.keys if key.key.startswith(_SHOWN_IN_OWN_STORE)]
            if not shown or (is_brief and f"<{GATEWAY_BRIDGE}>" in shown[0]):
                return None
            return new_line(entry, f"in its own store, not in etcd: {shown[0]}", shown[1:])
        case "lease":
            return new_line(entry, f"{entry.text} (revision {entry.revision})", map(_word_key, entry.keys))
        case "watch" if any(key.value for key in telling):
            return new_line(entry, f"watch event, revision {entry.revision}", map(_word_key, telling))
        case "watch":
            first = min(telling, key=lambda key: len(key.label))
            more = f" and {len(telling) - 1} more" if telling[1:] else ""
            return new_line(entry, f"watch event, revision {entry.revision}: {_word_key(first)}{more}")
        case "response":
            return new_line(entry, f"{entry.text} {HTTPStatus(int(entry.text)).phrase}")
        case "event":
            return _word_event(entry, is_brief=is_brief)
    text = f"{entry.text}{_word_fields(entry, ['answer'])}"
    if entry.is_heartbeat:
        text = f"heartbeat: {text}"
    elif "suspects" in entry.fields:
        text += " (do you reach these?)"
    elif entry.text in _REASONS:
        text += f" ({_REASONS[entry.text]})"
    line = new_line(entry, f"{text}: {entry.fields['answer']}" if "answer" in entry.fields else text)
    if entry.text == "gRPC CheckSuspects" and not entry.is_heartbeat:
        line.check = f"{entry.text} (who still answers?): {NO_ANSWER if line.is_unanswered else 'answered'}"
    return line


def _word_event(entry: Entry, *, is_brief: bool) -> Line | None:
    channel, kind = "MQTT" if entry.target else "logs", entry.text.partition(".")[0]
    if is_brief and entry.text in _IMPLIED_EVENTS:
        return None
    if not (is_brief and kind in ("container", "task")):
        return new_line(entry, f"{channel} {entry.text}{_word_fields(entry, _HIDDEN_IN_EVENTS)}")
    fields = _word_fields(entry, (*_HIDDEN_IN_EVENTS, "name", "task", "service"))
    line = new_line(entry, f"{channel} {entry.text}{fields}")
    line.subject = entry.fields.get("task") or entry.fields.get("name", "")
    return line


def _word_key(key: Key) -> str:
    return f"{key.action} {key.label}" + (f": {key.value}" if key.value else "")


def _word_fields(entry: Entry, hidden: Sequence[str]) -> str:
    shown = {name: value for name, value in entry.fields.items() if value and name not in hidden}
    return "".join(
        f' {name}="{value}"' if " " in value else f" {name}={value}" for name, value in shown.items()
    )


def word_rows(rows: Sequence[Entry], *, is_brief: bool) -> list[str]:
    """Word the rows of one host. The names of one address share a line, and so do the addresses of a host."""
    groups: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for row in rows:
        table, network = row.fields.get("table", ""), row.fields["network"]
        entry, value = row.fields.get("entry", ""), row.fields.get("value", "")
        shared, listed = (entry, value) if table == "balancer" else (value, entry)
        remarks = [row.fields["name"]] if row.fields.get("name") else []
        if "mac" in row.fields and not is_brief:
            remarks.append(f"MAC {row.fields['mac']}")
        if remarks:
            listed += f" ({', '.join(remarks)})"
        if not (is_brief and table == "forwarding" and network == "ingress"):
            groups[row.text, table, network, shared].append(listed)
    worded = []
    for (action, table, network, shared), every in groups.items():
        start = f"{'+' if action == 'add' else '-'} {table} table of {network}:"
        ended = "" if action == "add" else "no longer "
        names = [name for name in every if not _CONTAINER_ID.fullmatch(name)] or every
        subject = f"{', '.join(names)} {'are' if names[1:] else 'is'} {ended}"
        if action == "skip":
            worded += [] if is_brief else [f"adds no rows: it has no container in {network}"]
        elif table == "name":
            worded.append(f"{start} {subject}at {shared}")
        elif table == "balancer":
            called = shared if shared.startswith("port ") else f"the service's address {shared}"
            worded.append(f"{start} {called} {ended}leads to {', '.join(every)}")
        else:
            worded.append(f"{start} {subject}behind the VXLAN tunnel to {shared}")
    return worded
