"""Whether a program has come back. `settle` is over at 100 s, which is now unless a case says otherwise."""

import math
from functools import partial

from shoal.runs.checks.automatic.comeback import ComebackCheck, ContainerState, Pending
from shoal.scenario.schema import model
from shoal.testbed.contacts import Contact
from tests.shoal.runs.checks.automatic.builders import (
    CALLS_DB,
    CALLS_WEB,
    KILLED,
    cases,
    command,
    end,
    facts,
    fault,
    gist,
    job,
    kill,
    panic,
    seen,
    stop,
    stopped,
    web,
)


def check(state, *parts, **keys):
    run = facts(*parts, **keys)
    return ComebackCheck(run, run.programs["web"], state, due=100)


running, exited, restarting, unknown = (
    partial(check, ContainerState(status)) for status in ("running", "exited", "restarting", "")
)
live = partial(running, is_simulated=False)
HEALTHY, SERVED = web(up=0, was_healthy=True), web(end(code=0), worked_at=[5])
unhealthy = partial(check, ContainerState(health_failure="refused"), HEALTHY)
starting = partial(check, ContainerState(health_failure="refused", is_health_starting=True), HEALTHY)
LATE_CRASH, GIVES_UP = end(100.5, since=100), end(60.5, 0, since=60)
LOSES_DB = CALLS_DB, stop("db")

