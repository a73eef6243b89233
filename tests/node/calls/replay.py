"""Replays traffic through readers. A piece of it is (connection, is_from_caller, data); b"" is a FIN."""

import json
import socket
from collections import defaultdict
from pathlib import Path
from urllib.parse import quote_from_bytes, unquote_to_bytes

from shoal.node.calls.events import Cancelled, Pushed, ReplyEnded, RequestBegan
from shoal.node.calls.reader import ConnectionReader

RECORDINGS = Path(__file__).parent / "recordings"


def save(name, pieces):
    host = socket.gethostname().encode()  # MySQL's connector sends it
    pieces = [(*origin, data.replace(host, b"x" * len(host))) for *origin, data in pieces]
    lines = [json.dumps([*origin, quote_from_bytes(data, " /:,()*$=")]) for *origin, data in pieces]
    (RECORDINGS / f"{name}.jsonl").write_text("\n".join(lines) + "\n")


def load(name):
    lines = (RECORDINGS / f"{name}.jsonl").read_text().splitlines()
    return [(*origin, unquote_to_bytes(text)) for *origin, text in map(json.loads, lines)]


def feed(reader, is_from_caller, data):
    if is_from_caller:
        return reader.feed_from_caller(data)
    return reader.feed_from_callee(data) if data else reader.end_of_callee()


def replay(pieces, **options):
    """Return the readers, and each event with its connection."""
    readers = defaultdict(lambda: ConnectionReader(**options))
    events = [(number, event) for number, *piece in pieces for event in feed(readers[number], *piece)]
    return list(readers.values()), events


def describe(events):
    """Return a line for each call, and then one for each pushed message."""
    lines, pushed = {}, []
    for connection, event in events:
        match event:
            case RequestBegan(number, kind):
                flags = [flag for flag in ("write", "blocking", "setup") if getattr(event, f"is_{flag}")]
                lines[connection, number] = ", ".join([kind, *flags])
            case ReplyEnded(number, reply_class, status):
                lines[connection, number] += f": {reply_class} {status}".rstrip()
            case Cancelled(number, is_by_caller):
                lines[connection, number] += f": cancelled by {'caller' if is_by_caller else 'callee'}"
            case Pushed():
                pushed.append("pushed")
    return [*lines.values(), *pushed]


def check_truth(pieces, driver):
    readers, events = replay(pieces)
    assert {(reader.protocol, reader.fallback_reason) for reader in readers} == {(driver.protocol, "")}
    calls = [line for line in describe(events) if ", setup" not in line]
    assert calls == driver.calls, calls


def in_turns(*turns):
    """Return the pieces of a connection whose ends take turns. The caller begins, and None passes."""
    return [(0, index % 2 == 0, data) for index, data in enumerate(turns) if data is not None]


def talk(*turns, **options):
    """Return the protocol of a connection, and then the lines of its calls."""
    (reader,), events = replay(in_turns(*turns), **options)
    return [reader.protocol, *describe(events)]
