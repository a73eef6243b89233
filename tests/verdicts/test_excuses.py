"""A fault, a step or an expectation excuses only the exits that it can have caused, or that it states."""

import json

import pytest

import shoal
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from tests.verdicts.systems import (
    AWAITS_FILE,
    CALLS_WEB,
    CRASHED,
    CUT,
    DELAY,
    END,
    PANIC,
    PAUSE_DB,
    PAUSE_WEB,
    PINGS,
    TOLERATED,
    UNREACHABLE,
    assert_verdict,
    by_port,
    exits_once,
    run_in,
    served,
    serves_and,
    step,
    with_service,
)
from tests.verdicts.test_automatic_checks import (
    CALLS_DB,
    CORRUPT,
    FETCH,
    KILL,
    KILL_DB,
    NEEDS_DB,
    SERVE,
    STOP_DB,
    restarts_as,
    system,
)

CASES = {
    "a callee is paused": (served(exits_once(5, CALLS_DB), PAUSE_DB), "passed", TOLERATED),
    "a stranger is paused": (served(exits_once(5), PAUSE_DB), "failed", CRASHED),
    "the fault comes after the exit": (
        served(exits_once(2, CALLS_DB), PAUSE_DB | {"at": "6s"}),
        "failed",
        CRASHED,
    ),
    "the first call comes after the exit": (
        served(restarts_as(f"{CALLS_DB}; {SERVE}", serves_and("sleep 5; exit 1")), PAUSE_DB),
        "failed",
        CRASHED,
    ),
    "a callee's callee is paused": (
        served(
            exits_once(5, CALLS_DB),
            PAUSE_DB | {"container": "disk"},
            scripts={"db": PINGS.format("disk"), "disk": "sleep 9999"},
        ),
        "passed",
        TOLERATED,
    ),
    "it only looks up a dead callee": (
        served(exits_once(1, f"sleep 4; {CALLS_DB}"), KILL_DB | {"for": "3s"}),
        "passed",
        TOLERATED,
    ),
    "a client is paused": (served(exits_once(5), PAUSE_DB, scripts={"db": CALLS_WEB}), "passed", TOLERATED),
    "a client was paused long ago": (
        served(exits_once(18), PAUSE_DB, scripts={"db": CALLS_WEB}, lasts="20s"),
        "failed",
        CRASHED,
    ),
    "a client was stopped long ago": (
        served(exits_once(28), STOP_DB, scripts={"db": CALLS_WEB}, lasts="30s"),  # the stop takes 10 s
        "failed",
        CRASHED,
    ),
    "a client has only looked it up": (
        served(exits_once(5), PAUSE_DB, scripts={"db": "sleep 1; nslookup web; sleep 9999"}),
        "failed",
        CRASHED,
    ),
    "another server of its client is paused": (
        served(exits_once(5), PAUSE_DB, scripts={"probe": PINGS.format("db")}),
        "failed",
        CRASHED,
    ),
    "another link of its client is cut": (
        served(
            exits_once(5),
            CUT | {"containers": ["probe"], "to": ["db"]},
            scripts={"probe": PINGS.format("db")},
        ),
        "failed",
        CRASHED,
    ),
    "the hosts are cut": (
        served(exits_once(5, CALLS_DB), CUT | {"groups": [["node-1"], ["node-2"]]}),
        "passed",
        TOLERATED,
    ),
    "other hosts are cut": (
        served(exits_once(5, CALLS_DB), CUT | {"groups": [["node-3"], ["node-2"]]}, nodes=3),
        "failed",
        CRASHED,
    ),
    "a callee's host is paused": (
        served(exits_once(5, CALLS_DB), step("pause", node="node-1") | {"for": "1s"}),
        "passed",
        TOLERATED,
    ),
    "it finds a dead connection late": (
        served(exits_once(20, CALLS_DB), KILL_DB, lasts="22s"),
        "passed",
        TOLERATED,
    ),
    "it has served long after its pause": (served(exits_once(20), PAUSE_WEB, lasts="22s"), "failed", CRASHED),
    "it has served long after its restart": (
        served(
            f"test -f /tmp/last && {SERVE}; "
            + restarts_as(serves_and(f"touch /tmp/last; {CALLS_DB}; sleep 15; exit 1")),
            KILL,
            lasts="22s",
        ),
        "failed",
        CRASHED,
    ),
    "a callee finishes": (
        served(exits_once(5, CALLS_DB), scripts={"db": "sleep 4"}),
        "passed",
        'after "the end of db"',
    ),
    "a stranger finishes": (served(exits_once(5), scripts={"db": "sleep 4"}), "failed", CRASHED),
    "a signal after a callee's pause": (
        served(exits_once(5, CALLS_DB, "exit 134"), PAUSE_DB),
        "failed",
        "died of SIGABRT",
    ),
    "it is killed from within": (served(exits_once(5, how="exit 137")), "failed", CRASHED),
    "it is killed after a client's command": (
        served(exits_once(4, how="exit 137"), run_in("probe", "true")),
        "failed",
        CRASHED,
    ),
    "it is killed long after a command": (
        served(exits_once(7, how="exit 137"), run_in("web", "true")),
        "failed",
        CRASHED,
    ),
    "it serves after a client's pause, and panics": (
        served(exits_once(7, how=PANIC), PAUSE_DB, scripts={"db": CALLS_WEB}),
        "failed",
        CRASHED,
    ),
    "a short pause leaves no dead connection": (
        served(exits_once(20, CALLS_DB), PAUSE_DB | {"for": "0.1s"}, lasts="22s"),
        "failed",
        CRASHED,
    ),
    "a command only resumes it": (
        served(AWAITS_FILE.format(1), run_in("web", "touch /tmp/end || kill -cont 7")),
        "failed",
        CRASHED,
    ),
    "an explained panic": (served(exits_once(5, how=PANIC), PAUSE_WEB), "passed", TOLERATED),
    "a forbidden panic": (
        served(exits_once(5, how=PANIC), PAUSE_WEB, may_panic=False),
        "failed",
        "`may_panic: [web]` allows",
    ),
    "an exit is no panic": (served(exits_once(5), PAUSE_WEB, may_panic=False), "passed", TOLERATED),
    "it panics before it is up": (
        served(
            restarts_as(f"{CALLS_DB} && {SERVE}; {PANIC}"),
            KILL_DB | {"for": "3s"},
            KILL,
            may_panic=False,
        ),
        "passed",
        TOLERATED,
    ),
    "a worker panics early": (
        system(restarts_as(SERVE, f"{CALLS_DB}; sleep 6; {PANIC}"), lasts="8s"),
        "undecided",
        "cannot tell a crash",
    ),
    "a worker exits late": (
        system(restarts_as(SERVE, f"{CALLS_DB}; sleep 32; exit 1"), lasts="34s"),
        "failed",
        CRASHED,
    ),
    "a rule demands another line": (
        served(exits_once(5, how="echo ready; exit 1"), judge=[{"printed": "ready", "at_least": 1}]),
        "failed",
        CRASHED,
    ),
    "it crashes within settle": (
        served(restarts_as(serves_and(f"sleep 12; {CORRUPT}")), KILL, settle="15s"),
        "failed",
        "did not come back",
    ),
    "its loop is slower than any wait": (
        system(restarts_as(f"sleep 200; {CORRUPT}"), KILL, lasts="410s"),
        "undecided",
        "has not come back yet",
    ),
    "a crash loop after a kill and a callee's stop": (
        system(f"{CALLS_DB}; {restarts_as(CORRUPT)}", STOP_DB, KILL | {"at": "5s"}),
        "undecided",
        "might have come back without",
    ),
    "it was down long before a callee's stop": (
        system(NEEDS_DB, KILL_DB, STOP_DB | {"at": "12s"}, restart="no", lasts="13s"),
        "failed",
        "did not come back",
    ),
    "a server leaves with 0 after a fault": (
        served(exits_once(8, CALLS_DB, "exit 0"), KILL_DB, restart="no", lasts="10s"),
        "undecided",
        "It may have finished",
    ),
    "unreachable does not mean crashed": (
        served(exits_once(3), UNREACHABLE, restart="no"),
        "failed",
        CRASHED,
    ),
    "a command shuts it down": (served(AWAITS_FILE.format(143), END, restart="no"), "passed", "web is down"),
    "a command makes it crash": (served(AWAITS_FILE.format(1), END), "failed", CRASHED),
    "a command kills its child": (
        served(AWAITS_FILE.format(1), run_in("web", "touch /tmp/end || kill 7")),
        "passed",
        "web has ended",
    ),
    "a command only reloads it": (
        served(AWAITS_FILE.format(1), run_in("web", "touch /tmp/end || kill -HUP 7")),
        "failed",
        CRASHED,
    ),
    "it has a segfault when told to end": (
        served(AWAITS_FILE.format(139), run_in("web", "touch /tmp/end || kill 7")),
        "failed",
        CRASHED,
    ),
    "a delay leaves no dead connection": (
        served(exits_once(20, CALLS_DB), DELAY, lasts="22s"),
        "failed",
        CRASHED,
    ),
    "it waits long for its first start": (
        served(restarts_as(SERVE, f"{CALLS_DB}; sleep 40; exit 1"), lasts="44s"),
        "passed",
        "while the system was starting",
    ),
    "it has served on a published port": (by_port(served(exits_once(5, CALLS_DB))), "failed", CRASHED),
}