COMEBACKS = {
    "held": {
        "it runs all the time": running(may_stay_down=True, now=1),
        "it stays healthy": live(HEALTHY, now=1),
        "it is back after a kill": running(web(stopped(), up=55), kill("web")),
        "it is back despite a stop": running(web(stopped(), up=55), stop("web")),
        "it is back after an expected stop": running(web(stopped(), up=55), seen()),
        "it is back after a command": running(web(end(code=KILLED), up=55), command("web")),
        "an unused job is not watched": running(job(stopped(), up=55), now=55),
        "a real server is up for five seconds": live(web(stopped(10), up=55), now=60),
        "it is up twice as long as before": live(web(end(since=40), up=55), now=75),
        "one crash costs thirty seconds at most": live(web(end(since=25), up=55), now=85),
        "one crash after a long run is no loop": live(web(end(since=20), up=55), now=60),
        "a crash right after a fault is no loop": live(web(end(56, since=40), up=57), fault("web"), now=62),
        "a program that may crash is watched briefly": live(web(end(9), up=55), now=60, may_crash=True),
        "it outlives its slow loop": live(web(end(9), end(since=10), up=55)),
        "a run that met a fault is no loop": live(
            web(end(1), end(since=10), up=55), fault("web", 5, 12), now=60
        ),
        "an old crash is forgotten": live(web(end(9), *[stopped()] * 3, up=55), now=60),
        "a job finishes during a fault": exited(job(end(code=0), worked_at=[5]), fault("web")),
        "a server finishes without its stopped database": exited(SERVED, *LOSES_DB),
        "it finishes without ever serving": exited(web(end(code=0)), fault("web")),
        "a server finishes before the timeline": exited(web(end(-1, 0, since=-5), was_healthy=True)),
        "a server exits to be restarted": restarting(SERVED),
        "a killed batch has less to do": exited(web(stopped(), end(61, 0, since=60)), kill("web")),
        "a batch has nothing left to do": exited(web(end(code=0), GIVES_UP), fault("web")),
        "no fault explains the short run": exited(web(stopped(), GIVES_UP)),
        "a killed batch has always been short": exited(web(stopped(since=49), GIVES_UP), kill("web")),
    },
    "pending until 100": {
        "a restarted server": running(web(stopped(), up=55), now=99),
        "a restarted program with a client": running(job(stopped(), up=55), CALLS_WEB, now=99),
        "a restarted program under a rule": running(
            job(stopped(), up=55), judge=[model.ScenarioRule()], now=99
        ),
        "a job that has failed": running(job(end(), up=55), now=99),
    },
    "pending until 103": {
        "a server has just started": running(web(stopped(), up=98)),
        "a real job has just started": live(job(stopped(), up=98)),
        "a program that may crash has just started": live(web(stopped(), up=98), may_crash=True),
        "a recent crash is remembered": live(web(end(9), stopped(), stopped(), up=85)),
        "a crash between kills is remembered": live(web(stopped(), end(60, since=51), stopped(70), up=85)),
    },
    "pending": {
        "its host does not answer": unknown(),
        "it is restarting after a kill": restarting(web(stopped()), kill("web"), now=60),
        "its exit is not recorded yet": exited(web(was_healthy=True)),
        "Docker's backoff outlasts settle": restarting(web(end(), end(101, since=99)), now=110),
        "a step expected only a pause": restarting(web(end()), seen(failed=False)),
        "a doubtful excuse does not end the wait": restarting(web(end()), CALLS_WEB, stop("probe")),
        "it is not up twice as long as before": live(web(end(since=40), up=55), now=74.5),
        "it is not up for thirty seconds": live(web(end(since=25), up=55), now=84.5),
        "a quick crash does not shorten the watch": live(web(end(1), up=55), now=59),
        "a slow loop begins as its kill ends": live(web(end(9), end(since=10), up=56), kill("web", 5, 11)),
        "it can still become healthy": unhealthy(now=99),
        "it can become healthy without its client": unhealthy(CALLS_WEB, stop("probe"), now=99),
        "its start period is not over": starting(),
    },
    "violated": {
        "it stays down after a crash": exited(web(end()), now=60, may_stay_down=["db"]),
        "it is dead": check(ContainerState("dead"), web(end())),
        "it is removed after a crash": check(ContainerState("removed"), web(end())),
        "it cannot be started": check(ContainerState("exited", "no address"), web(stopped()), kill("web")),
        "a start after settle fails": restarting(web(LATE_CRASH), now=101),
        "may_crash allows no crash loop": restarting(web(LATE_CRASH), now=101, may_crash=True),
        "may_crash does not let a fault end it": exited(web(end()), fault("web"), may_crash=True),
        "a crash before the kill is no repetition": exited(web(end(9), stopped(), end(60, since=55))),
        "it had crashed long before its stop": exited(web(end()), stop("web", 80)),
        "it is ended as unhealthy": exited(web(end(code=0, is_unhealthy=True))),
        "a server gives up right after a fault": exited(SERVED, fault("web", 45, 48)),
        "it gives up at once after a kill": exited(web(stopped(), GIVES_UP), kill("web")),
        "a server gives up soon after a kill": exited(
            web(stopped(), end(74, 0, since=55), was_healthy=True), kill("web")
        ),
        "a compose service never starts": exited(web(end(0.5), failed_start="code 1", is_in_project=True)),
        "a fault ends its first start": exited(web(end(0.5), failed_start="code 1"), fault("web", 0, 1)),
        "it starts, and exits at once": exited(web(end(0.5))),
        "it fails to start only later": exited(web(end(0.5, 2), end(), failed_start="code 1")),
        "it stays unhealthy": unhealthy(stop("db")),
    },
    "violated for certain": {
        "it is in a crash loop": restarting(web(end(), LATE_CRASH), now=101),
        "it has no restart policy": exited(web(stopped(9), stopped(55)), kill("web")),
        "it seems to go down before its host": exited(web(stopped(44.97)), kill("web")),
        "only a stranger is stopped for good": exited(web(stopped()), kill("web"), stop("db")),
        "a disconnect stops nothing": exited(web(stopped()), kill("web"), fault("web", 45, math.inf)),
        "its loop began long before the stop": exited(web(end(9), end(since=10)), *LOSES_DB),
    },
    "unchecked": {
        "the simulator aborts it": exited(web(aborted="limit"), may_stay_down=True),
        "a server ends with code 0": exited(SERVED, fault("web", 45, 47)),
        "a healthy server ends with code 0": exited(web(end(code=0), was_healthy=True)),
        "no task replaces it": exited(web(stopped(), service="api"), kill("web")),
        "it never starts": exited(web(end(0.5), failed_start="code 1")),
        "a job's code may be its result": exited(job(end())),
        "it may need its stopped client": exited(web(end()), CALLS_WEB, stop("probe")),
        "its health check may ask for its old role": unhealthy(changed_role={"web"}),
        "its health may need its stopped client": unhealthy(CALLS_WEB, stop("probe")),
        "it panics without its peer": exited(web(panic()), Contact("db", "web", 0), *LOSES_DB),
        "either the kill or the stop has broken it": exited(web(stopped(), end(56, since=55)), *LOSES_DB),
    },
    "waived by stop": {
        "it is stopped for good": exited(web(end(9), stopped()), stop("web")),
        "its database is stopped": restarting(web(end()), *LOSES_DB),
        "it exits without its peer": exited(web(end()), Contact("db", "web", 0), *LOSES_DB),
        "it panics without its database": exited(web(panic()), *LOSES_DB),
        "it starts without its database": exited(web(end(since=46)), *LOSES_DB),
        "it had survived its kill": exited(web(stopped(9), end(since=10)), *LOSES_DB),
        "it had recovered from an earlier crash": exited(
            web(end(9), end(since=10), end(90, since=89), worked_at=[5, 20]), *LOSES_DB
        ),
        "its health needs its stopped database": starting(*LOSES_DB, now=60),
    },
    "waived by a request to its host": {
        "it is stopped before a kill": exited(web(stopped(44)), kill("web")),
        "it is stopped after a kill": exited(web(stopped(56, 0)), kill("web")),
        "it is stopped beside other faults": exited(web(stopped()), kill("db"), fault("web")),
    },
    "waived by a step": {
        "it is expected to be down": exited(web(end()), seen(failed=False)),
        "its crash loop is expected": restarting(web(end()), seen()),
    },
    "waived by `may_crash`": {
        "it may crash for good": exited(web(end()), may_crash=["web"]),
        "a job has its result during a fault": exited(job(end()), fault("web"), may_crash=True),
    },
    "waived by `may_stay_down`": {"it may stay down": restarting(web(end()), may_stay_down=["web"])},
    "waived by fault": {"it panics while disconnected": exited(web(panic()), fault("web", 45, math.inf))},
    "waived by command": {"a command ends it": exited(web(end(code=KILLED)), command("web"))},
    "waived by kill": {
        "a helper needs no restart policy": exited(web(stopped(), is_helper=True), kill("web"))
    },
}
MESSAGES = {
    "`restart: on-failure` has not started it": {
        "a policy that fails": exited(web(stopped(), restart="on-failure"), kill("web"))
    },
    "all the time, and is healthy": {"healthy": running(HEALTHY)},
    "watched for 45 s": {"restarted": running(web(stopped(), up=55))},
    "did not come back: it exited": {"one crash": exited(web(end()))},
    "2 times in a row, and last exited with code 1 at 100.5 s": {"a loop": exited(web(end(), LATE_CRASH))},
}
TIMES = {
    50: {"the first crash": exited(web(end(), LATE_CRASH)), "the kill": exited(web(stopped()), kill("web"))},
    100: {"bad health": unhealthy(), "no start": check(ContainerState("exited", "error"), web(stopped()))},
}


@cases(COMEBACKS)
def test_the_outcome(given, expected):
    answer = given.outcome_so_far()
    if isinstance(answer, Pending):
        assert f"pending until {answer.until:g}".removesuffix(" until -inf") == expected
        assert gist(given.outcome()) == "unchecked"
    else:
        assert gist(answer) == gist(given.outcome()) == expected


@cases(MESSAGES)
def test_the_message(given, expected):
    assert expected in given.outcome().detail


@cases(TIMES)
def test_the_time_of_a_finding(given, expected):
    assert [finding.at for finding in given.outcome().verdict.findings] == [expected]
