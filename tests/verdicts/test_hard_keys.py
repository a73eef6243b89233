"""A key that is quickly found wrong hides no earlier finding on a key that needs a long search."""

import json

from shoal.engines.simulator.play import play
from shoal.judge import Operation, Outcome
from shoal.judge.by_model.table import judge
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.scenario.files.load import parse

OVERLAPPING = 10


def prints_stale_read(key: str, writes: int) -> str:
    """Return shell commands that print overlapping writes, and then a read of nothing."""
    lines = [
        *({"begin": number, "function": "write", "key": key, "argument": number} for number in range(writes)),
        *({"end": number} for number in range(writes)),
        {"begin": 0, "function": "read", "key": key},
        {"end": 0, "result": None},
    ]
    return "".join(f"echo '{json.dumps(line)}'; sleep 0.01; " for line in lines)


def test_an_unplanned_fault_excuses_no_stale_read_before_it(monkeypatch):
    create = FailureCauseClassifier.__init__

    def with_a_fault(parties, *given, **named):
        create(parties, *given, **named)
        parties.slowdowns.record(
            InfrastructureSlowdown(3, 3, "node-1 lost its lease", "run it again", is_fault=True)
        )

    monkeypatch.setattr(FailureCauseClassifier, "__init__", with_a_fault)
    script = f"{prints_stale_read('hard', OVERLAPPING)}sleep 4; {prints_stale_read('easy', 1)}sleep 99"
    containers = {"client": {"on": "node-1", "command": ["sh", "-c", script]}}
    fields = {"title": "t", "nodes": 1, "lasts": "6s", "judge": [{"model": "register"}]}
    verdict = play(parse(json.dumps(fields | {"containers": containers}))).result.verdict
    assert (verdict.word, "key hard" in str(verdict)) == ("failed", True), verdict


def test_a_workload_fails_at_its_earliest_finding():
    def stale_read(key: str, writes: int, at: int) -> list[Operation]:
        found = [
            Operation("a", "write", key, number, None, at, at + 1, Outcome.OK) for number in range(writes)
        ]
        return [*found, Operation("b", "read", key, None, None, at + 2, at + 3, Outcome.OK)]

    history = [*stale_read("hard", OVERLAPPING, 0), *stale_read("easy", 1, 10)]
    verdict = judge("register", history).verdict
    assert ([finding.at for finding in verdict.findings], verdict.undecided) == ([3, 13], ())
