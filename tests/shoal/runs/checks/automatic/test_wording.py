"""The fault and the error that a finding about web at 50 s names."""

from shoal.judge.verdict import Finding
from shoal.runs.checks.automatic.wording import with_context, with_last_error
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    cases,
    db,
    end,
    facts,
    kill,
    panic,
    stopped,
    web,
)

FAULTS = {
    "No fault came before it": {"a later fault": facts(kill("web", 51))},
    "No fault had touched it, or a container that it talks to": {"a stranger's fault": facts(kill("db"))},
}
ERRORS = {
    'x. The last error of web: "ERROR a"': {
        "its own log": facts(CALLS_DB, web(panic(), last_lines=["ERROR a"]), db(panic()))
    },
    'x. The last error of db: "panic: boom"': {
        "a dependency's exit": facts(CALLS_DB, db(stopped(9), panic()))
    },
    "x": {"no error of its own": facts(web(end(code=0, message="bye")), db(panic()))},
}


@cases(FAULTS)
def test_the_fault(given, expected):
    finding = with_context(given, Finding("exit", "x", 50), ["web"])
    assert (finding.sentence, finding.statement) == (f"x. {expected}", "x")


@cases(ERRORS)
def test_the_error(given, expected):
    assert with_last_error(given, "x", ["web"]) == expected
