"""Systems that break slowly, or without a fault, fail. Right ones that look like them pass."""

import pytest

from shoal.report.summary import summary
from shoal.scenario.files.load import parse
from shoal.simulator.play import play
from tests.verdicts.test_automatic_checks import CORRUPT, KILL, KILL_DB, SERVE, restarts_as, system

REFUSED = "echo connection refused; exit 1"
COUNT_STARTS = "test -f /tmp/2 && touch /tmp/3; test -f /tmp/1 && touch /tmp/2; touch /tmp/1"
CASES = {
    "a crash loop that begins near a fault": (
        system("sleep 8; echo panic: boom; exit 2", KILL_DB, lasts="9s"),
        "failed",
        "did not come back",
    ),
    "one panic near a fault": (
        system(restarts_as(SERVE, "sleep 8; echo panic: boom; exit 2"), KILL_DB, lasts="9s"),
        "passed",
        "has ended after",
    ),
    "a kill interrupts a crash loop": (
        system(restarts_as(f"sleep 8; {CORRUPT}"), KILL, KILL | {"at": "30s"}, lasts="31s"),
        "failed",
        "did not come back",
    ),
    "it never gets its connection": (
        system(f"sleep 8; {REFUSED}", lasts="9s"),
        "failed",
        "did not come back",
    ),
    "it loses its connection again and again": (
        system(restarts_as(f"sleep 40; {REFUSED}"), KILL, lasts="90s"),
        "failed",
        "did not come back",
    ),
    "it waits twice for a slow dependency": (
        system(f"test -f /tmp/3 && {SERVE}; {COUNT_STARTS}; sleep 40; {REFUSED}", KILL, lasts="90s"),
        "passed",
        "has ended 2 times after",
    ),
    "it may crash now and then": (
        system("sleep 8; echo panic: boom; exit 2", lasts="9s", may_crash=True),
        "passed",
        "has crashed",
    ),
    "it notices a fault late": (
        system(restarts_as(SERVE, f"sleep 60; {REFUSED}"), KILL_DB, lasts="61s"),
        "passed",
        "has ended after",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_a_scenario(name):
    text, word, said = CASES[name]
    result = play(parse(text)).result
    printed = "\n".join(summary(parse(text), result))
    assert (result.verdict.word, said in printed) == (word, True), printed