@pytest.mark.parametrize("name", CASES)
def test_a_scenario(name):
    assert_verdict(*CASES[name])


@pytest.mark.parametrize(
    ("how", "keys", "word"),
    [
        (PANIC, {}, "failed"),
        (PANIC, {"may_panic": ["web"]}, "passed"),
        (PANIC, {"may_crash": True}, "passed"),
        (CORRUPT, {}, "passed"),
    ],
)
def test_the_common_recipe_explains_an_exit_but_no_panic(how, keys, word):
    chaos = [{"containers": ["web"], "without": ["kill", "restart"]}]
    result = play(parse(served(exits_once(8, how=how), chaos=chaos, lasts="15s", **keys))).result
    assert result.verdict.word == word, result.verdict


def test_the_host_that_relays_a_call_is_a_dependency():
    fields = json.loads(
        with_service(
            SERVE,
            step("kill", node="node-3") | {"for": "2s"},
            spec={"publish": ["8080:80"]},
            nodes=3,
            traffic=[FETCH],
        )
    )
    fields["containers"]["web"]["command"][2] = exits_once(4, "sleep 2; wget -qO- 192.168.65.4:8080")
    result = play(parse(json.dumps(fields))).result
    assert result.verdict
    assert 'web has ended after "node-3 loses its power' in result.allowed[0]


def test_a_script_answers_only_for_the_exit_that_it_has_seen(jails):
    def script(*, starts_again):
        with shoal.simulated(nodes=1) as swarm:
            job = swarm.run("job", "python", "-c", "import time; time.sleep(2); assert 0", image="python")
            assert job.wait() == 1
            if starts_again:
                job.start()
                swarm.sleep(3)

    script(starts_again=False)
    with pytest.raises(AssertionError, match="job has crashed"):
        script(starts_again=True)
