"""What the exit code and output of a command say about its operation."""

import pytest

from shoal.judge import Outcome as Known
from shoal.runs.workload.replies import interpret_reply
from shoal.scenario.schema.background import ScenarioCommand


@pytest.mark.parametrize(
    ("shape", "patterns", "code", "text", "outcome", "result"),
    [
        ("write", {}, 0, "", "ok", None),
        ("write", {}, 0, "BEGIN\nINSERT 0 1\nCOMMIT\n", "ok", None),
        ("write", {}, 0, "INSERT 0 0\n", "unknown", None),
        ("write", {}, 0, "\n", "unknown", None),
        (
            "write",
            {},
            0,
            "WARNING:  canceling wait for synchronous replication\nINSERT 0 1\n",
            "unknown",
            None,
        ),
        ("write", {}, 1, "OK\n", "unknown", None),
        ("write", {"ok": "^stored$"}, 0, "hello\nstored\n", "ok", None),
        ("write", {"failed": "READONLY"}, 0, "READONLY You can't\n", "failed", None),
        ("write", {"failed": "refused"}, 137, "refused, trying again\n", "unknown", None),
        ("write", {"failed": "refused"}, -1, "node-2 does not answer: refused", "unknown", None),
        ("write", {"ok": "OK", "failed": "refused"}, 0, "refused\nOK\n", "unknown", None),
        ("conditional", {}, 0, "", "unknown", None),
        ("values", {}, 0, "[1, 2]\n", "ok", (1, 2)),
        ("values", {}, 0, "1\n2\nERROR:  terminating\n", "unknown", None),
        ("values", {"values": r"v=(\d+)"}, 0, "id=9 v=1\nid=8 v=2\n", "ok", (1, 2)),
        ("values", {"values": r"v=(\d+)"}, 0, "try later\n", "unknown", None),
        ("value", {}, 0, "1\n2\n", "unknown", None),
    ],
)
def test_replies(shape, patterns, code, text, outcome, result):
    reply = interpret_reply(shape, ScenarioCommand(command=("x",), **patterns), code, text)
    assert (reply.outcome, reply.result) == (Known(outcome), result)


@pytest.mark.parametrize(
    ("shape", "stdout", "stderr", "outcome", "result"),
    [
        ("values", "1\n2\n", "fetched 2 rows in 7 ms\n", "ok", (1, 2)),
        ("values", "1\n", "Connection reset by peer\n", "unknown", None),
        ("values", "\n", "1\n2\n", "ok", (1, 2)),
        ("value", "0\n", "try later\n", "unknown", None),
        ("write", "INSERT 0 1\n", "WARNING:  canceling wait for synchronous replication\n", "unknown", None),
        ("write", "OK\n", "503\n", "ok", None),
        ("write", "", "connecting\n", "unknown", None),
    ],
)
def test_the_answer_is_on_one_stream(shape, stdout, stderr, outcome, result):
    reply = interpret_reply(shape, ScenarioCommand(command=("x",)), 0, stdout, stderr)
    assert (reply.outcome, reply.result) == (Known(outcome), result)
