"""Rules about what containers print, and the story of a failure: messages between containers."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.runs.checks import rules as judge_rules
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.results.result import Line
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput

HEAD = "title: x\ncontainers:\n  one: {on: node-1}\n  two: {on: node-2}\njudge:\n  - {%s}\n"
PRINTED = (
    (0.1, "one", "leader of term 1"),
    (0.5, "two", "leader of term 2"),
    (0.7, "one", "leader of term 1"),
    (0.9, "two", "leader of term 1"),
    (1.0, "one", '{"begin": 1, "function": "write", "key": "x", "argument": 4}'),
    (1.1, "one", '{"end": 1}'),
    (1.2, "two", '{"begin": 1, "function": "read", "key": "x"}'),
    (1.3, "two", '{"end": 1, "result": null}'),
)


def verdict_of(rule, rows=PRINTED, gaps=(), late_s=(), simulated=True):
    lines = tuple(Line(at=at, who=who, what=what) for at, who, what in rows)
    printed = ContainerOutput(lines=lines, late_s=late_s or (0.0,) * len(lines), gaps=gaps)
    (read,) = parse(HEAD % rule).judge
    return judge_rules.check_output_against_rule(
        read, printed, 9.0, 0.0 if simulated else judge_rules.LATE_S
    )[0].verdict


def judged(rule: str) -> list[tuple[float, str]]:
    verdict = verdict_of(rule)
    assert not verdict.undecided
    return [(failure.at, failure.text) for failure in verdict.findings]


def test_a_rule_tells_when_it_was_broken_and_by_whom() -> None:
    ((at, text),) = judged(r"printed: 'leader of term (\d+)', at_most: 1")
    assert at == 0.9
    assert '"leader of term 1" was printed by one at 0.10 s, two at 0.90 s; at most 1 container may' in text
    assert judged(r"printed: 'leader of term (\d+)', at_most: 1, containers: [two]") == []
    assert judged("printed: Traceback, at_most: 0") == []
    assert judged("printed: leader, at_most: 0")[0][0] == 0.1


def test_what_is_missing_is_sure_only_at_the_end() -> None:
    ((at, text),) = judged("printed: 'ready', at_least: 2")
    assert at == 9.0
    assert 'nobody printed "ready"' in text


def test_the_answers_of_clients_must_fit_to_a_model() -> None:
    assert len(judged("model: register")) == 1
    assert not verdict_of("model: register, containers: [one]").findings
    assert "does not know the function" in judged("model: queue")[0][1]


@pytest.mark.parametrize(
    ("rule", "word"),
    [
        ("printed: leader, at_most: 1", "failed"),
        ("printed: PANIC, at_most: 0", "undecided"),
        ("printed: ready, at_least: 1", "undecided"),
        (r"printed: 'term (\d+)', at_least: 1", "undecided"),
        ("model: register", "undecided"),
        ("printed: PANIC, at_most: 0, containers: [one]", "passed"),
        ("printed: ready, at_least: 1, containers: [one]", "failed"),
    ],
)
def test_with_an_incomplete_log_only_what_was_found_is_sure(rule, word):
    verdict = verdict_of(rule, gaps=(ContainerLogGap("two", "it was cut"),))
    assert verdict.word == word
    assert ("the log of two is incomplete: it was cut" in str(verdict)) is (word == "undecided")


@pytest.mark.parametrize(
    ("rows", "reason"),
    [(PRINTED[:4], "one printed no operation"), (PRINTED[:5], "none of the 1 operations of one succeeded")],
)
def test_a_model_without_answers_is_undecided(rows, reason):
    verdict = verdict_of("model: register, containers: [one]", rows)
    assert verdict.undecided == (f"linearizability as a register: {reason}",)


def test_a_line_that_a_busy_node_has_read_late_accuses_nobody():
    rows = (
        (1.0, "two", '{"begin": 1, "function": "read", "key": "x"}'),
        (1.1, "two", '{"end": 1, "result": 4}'),
        (1.5, "one", '{"begin": 1, "function": "write", "key": "x", "argument": 4}'),
        (1.5, "one", '{"end": 1}'),
    )
    assert verdict_of("model: register", rows, simulated=False).word == "failed"
    assert verdict_of("model: register", rows, late_s=(0, 0, 0.5, 0.5), simulated=False).word == "passed"


@pytest.mark.parametrize(
    ("rule", "reason"),
    [
        ("printed: x", "at_most or at_least"),
        ("at_most: 1", "either printed or model"),
        ("printed: 'a(', at_most: 1", "the pattern"),
        ("model: abacus", "abacus"),
        ("model: set, containers: [three]", 'no container "three"'),
    ],
)
def test_rules_that_cannot_be_are_refused(rule: str, reason: str) -> None:
    with pytest.raises(ScenarioError, match="line 6") as told:
        parse(HEAD % rule)
    assert reason in str(told.value)


RECEIVER = """\
import socket
messages = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
messages.bind(("", 5000))
while True:
    print("got", messages.recv(100).decode(), flush=True)
"""
SENDER = """\
import socket, time
messages = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for number in range(100):
    time.sleep(1)
    messages.sendto(b"apple %d" % number, ("receiver", 5000))
"""
FRUIT = """\
title: no third apple
nodes: 2
networks: {app: {}}
containers:
  receiver: {on: node-1, network: app, image: python, files: fruit, command: [python, receiver.py]}
  sender: {on: node-2, network: app, image: python, files: fruit, command: [python, sender.py]}
  idle: {on: node-2, network: app}
timeline:
  - {at: 1500ms, do: partition, containers: [sender], for: 1s}
  - {at: 2700ms, do: delay, delay: 1ms, for: 1s}
lasts: 6s
judge:
  - {printed: nothing, at_most: 1}
  - {printed: apple 3, at_most: 0}
"""


@pytest.mark.slow
@pytest.mark.long
def test_a_failure_shows_the_messages_and_becomes_smaller(tmp_path: Path) -> None:
    (tmp_path / "fruit").mkdir()
    (tmp_path / "fruit" / "receiver.py").write_text(RECEIVER)
    (tmp_path / "fruit" / "sender.py").write_text(SENDER)
    (tmp_path / "fruit.yaml").write_text(FRUIT)
    report = tmp_path / "report.html"
    command = ["sim", str(tmp_path / "fruit.yaml"), "--shrink", "--report", str(report)]
    said = CliRunner().invoke(shoal, command, standalone_mode=False)
    assert said.return_value == 1
    first, smallest = said.stdout.split("The smallest scenario")
    assert "|x----------|             apple 1 (lost)" in first
    assert "docker" not in first.partition("What containers said before")[2]
    assert "|<----------|             apple 3\n" in first
    assert "*           |             prints: got apple 3\n" in first
    assert "apple 3" in smallest
    assert "lost" not in smallest
    scenario = load(tmp_path / "fruit.smaller.yaml")
    assert set(scenario.containers) == {"receiver", "sender"}
    assert [rule.printed for rule in scenario.judge] == ["apple 3"]
    assert "Messages before the failure" in report.read_text()
