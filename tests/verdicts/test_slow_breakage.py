"""Systems that break slowly, or without a fault, fail. Right ones that look like them pass."""

import pytest

import shoal
from tests.verdicts.systems import assert_verdict
from tests.verdicts.test_automatic_checks import (
    CALLS_DB,
    CORRUPT,
    FETCH,
    KILL,
    KILL_DB,
    SERVE,
    SET,
    restarts_as,
    system,
)

REFUSED = "echo connection refused; exit 1"
COUNT_STARTS = "test -f /tmp/2 && touch /tmp/3; test -f /tmp/1 && touch /tmp/2; touch /tmp/1"
BREAKS = f"timeout 4 {SERVE}; echo ERROR no pool; sleep 999"
STICKS = "sleep 4; touch /tmp/stuck; sleep 999"
CLOSES = f"while ! test -f /tmp/closed; do timeout 2 {SERVE}; done; sleep 999"
CLOSE = {"at": "3s", "do": "exec", "container": "web", "command": ["touch", "/tmp/closed"]}
CASES = {
    "a crash loop that begins near a fault": (
        system("sleep 8; echo panic: boom; exit 2", KILL_DB, lasts="9s"),
        "failed",
        "did not come back",
    ),
    "one panic after the fault of a dependency": (
        system(restarts_as(SERVE, f"{CALLS_DB}; sleep 8; echo panic: boom; exit 2"), KILL_DB, lasts="9s"),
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
        "has ended 2 times, first after",
    ),
    "it may crash now and then": (
        system("sleep 8; echo panic: boom; exit 2", lasts="9s", may_crash=True),
        "passed",
        "has crashed",
    ),
    "it notices a fault late": (
        system(restarts_as(SERVE, f"{CALLS_DB}; sleep 60; {REFUSED}"), KILL_DB, lasts="61s"),
        "passed",
        "has ended after",
    ),
    "requests break without a fault": (
        system(BREAKS, traffic=[FETCH], lasts="8s"),
        "failed",
        '"ERROR no pool". No fault came before it. `may_stay_broken: true`',
    ),
    "writes break without a fault": (
        system(STICKS, traffic=[SET], lasts="8s"),
        "failed",
        "writes still fail",
    ),
    "they may break": (system(BREAKS, traffic=[FETCH | {"may_stay_broken": True}], lasts="8s"), "passed", ""),
    "they may be lost": (system(BREAKS, traffic=[FETCH | {"may_lose": 9}], lasts="8s"), "passed", ""),
    "the run ends in a short outage": (
        system(BREAKS.replace("sleep 999", f"sleep 5; {SERVE}"), traffic=[FETCH], lasts="8s"),
        "passed",
        "",
    ),
    "a command closes the server": (system(CLOSES, CLOSE, traffic=[FETCH], lasts="8s"), "passed", ""),
    "the server may be a job": (
        system(f"timeout 4 {SERVE}; true", restart="no", traffic=[FETCH], lasts="8s"),
        "undecided",
        "It may have finished",
    ),
    "the server is a job": (
        system(f"timeout 4 {SERVE}; true", restart="no", traffic=[FETCH], lasts="8s", may_stay_down=["web"]),
        "passed",
        "",
    ),
}


@pytest.mark.parametrize("name", CASES)
@pytest.mark.long
def test_a_scenario(name):
    assert_verdict(*CASES[name])


@pytest.mark.parametrize(("closes", "word"), [(True, "passed"), (False, "failed")])
@pytest.mark.long
def test_a_script_may_break_its_traffic_with_a_command(closes, word):
    found = "passed"
    try:
        with shoal.simulated(nodes=1) as swarm:
            db = swarm.run("db", "sh", "-c", "sleep 999" if closes else STICKS)
            load = swarm.workload("set", ["db"], add=SET["add"], read=SET["read"], settle=1)
            swarm.sleep(3)
            if closes:
                db.execute("touch", "/tmp/stuck")
            swarm.sleep(3)
            load.finish()
    except AssertionError:
        found = "failed"
    assert found == word
