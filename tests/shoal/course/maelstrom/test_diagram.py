"""The diagram counts only true retries, and names the sender of a message to several nodes."""

import re

from shoal.course.maelstrom.diagram import RunSequenceDiagram
from shoal.course.maelstrom.result import FaultEvent, Result
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.transcript import RecordedRun, TranscriptEntry
from shoal.course.maelstrom.workloads.workload import Options
from shoal.judge.verdict import Verdict


def message(at: float, source: str = "n1", target: str = "n3", *, arrives: bool = False) -> TranscriptEntry:
    number = int(at * 1000)
    return TranscriptEntry(
        number, at, source, b"{}", target, "get", number, arrived_at=at if arrives else None
    )


def drawn(*messages: TranscriptEntry, faults: tuple[FaultEvent, ...] = ()) -> str:
    played = RecordedRun(
        Result(title="", seed=0, clock="virtual", verdict=Verdict(), figures={}, faults=faults)
    )
    for entry in messages:
        played.transcript.of_nodes.add(entry)
    return "\n".join(
        RunSequenceDiagram(Settings("echo", Options(("n1", "n2", "n3"), 1)), played).terminal_lines()
    )


def test_retries_are_counted_once_and_not_across_a_crash() -> None:
    faults = FaultEvent(3.2, "n1 crashes", "crash", "n1"), FaultEvent(3.5, "n1 starts again", "start", "n1")
    text = drawn(*map(message, (1, 2, 3, 4)), message(5, arrives=True), message(6), faults=faults)
    assert re.findall("sent (.*) s", text) == ["3 times from 1.00 to 3.00", "2 times from 4.00 to 5.00"]


def test_equal_messages_for_separate_requests_are_no_retries() -> None:
    assert "times" not in drawn(message(1), message(2, "c1", "n1", arrives=True), message(2.001))


def test_a_message_to_several_nodes_names_its_sender() -> None:
    text = drawn(message(1, target="n1", arrives=True), message(1, target="n2", arrives=True), message(1))
    assert "n1 to each of n1, n2, n3" in text
    assert "<" not in text
