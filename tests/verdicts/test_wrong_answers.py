"""Servers and replicas that still answer after a fault, rightly or wrongly."""

import json

import pytest

from shoal.engines.simulator.play import play
from shoal.judge import Operation, Outcome, judge
from shoal.judge.by_model.terms import FinalState, JudgeOptions
from shoal.scenario.files.load import parse
from tests.verdicts.test_automatic_checks import FETCH, KILL_DB, system

PYTHON_SERVER = """
import http.server, itertools, os, socket
socket.gethostbyname("db")
numbers = itertools.count()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        number = next(numbers)
        self.send_response({status})
        self.end_headers()
http.server.HTTPServer(("", 80), Handler).serve_forever()
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "word"),
    [
        ("429 if number > 4 and number % 2 else 200", "passed"),
        ("500 if number > 4 and number % 2 else 200", "failed"),
        ("429 if number > 4 else 200", "failed"),
        ("os._exit(0) if number > 3 else 200", "failed"),
    ],
    ids=["a rate limit", "every other fails", "no request passes the limit", "it leaves silently"],
)
@pytest.mark.long
def test_the_answers_of_a_server_after_a_fault(status, word, jails):
    fields = json.loads(system("", KILL_DB | {"for": "3s"}, restart="no", traffic=[FETCH], lasts="8s"))
    command = ["python", "-c", PYTHON_SERVER.format(status=status)]
    fields["containers"]["web"] |= {"image": "python", "command": command}
    verdict = play(parse(json.dumps(fields))).result.verdict
    assert verdict.word == word, verdict


@pytest.mark.slow
def test_a_server_that_begins_to_fail_at_times_needs_no_fault_to_be_found(jails):
    fields = json.loads(system("", traffic=[FETCH], lasts="8s"))
    server = PYTHON_SERVER.format(status="500 if number > 4 and number % 2 else 200")
    fields["containers"]["web"] |= {"image": "python", "command": ["python", "-c", server]}
    assert "its requests still fail" in str(play(parse(json.dumps(fields))).result.verdict)


def test_may_differ_allows_no_invented_value_in_a_replica_that_lags():
    history = [
        Operation(client="a", function="add", argument=1, begin=0, end=1, outcome=Outcome.OK),
        *(
            Operation(
                client=name, function="read", result=seen, begin=2, end=3, outcome=Outcome.OK, phase="final"
            )
            for name, seen in (("a", (1,)), ("b", (99,)))
        ),
    ]
    verdict = judge("set", history, JudgeOptions(may_differ=True), FinalState(settle_s=1)).verdict
    assert str(verdict) == "value from nowhere: the final read in b has 99, which nobody wrote"
