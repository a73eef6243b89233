"""Who has made a call: a service, an application inside the tests, or a fixture; and whom no test reaches."""

import asyncio
from contextlib import suppress
from unittest import mock

import pytest
from msgspec import structs

from shoal.trial.evidence.preparation import count_preparing_execs
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import ExecPeriod
from shoal.trial.evidence.timeline import TimedTest, Timeline
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.judge.causes import suspected_finding
from shoal.trial.judge.harm import Harm
from shoal.trial.judge.ids import finding_id
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.result import TESTS
from shoal.trial.saved import experiments_to_replay
from tests.shoal.trial.applications import Client, Web, new_name, notes, store
from tests.shoal.trial.logs import call, run_of
from tests.shoal.trial.simulated import Service, SimulatedProject, gaps_of, ids_of
from tests.shoal.trial.suites import Suite, without_calls
from tests.shoal.trial.test_plan import SAVED


def fixtures_among(*calls, tests=()):
    timeline = Timeline(tests, [(0.5, 99)] if tests else ())
    usual = UsualCalls([run_of(*calls, timeline=timeline)] * 2)
    return [site.kind for site in usual.sites if site.is_fixture]


def test_beside_a_front_end_the_tests_own_calls_to_its_store_are_fixtures():
    direct = call(">db", "SET", 1, 2)
    assert fixtures_among(direct, call(">web", "POST /notes", 3, 6), call("web>db", "RPUSH", 4, 5)) == ["SET"]
    assert fixtures_among(direct) == []


def test_only_the_body_of_a_test_that_calls_no_front_end_is_an_application():
    tests = (
        TimedTest("inside", 1, 3, 5, 7, has_passed=True),
        TimedTest("outside", 10, 10, 20, 20, has_passed=True),
    )
    calls = [
        call(">db", kind, at, at + 0.1) for kind, at in {"A": 0, "B": 2, "C": 4, "D": 6, "E": 11}.items()
    ]
    calls += [call(">web", "POST /notes", 13, 16), call("web>db", "RPUSH", 14, 15)]
    assert fixtures_among(*calls, tests=tests) == ["A", "B", "D", "E"]


@pytest.mark.parametrize(
    ("execs", "counts"),
    [([(0, 1), (1, 2), (30, 31)], {"db": 2}), ([(0, 1), (8, 9), (18, 19)], {}), ([(0, 30)], {}), ([], {})],
    ids=["probes and a clean-up", "before each test", "the tests themselves", "none"],
)
def test_only_commands_before_most_requests_are_a_preparation(execs, counts):
    requests = [call(">web", "GET /", at, at + 1) for at in (3, 10, 20)]
    assert count_preparing_execs(run_of(*requests, execs=[ExecPeriod("db", *one) for one in execs])) == counts


async def push(db, name):
    await db("RPUSH", name, "a-note")


def application_in_tests(write=push, first=None, **habits):
    """Return a project whose published port is that of the store."""

    async def published_store(process, data):
        return await store(process, data, port=80)

    def client(connect, **habits):
        db = Client(None, **habits)
        db._connect = connect
        return db

    async def set_up(connect):
        await client(connect, attempts=3, timeout_s=None)("LPUSH", "fixtures", new_name())

    async def add(connect):
        db = client(connect, **habits)
        await write(db, name := new_name())
        await asyncio.sleep(0.1)
        assert await db("LLEN", name) == 1

    earlier = {"a.py::first": lambda connect: first(client(connect))} if first else {}
    tests = Suite({"a.py::slow": without_calls, **earlier, "b.py::add": add}, set_up)
    return SimulatedProject({"web": Service(published_store)}, tests)


@pytest.mark.parametrize(("attempts", "errors"), [(1, 0), (2, 1)])
@pytest.mark.long
def test_an_application_inside_the_tests_is_named_and_its_fixture_is_not(attempts, errors):
    result = application_in_tests(attempts=attempts).tried()
    assert ids_of(result) == [finding_id("unsafe-retry", TESTS, "web", "RPUSH")] * errors
    assert all(one.summary.startswith("the application inside the tests repeats") for one in result.findings)
    assert not [row.name for row in result.rows if "LPUSH" in row.name]
    assert "what the application inside the tests leaves half done in web" in gaps_of(result)


