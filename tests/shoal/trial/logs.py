"""Builds logs of calls with a known meaning."""

from shoal.cluster.calls.entries import Call, Connection
from shoal.node.model.call_protocols import CallProtocol
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.result import TESTS

OUTCOMES = {"2": "ok", "4": "refused", "5": "failed"}


def call(link, kind, began, ended, result="200", **fields):
    """Return a call on a link such as "web>db". ``result`` is a status, or an outcome without a reply."""
    caller, callee = link.split(">")
    connection = Connection(
        caller=caller or TESTS,
        callee=callee,
        caller_container=caller,
        callee_container=callee,
        protocol=CallProtocol.HTTP1 if "/" in kind else CallProtocol.REDIS,
    )
    is_answered = result.isdecimal()
    defaults = {
        "connection": connection,
        "is_write": kind.split()[0] in ("POST", "DELETE", "RPUSH", "SET"),
        "outcome": OUTCOMES[result[0]] if is_answered else result,
        "status": result if is_answered else "",
        "answered": ended if is_answered else None,
    }
    return Call(kind=kind, began=began, ended=ended, **(defaults | fields))


def run_of(*calls, problem="", **fields):
    ordered = sorted(calls, key=lambda entry: entry.began)
    requests = [entry for entry in ordered if entry.caller == TESTS]
    return UserTestsResult(0.0, 100.0, problem=problem, calls=ordered, requests=requests, **fields)


def listing(result="200"):
    return call(">web", "GET /notes", 90, 93, result), call("web>db", "LRANGE", 91, 92)


def usual_notes(writes=1):
    """Return the usual calls of an application that adds a note and lists it."""

    def one_run():
        pushes = [
            call("web>db", "RPUSH", 1 + turn, 1.5 + turn, request_digest=turn) for turn in range(writes)
        ]
        return run_of(call(">web", "POST /notes", 0, 80), *pushes, *listing())

    return UsualCalls([one_run(), one_run()])
