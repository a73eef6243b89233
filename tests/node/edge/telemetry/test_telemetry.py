"""The log of a node: one event a line, for people or programs, and never more than its bound."""

import json
import os
import re
import resource
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from shoal.cluster.log_files import NodeLogFollower
from shoal.node.config import NodeConfig
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.telemetry.event_log import LEVEL_OF, TelemetryEventLogger
from shoal.node.edge.telemetry.log_lines import UNREADABLE, format_json_log_line, format_text_log_line, read
from shoal.node.edge.telemetry.log_output import STANDARD_OUTPUT, LogLineWriter
from shoal.node.errors import InvalidParameter
from tests.support.waiting import TIMEOUT_S

ROOT = Path(__file__).parents[4]


class Clock(SystemClock):
    def wall(self) -> float:
        return 1_767_225_600.25


def log(path: Path, bytes_max: int = 10_000, **settings: str) -> TelemetryEventLogger:
    return TelemetryEventLogger("node-1", LogLineWriter(path, bytes_max), Clock(), **settings)


def test_an_event_is_a_line_that_a_person_can_read(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log")
    telemetry.emit("member.joined", after_s=0.5)
    telemetry.emit("store.away", reason='no "answer"\nat all', empty="", number="10")
    telemetry.close()
    assert (tmp_path / "node.log").stat().st_mode & 0o777 == 0o600
    assert (tmp_path / "node.log").read_text().splitlines() == [
        "2026-01-01T00:00:00.250Z info member.joined node=node-1 after_s=0.5",
        "2026-01-01T00:00:00.250Z warning store.away node=node-1 "
        r'reason="no \"answer\"\nat all" empty="" number="10"',
    ]


def test_or_a_line_of_json_for_programs(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log", log_format="json")
    telemetry.emit("store.away", reason=OSError("no answer"), after_s=0.5)
    telemetry.close()
    assert json.loads((tmp_path / "node.log").read_text()) == {
        "timestamp": "2026-01-01T00:00:00.250Z",
        "level": "warning",
        "event": "store.away",
        "node": "node-1",
        "reason": "no answer",
        "after_s": 0.5,
    }


def test_the_level_can_be_changed_while_it_runs(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log", level="warning")
    telemetry.emit("member.joined")
    assert telemetry.set_level("debug") == "warning"
    telemetry.emit("swarm.endpoint_made")
    assert telemetry.set_level("error") == "debug"
    telemetry.emit("store.away")
    with pytest.raises(InvalidParameter, match="choose from debug, info, warning, error"):
        telemetry.set_level("loud")
    telemetry.close()
    assert [read(line)["event"] for line in (tmp_path / "node.log").read_text().splitlines()] == [
        "swarm.endpoint_made"
    ]


def test_what_went_wrong_is_a_warning_and_every_level_belongs_to_an_event() -> None:
    code = [path.read_text() for path in (ROOT / "node").rglob("*.py") if path.name != "telemetry.py"]
    events = set(re.findall(r'"([a-z]+\.[a-z_]+)"', "\n".join(code)))
    assert LEVEL_OF.keys() <= events
    wrong = re.compile(r"\.(away|refused|unreadable|not_\w+)")
    assert {event for event in events if wrong.search(event)} - {UNREADABLE} <= LEVEL_OF.keys()


def test_details_are_for_others_too_only_while_the_log_has_them(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log", level="warning")
    assert telemetry.is_suppressed("swarm.endpoint_made")
    assert not telemetry.is_suppressed("container.start")
    telemetry.set_level("debug")
    assert not telemetry.is_suppressed("swarm.endpoint_made")
    telemetry.close()


def test_a_log_goes_on_where_an_earlier_life_of_the_node_stopped(tmp_path: Path) -> None:
    for life in (1, 2):
        telemetry = log(tmp_path / "node.log")
        telemetry.emit("node.started", life=life)
        telemetry.close()
    assert len((tmp_path / "node.log").read_text().splitlines()) == 2


def test_the_log_stays_within_its_bound_and_is_read_without_a_gap(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log")
    reader = NodeLogFollower(NodeConfig(name="node-1", directory=tmp_path))
    seen: list[str] = []
    for number in range(2_000):
        telemetry.emit("something", number=number)
        if number % 100 == 0:
            seen += reader.read_new_lines()
    seen += reader.read_new_lines()
    reader.close()
    telemetry.close()
    files = sorted(path.name for path in tmp_path.iterdir())
    assert files == ["node.log", "node.log.1"]
    assert all((tmp_path / name).stat().st_size <= 10_000 for name in files)
    assert [read(line)["number"] for line in seen] == list(range(2_000))


def test_a_field_is_cut_off_before_it_floods_the_log(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log")
    telemetry.emit("flood", value="x" * 1_000_000)
    telemetry.close()
    assert (tmp_path / "node.log").stat().st_size < 2_000


def test_telling_never_fails_and_what_is_lost_is_counted(tmp_path: Path) -> None:
    full = tmp_path / "node.log"
    full.symlink_to("/dev/full")
    output = LogLineWriter(full)
    telemetry = TelemetryEventLogger("node-1", output, Clock())
    telemetry.emit("nobody.hears")
    telemetry.close()
    assert output.lost == 1


def test_once_there_is_room_again_the_log_says_how_much_it_lacks(tmp_path: Path) -> None:
    telemetry = log(tmp_path / "node.log")
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    telemetry.emit("before")
    resource.setrlimit(resource.RLIMIT_FSIZE, (70, hard))  # room for one line and a part of the next
    try:
        for number in range(3):
            telemetry.emit("meanwhile", number=number)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    telemetry.emit("after")
    telemetry.close()
    lines = [read(line) for line in (tmp_path / "node.log").read_text().splitlines()]
    assert [line["event"] for line in lines] == ["before", "log.unreadable", "after", "log.lost"]
    assert lines[-1]["lines"] == 3


def test_a_reader_of_standard_output_that_stands_still_stops_nobody(tmp_path: Path) -> None:
    program = f"""
from pathlib import Path
from shoal.node.edge.telemetry.log_output import LogLineWriter
output = LogLineWriter(Path("{STANDARD_OUTPUT}"))
while not output.lost:
    output.write("x" * 1000)
"""
    reader, writer = os.pipe()
    try:
        subprocess.run(
            [sys.executable, "-c", program], cwd=ROOT, stdout=writer, check=True, timeout=TIMEOUT_S
        )
    finally:
        os.close(reader)
        os.close(writer)


VALUES = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text(max_size=100)


@given(st.dictionaries(st.sampled_from(["network", "revision", "reason"]), VALUES))
@pytest.mark.long
def test_whatever_is_told_is_one_line_of_printable_ascii_and_read_again(fields: dict[str, object]) -> None:
    line = {"timestamp": "2026-01-01T00:00:00.250Z", "level": "info", "event": "a.b", **fields}
    for text in (format_text_log_line(line), format_json_log_line(line)):
        assert text.isascii()
        assert text.isprintable()
        assert read(text) == line
