"""Traffic must work at the end, unless the scenario has taken away something that it needs."""

import pytest

from tests.verdicts.systems import (
    CALLS_WEB,
    DELAY,
    NO_PINGS,
    PAUSE_WEB,
    PINGS,
    STILL_FAIL,
    UNREACHABLE,
    UPDATE,
    assert_verdict,
    breaks,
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
    FETCH,
    FORGETS_PAGE,
    KILL,
    SERVE,
    SET,
    STOP_DB,
    restarts_as,
    stopping_at_once,
)

REFUSES_WRITES_FOR_20_S = restarts_as(f"touch /tmp/stuck; sleep 20; rm /tmp/stuck; {SERVE}")
CASES = {
    "it breaks within settle": (
        served(restarts_as(breaks(12)), KILL, settle="15s", lasts="12s"),
        "failed",
        STILL_FAIL,
    ),
    "it is back after the settle of its traffic": (
        served(restarts_as(f"sleep 20; {SERVE}"), KILL, traffic=[FETCH | {"settle": "5s"}], settle="30s"),
        "failed",
        STILL_FAIL,
    ),
    "it is back within the settle of its traffic": (
        served(restarts_as(f"sleep 20; {SERVE}"), KILL, traffic=[FETCH | {"settle": "20s"}], settle="30s"),
        "passed",
        "PASSED",
    ),
    "it takes writes after the settle of its workload": (
        served(REFUSES_WRITES_FOR_20_S, KILL, traffic=[SET | {"settle": "5s"}], settle="30s"),
        "failed",
        "its writes still fail",
    ),
    "it takes writes within the settle of its workload": (
        served(REFUSES_WRITES_FOR_20_S, KILL, traffic=[SET | {"settle": "20s"}], settle="30s"),
        "passed",
        "PASSED",
    ),
    "it needs a stopped callee": (
        served(breaks(5, CALLS_DB), STOP_DB),
        "passed",
        'waived by "docker stop db" at 3.0 s: the requests',
    ),
    "its callee is started again": (
        served(breaks(5, CALLS_DB), STOP_DB, step("start", "4s", container="db")),
        "failed",
        STILL_FAIL,
    ),
    "it has outlived a stopped callee": (
        served(f"{CALLS_DB}; {FORGETS_PAGE}", STOP_DB, KILL | {"at": "7s"}),
        "failed",
        STILL_FAIL,
    ),
    "it may need a stopped client": (
        served(breaks(5), STOP_DB, scripts={"db": CALLS_WEB}),
        "undecided",
        "might have worked without",
    ),
    "its client has another, stopped server": (
        served(breaks(5), STOP_DB, scripts={"probe": PINGS.format("db")}),
        "failed",
        STILL_FAIL,
    ),
    "it breaks, and a stranger finishes": (
        served(breaks(5), scripts={"db": "sleep 4"}),
        "failed",
        STILL_FAIL,
    ),
    "the sender's host is restarted": (
        served(SERVE, step("kill", node="node-1") | {"for": "1s"}),
        "passed",
        "probe is down",
    ),
    "it breaks while the sender's host restarts": (
        served(breaks(4), step("kill", node="node-1") | {"for": "1s"}),
        "failed",
        STILL_FAIL,
    ),
    "a stop takes effect during a delay": (
        served(breaks(6, CALLS_DB), STOP_DB, DELAY | {"at": "5s"}),
        "passed",
        "the requests of",
    ),
    "a stop may take effect during a pause": (
        stopping_at_once(served(breaks(6, CALLS_DB), STOP_DB, PAUSE_WEB | {"at": "5.5s"})),
        "undecided",
        "might have worked without",
    ),
    "it leaves a network that it does not use": (
        served(
            breaks(5),
            step("connect", "1s", container="web", network="spare"),
            step("disconnect", container="web", network="spare"),
            networks={"app": {}, "spare": {}},
        ),
        "failed",
        STILL_FAIL,
    ),
    "a command's fault is in the sender": (
        served(breaks(8), run_in("probe", "true", do="command"), lasts="10s"),
        "undecided",
        "might have worked without",
    ),
    "a new container is not disconnected": (
        served(
            SERVE,
            step("disconnect", container="web", network="app"),
            step("remove", "4s", container="web"),
            step("run", "5s", name="web", container={"on": "node-2", "network": "app"}),
        ),
        "failed",
        STILL_FAIL,
    ),
    "the sender is stopped": (
        stopping_at_once(served(SERVE, STOP_DB | {"container": "probe"})),
        "passed",
        "the requests of",
    ),
    "it is disconnected": (
        served(SERVE, step("disconnect", container="web", network="app")),
        "passed",
        "the requests of",
    ),
    "it is connected again": (
        served(
            breaks(4),
            step("disconnect", container="web", network="app"),
            step("connect", "5s", container="web", network="app"),
        ),
        "failed",
        STILL_FAIL,
    ),
    "a stranger cannot reach it": (
        served(breaks(3), NO_PINGS, UNREACHABLE | {"from": "db"}),
        "failed",
        STILL_FAIL,
    ),
    "it is unreachable only during its kill": (
        served(FORGETS_PAGE, KILL | {"for": "5s"}, UNREACHABLE),
        "failed",
        STILL_FAIL,
    ),
    "it is expected to be unreachable": (
        served(exits_once(3), UNREACHABLE, restart="no", may_crash=True),
        "passed",
        "the requests of",
    ),
    "a command ran long before it broke": (
        served(breaks(8), run_in("web", "true", "1s"), lasts="10s"),
        "failed",
        STILL_FAIL,
    ),
    "a client's command may have broken it": (
        served(breaks(4), run_in("probe", "true")),
        "undecided",
        "might have worked without",
    ),
    "a command's fault lasts": (
        served(breaks(8), run_in("web", "true", do="command"), lasts="10s"),
        "passed",
        "the requests of",
    ),
    "a command's fault is long over": (
        served(breaks(18), run_in("web", "true", do="command"), lasts="20s"),
        "failed",
        STILL_FAIL,
    ),
    "only some requests work again": (
        served(
            restarts_as(f"while true; do timeout 2 {SERVE}; sleep 2; done"),
            KILL,
            traffic=[FETCH | {"settle": "8s"}],
            lasts="12s",
        ),
        "failed",
        STILL_FAIL,
    ),
    "only some requests have ever worked": (
        served(
            f"while true; do timeout 2 {SERVE}; sleep 2; done",
            KILL | {"at": "9s"},
            traffic=[FETCH | {"settle": "8s"}],
            lasts="12s",
        ),
        "passed",
        "",
    ),
    "the kill comes before the first request": (
        served(FORGETS_PAGE, KILL | {"at": "0s"}),
        "undecided",
        "have never worked",
    ),
    "a wrong port in a test of the swarm": (
        served(SERVE, judge=[], traffic=[FETCH | {"to": "web:81"}]),
        "undecided",
        "have never worked",
    ),
    "it breaks long after a callee's stop": (
        stopping_at_once(served(breaks(20, CALLS_DB), STOP_DB, lasts="22s")),
        "undecided",
        "might have worked without",
    ),
    "its port breaks beside a stop": (
        by_port(served(breaks(5), STOP_DB, scripts={"probe": PINGS.format("db")})),
        "failed",
        STILL_FAIL,
    ),
    "a replica has served, and exits": (
        with_service(
            serves_and(f"{CALLS_DB}; sleep 6; exit 1"),
            may_stay_down=["api"],
            traffic=[FETCH | {"to": "api", "may_stay_broken": True}],
        ),
        "failed",
        "api.2 has crashed",
    ),
    "a good update is the last step": (with_service(SERVE, UPDATE), "passed", ""),
    "a bad update is the last step": (
        with_service(f'test -z "$BAD" && {SERVE}; sleep 999', UPDATE),
        "failed",
        STILL_FAIL,
    ),
    "an update makes tasks unhealthy": (
        with_service(SERVE, UPDATE, spec={"healthcheck": {"test": 'test -z "$BAD"', "interval": "1s"}}),
        "failed",
        "was stopped as unhealthy",
    ),
    "a service is removed": (
        with_service(SERVE, step("remove-service", service="api")),
        "passed",
        "api.2 is down",
    ),
    "an update cannot start": (
        with_service(SERVE, UPDATE | {"command": ["typo"]}, spec={"replicas": 1}),
        "failed",
        "The run also had 1 more failure (fetch probe -> api)",
    ),
    "a service is scaled to nothing": (
        with_service(SERVE, step("scale", service="api", replicas=0)),
        "passed",
        "api.2 is down",
    ),
    "it breaks after it was scaled down": (
        with_service(breaks(6), step("scale", service="api", replicas=1)),
        "undecided",
        "might have worked without",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_a_scenario(name):
    assert_verdict(*CASES[name])