async def swallow(db, name):
    with suppress(OSError):
        await push(db, name)


async def look_up(db, name):
    try:
        await push(db, name)
    except OSError:
        if not await db("LLEN", name):
            raise


async def count_visit(db, name):
    await swallow(db, "visits")
    await push(db, name)


@pytest.mark.parametrize("copies", [1, 3])
@pytest.mark.parametrize(("write", "errors"), [(swallow, 1), (look_up, 0), (count_visit, 0)])
@pytest.mark.long
def test_an_application_inside_the_tests_must_not_hide_a_write_that_they_need(write, errors, copies):
    result = application_in_tests(write).tried(copies=copies)
    # A test that ignores a true error answer looks the same, so nobody is accused.
    assert [seen.id for seen in result.unexplained] == ["unexplained:tests:web:RPUSH@ignored-error"] * errors
    assert (result.findings, bool(result.verdict.undecided)) == ((), bool(errors))


@pytest.mark.long
def test_the_leftovers_of_one_selection_do_not_hide_the_error_of_the_next():
    async def both(db):
        await db("LREM", "open", "one")
        await swallow(db, name := new_name())
        count = await db("LLEN", name)
        is_clean = not await db("LLEN", "left")
        await db("UNLINK", "left")
        assert (count, is_clean) == (1, True)

    async def leaving_data(db):
        try:
            await both(db)
        except OSError:
            await db("SET", "left", 1)
            raise

    result = application_in_tests(first=leaving_data).tried("*lose reply to LREM", "*lose reply to RPUSH")
    assert result.verdict.word != "passed"


def test_after_eight_writes_of_a_kind_only_a_new_size_and_the_last_write_get_sites():
    sizes = *[20] * 9, 90, 90, 20, 20
    calls = [
        call(">db", "SET", at, at + 0.1, request_size=size, key_digest=at) for at, size in enumerate(sizes)
    ]
    assert [site.skip for site in UsualCalls([run_of(*calls)] * 2).sites] == [*range(8), 9, 12]


@pytest.mark.long
def test_a_service_that_no_test_reaches_is_not_tested():
    result = notes(Web.service(), others={"admin": Web.service()}).tried("*: kill")
    effects = {row.service: row.effect for row in result.rows}
    assert effects == {"admin": "not checked", "db": "fails meanwhile", "web": "fails meanwhile"}
    assert ("whether admin works" in gaps_of(result), result.verdict.word) == (True, "passed")


def test_a_finding_that_was_saved_when_the_tests_counted_as_their_service_is_played():
    (site,) = UsualCalls([run_of(call(">db", "RPUSH", 1, 2))] * 2).sites
    planned = [Experiment(Method.LOSE_REPLY, ("db",), TESTS, site)]
    assert experiments_to_replay(structs.replace(SAVED, tests_service="web"), planned) == planned


@pytest.mark.parametrize(("writer", "blamed"), [("web", "web"), ("stock", None)])
def test_a_service_is_not_blamed_for_the_repetition_of_its_caller(writer, blamed):
    request, first = call(">web", "POST /orders", 0, 20), call(f"{writer}>db", "SET", 1, 2)
    usual = UsualCalls([run_of(request, first, call("web>stock", "POST /add", 3, 4))] * 2)
    hit, second = call("web>stock", "POST /add", 3, 4, "broken", fault="f"), call(f"{writer}>db", "SET", 5, 6)
    run, site = run_of(request, first, hit, second, problem="failed"), usual.site_of(hit)
    harm = Harm(effect="repeated-write", run=run, sites=[site], is_aimed=True, repeated=Retry(first, second))
    finding = suspected_finding(harm, mock.Mock(usual=usual, site=site))
    assert (finding and finding.service) == blamed
