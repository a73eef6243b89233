"""The id of a step, an exit or a limit excuses the same bug in another run, and no other bug."""

import json

import pytest

from shoal.engines.simulator.play import play as play_simulated
from shoal.scenario.files.load import parse
from shoal.scenario.results.failure_ids import error_codes, failure_id

NETWORK = {"networks": {"net": {}}}
PAIR = {"app": {"on": "node-1", "networks": ["net"]}, "web": {"on": "node-2", "networks": ["net"]}}


def play(scenario, accepted=()):
    return play_simulated(
        parse(json.dumps({"title": "ids", "nodes": 2, **scenario, "accept": [*accepted]})), 1
    ).result


def verdicts(known, *others):
    """Accept the failures of one scenario. Return the verdicts of the others."""
    accepted = [*map(failure_id, play(known).verdict.findings)]
    assert accepted
    return [play(other, accepted).verdict.word for other in others]


def step(script, **expected):
    exec_step = {
        "at": "1s",
        "do": "exec",
        "container": "db",
        "command": ["sh", "-c", "echo $SAYS; exit $CODE"],
    }
    says, code = script if isinstance(script, tuple) else (script, 0)
    db = {"on": "node-1", "environment": {"SAYS": says, "CODE": str(code)}}
    return {"containers": {"db": db}, "timeline": [exec_step | expected]}


@pytest.mark.parametrize(
    ("expected", "known", "same", "others"),
    [
        ({"prints_exactly": "100"}, "99", "97", ["101", "0", "-3", "", "the table is gone"]),
        ({"prints": "total 100"}, "total 99", "total 98", ["total 0", "no such table"]),
        ({"prints": "done"}, ("done, status 429", 1), ("done, status 429", 1), [("done, status 500", 1)]),
        ({}, ("FAILED t.py::a - 1 != 2", 1), ("FAILED t.py::a - 3 != 2", 1), [("FAILED t.py::a - gone", 1)]),
        ({"prints": "total 100"}, ("total 100", 1), ("total 100", 1), [("total 99", 1)]),
    ],
)
def test_step(expected, known, same, others):
    words = verdicts(*(step(script, **expected) for script in (known, same, *others)))
    assert words == ["passed"] + ["failed"] * len(others)


def test_accepted_expectation_leaves_the_others_of_its_step_undecided():
    def expecting(**keys):
        expect = {"at": "1s", "do": "expect", "from": "app", "to": "web", "reachable": False}
        return {**NETWORK, "containers": PAIR, "timeline": [expect | keys]}

    assert verdicts(expecting(), expecting()) == ["passed"]
    assert verdicts(expecting(converged=True), expecting(converged=True)) == ["undecided"]


@pytest.mark.parametrize(
    ("text", "codes"),
    [
        ("fatal: status 429", "429"),
        ("upstream said HTTP/1.1 503", "503"),
        ('{"status_code": 500, "took": 431}', "500"),
        ("got 502 from the proxy", "502"),
        ("fatal: 429", "429"),
        ("ERROR 1213 (40001): Deadlock found", "1213"),
        ("E11000 duplicate key", "e11000"),
        ("ERROR 2024-01-02 12:00:00.503 no answer within 500 ms", ""),
        ("error: 512 bytes are missing at offset 404 in pid 431", ""),
        ("error: 172.18.0.3:443 refused", ""),
    ],
)
def test_only_numbers_that_name_an_error_are_part_of_an_id(text, codes):
    assert error_codes(text) == codes


def exiting(*messages):
    program = f"""
import sys, time
with open("/tmp/starts", "a") as file:
    starts = file.tell()
    file.write("x")
time.sleep(6 if starts < {len(messages)} else 999)
sys.exit({messages}[starts])
"""
    api = {"on": "node-1", "image": "python", "restart": "always", "command": ["python", "-c", program]}
    return {"containers": {"api": api}, "lasts": "20s"}


@pytest.mark.usefixtures("jails")
@pytest.mark.long
def test_exit_with_another_status():
    known, other = "fatal: status 429", "fatal: status 500"
    assert verdicts(exiting(known), exiting(known, known), exiting(known, other)) == ["passed", "failed"]
    broad = failure_id(play(exiting(known)).verdict.findings[0]).partition("@")[0]
    result = play(exiting(known, other), [broad])
    assert result.passed
    assert [(each.id, each.exact_id) for each in result.accepted] == [
        (broad, f"{broad}@429"),
        (broad, f"{broad}@500"),
    ]


def test_rule_with_another_status():
    def printing(text):
        containers = {"app": {"on": "node-1", "command": ["echo", text]}}
        return {"containers": containers, "judge": [{"printed": "bad", "at_most": 0}], "lasts": "1s"}

    assert verdicts(*map(printing, ("bad status 429", "bad status 429", "bad status 500"))) == [
        "passed",
        "failed",
    ]


def cut(seconds, **limit):
    return {
        **NETWORK,
        "containers": PAIR,
        "traffic": [{"from": "app", "to": "web", "every": "500ms", **limit}],
        "timeline": [{"at": "2s", "do": "partition", "containers": ["web"], "for": f"{seconds}s"}],
        "lasts": f"{seconds + 6}s",
    }


@pytest.mark.parametrize("limit", [1, "2%"])
@pytest.mark.long
def test_lost_requests_excuse_no_longer_outage(limit):
    assert verdicts(*(cut(seconds, may_lose=limit) for seconds in (2, 2.5, 20))) == ["passed", "failed"]


def test_latency_excuses_no_higher_one():
    def slow(delay):
        fault = {"at": "1s", "do": "delay", "containers": ["web"], "delay": f"{delay}ms", "for": "3s"}
        return cut(0, latency={"p90": "10ms"}) | {"timeline": [fault]}

    assert verdicts(slow(30), slow(32), slow(300)) == ["passed", "failed"]


@pytest.mark.long
def test_lost_requests_excuse_no_error_status():
    def fetching(*steps):
        scenario = cut(2, may_lose=1, kind="fetch")
        scenario["containers"] = PAIR | {"web": PAIR["web"] | {"image": "nginx"}}
        return scenario | {"timeline": [*scenario["timeline"], *steps], "lasts": "12s"}

    errors = {"at": "7s", "do": "answer", "request": "GET", "containers": ["app"], "status": 500, "for": "2s"}
    assert verdicts(fetching(), fetching(), fetching(errors)) == ["passed", "failed"]


def test_watch_that_fell_excuses_no_reset():
    def counting(*values):
        script = "; ".join(f"echo {value} > /tmp/n; sleep 2" for value in values)
        db = {"on": "node-1", "command": ["sh", "-c", f"{script}; sleep 99"]}
        watch = {"containers": ["db"], "command": ["cat", "/tmp/n"], "never_falls": True}
        return {"containers": {"db": db}, "watch": {"rows": watch}, "lasts": "9s"}

    assert verdicts(counting(9, 8), counting(9, 7, 6), counting(9, 8, 0)) == ["passed", "failed"]
