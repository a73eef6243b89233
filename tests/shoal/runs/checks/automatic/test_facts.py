"""Who depends on whom, and which exits a step has expected."""

from shoal.testbed.contacts import Contact
from tests.shoal.runs.checks.automatic.builders import CALLS_DB, CALLS_WEB, cases, db, end, facts, seen, web

LOOP = end(), end(60, since=52)
TASK = web(end(60), service="api")
LAST_EXITS = {
    "error": {
        "the exit before the statement": facts(web(end(9, 2), end()), seen("db"), seen()),
        "an exit that seems to follow it": facts(web(end(51.03)), seen()),
        "the stronger of two statements": facts(web(end()), seen(failed=False), seen()),
        "another round of a restart loop": facts(web(*LOOP, restart="on-failure:3"), seen()),
        "another task of the service": facts(TASK, db(end(9, 2), end(51), service="api"), seen("api")),
    },
    "down": {"it was only seen down": facts(web(end()), seen(failed=False))},
    None: {
        "a statement about another": facts(web(end()), seen("db")),
        "a later exit": facts(web(end(52), restart="always"), seen()),
        "a run that was started by hand": facts(web(*LOOP), seen()),
        "a round with another code": facts(web(end(9), end(50, 2), end(60), restart="always"), seen()),
        "a loop that was only seen down": facts(web(*LOOP, restart="always"), seen(failed=False)),
        "no task had failed by then": facts(TASK, db(end(), service="store"), seen("api")),
    },
}


@cases(LAST_EXITS)
def test_what_is_expected_of_the_last_exit(given, expected):
    statement = given.expectation_of(given.programs["web"], given.programs["web"].exits[-1])
    assert (statement and ("error" if statement.covers_error else "down")) == expected


def test_dependencies_follow_calls_and_lookups_until_a_time():
    run = facts(CALLS_WEB, CALLS_DB, Contact("db", "web", 0), Contact("db", "other", 9, is_lookup_only=True))
    assert run.with_dependencies(["web"], 8.9) == {"web", "db"}
    assert run.with_dependencies(["web"], 8.97) == {"web", "db", "other"}


def test_a_client_has_sent_a_packet_by_then():
    run = facts(CALLS_WEB, Contact("web", "db", 9), Contact("other", "db", 0, is_lookup_only=True))
    assert run.callers_of({"db"}, 8.9) == set()
    assert run.callers_of({"db"}, 8.97) == {"web"}
