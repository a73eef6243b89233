"""Records the messages of a run, for a sequence diagram of what led to its first finding."""

from __future__ import annotations

import asyncio
import dataclasses
import json

from shoal.judge.verdict import Verdict
from shoal.maelstrom.messages import Message, is_client
from shoal.maelstrom.result import Change, Result, text_of
from shoal.node.model.overview import HostOverview, Overview
from shoal.node.swarm.address_book import LAN
from shoal.report import messages as report
from shoal.report.messages import Row
from shoal.scenario.results import result as scenario_result
from shoal.web import document
from shoal.web.journal import Journal
from shoal.web.recorder import Recorder

MESSAGES_MAX = 200_000
TEXT_CHARACTERS = 90
ON_THE_WAY_S = 0.2
"""A message sent within this time before the end of a run counts as in flight, not as lost."""


class NodeMessages:
    """Logs the messages of a Maelstrom run. ``watch`` is for Watch.messages (shoal/maelstrom/play.py)."""

    def __init__(self) -> None:
        self._log = report.MessageLog(MESSAGES_MAX)
        self._begun: float | None = None

    def watch(self, event: str, message: Message) -> None:
        """Log that a message was sent or delivered."""
        now = asyncio.get_running_loop().time()
        self._begun = now if self._begun is None else self._begun
        if event == "send":
            source, target = ("clients" if is_client(name) else name for name in (message.src, message.dest))
            self._log.send(message.id, now - self._begun, source, target, _text(message))
        else:
            self._log.arrive(message.id)

    def rows(self, result: Result, until_s: float, count: int) -> tuple[list[str], list[Row]]:
        """Return a diagram's lanes and rows: all faults and the last ``count`` messages to ``until_s``."""
        end_s = self._log.sent[-1].at if self._log.sent else 0.0
        rows = [Row(change.at_s, change.text) for change in result.faults if change.at_s <= until_s]
        for row in [one for one in self._log.sent if one.at <= until_s][-count:]:
            fate = " (not there when the run ends)" if row.at > end_s - ON_THE_WAY_S else " (lost)"
            rows.append(row if row.arrived else dataclasses.replace(row, text=row.text + fate))
        lanes = sorted({name for row in rows for name in (row.source, row.target) if name})
        return lanes, sorted(rows, key=lambda row: row.at)


def _text(message: Message) -> str:
    fields = {
        key: value for key, value in message.body.items() if key not in ("type", "msg_id", "in_reply_to")
    }
    text = " ".join(
        [str(message.body.get("type")), *(f"{key}={json.dumps(value)}" for key, value in fields.items())]
    )
    return text if len(text) <= TEXT_CHARACTERS else f"{text[:TEXT_CHARACTERS]}..."


def replay_page(log: NodeMessages, result: Result, until_s: float, diagram: list[str], again: str) -> str:
    """Return the page that replays a run up to ``until_s``, with nodes as hosts and messages as packets."""
    names, rows = log.rows(result, until_s, MESSAGES_MAX)
    changes = iter(result.faults)  # rows without a source are these faults, in the same order
    recorder = Recorder(journal := Journal())
    recorder.advance(0.0)
    for name in names:
        recorder.answered(name, Overview(host=HostOverview()), ())
    for row in rows:
        journal.advance(row.at)
        if row.source:
            lost = "" if row.arrived else "not_arrived"
            ends = {"network": LAN, "source": row.source, "target": row.target, "lost": lost}
            text = f"{row.source} → {row.target}: {row.text}"
            journal.add("packet", {**ends, "text": text, "outer": (), "inner": [text], "walk": ()})
            if lost:
                journal.add("drops", {"node": row.target, "network": LAN, "reason": lost, "count": 1})
        else:
            _record_fault(recorder, next(changes))
    findings = tuple(dataclasses.replace(one, at=one.at or journal.now) for one in result.mistakes)
    journal.advance(max([journal.now, *(one.at for one in findings)]))
    verdict = Verdict(findings, result.undecided)
    shown = scenario_result.Result(title=result.title, world="simulated", seed=result.seed, verdict=verdict)
    run = {
        "again": again,
        "summary": [*text_of(result, again)],
        "result": shown.as_json(),
        "messages": diagram,
        "forks": (),
    }
    return document.page(
        document.whole({"title": result.title, "origin": 0.0, "is_lab": True, "run": run}, journal)
    )


def _record_fault(recorder: Recorder, change: Change) -> None:
    journal, well = recorder.journal, Overview(host=HostOverview())
    journal.add("event", change.text)
    match change.kind:
        case "crash":
            recorder.absent(change.node, "dead")
        case "pause":
            recorder.absent(change.node, "frozen")
        case "start" | "resume":
            recorder.answered(change.node, well, ())
        case "heal":
            journal.set("change", "network", None)
            for node, host in journal.all("host").items():
                if host["state"] == "frozen":
                    recorder.answered(node, well, ())
        case "network":
            journal.set("change", "network", f"The last change of the network: {change.text}.")
