"""An application inside the tests is judged by the answers that Shoal's plugin reports."""

import asyncio
from contextlib import suppress

import pytest

from shoal.trial.runner import WITHOUT_PLUGINS
from shoal.trial.stage.plugins.inside.log import VARIABLE
from tests.shoal.trial.applications import Client, Web, new_name, notes, store
from tests.shoal.trial.simulated import Service, SimulatedProject, exact_ids_of, gaps_of
from tests.shoal.trial.suites import Suite, environment, served, without_calls


async def published_store(process, data):
    return await store(process, data, port=80)


def client_of(connect, **habits):
    db = Client(None, **habits)
    db._connect = connect
    return db


async def push(db, name):
    await db("RPUSH", name, "a-note")


async def swallow(db, name):
    with suppress(OSError):
        await push(db, name)


async def push_and_count(db, name):
    await push(db, name)
    await db("SADD", f"{name}-index", "a-note")


def project(write, *, checks_answer=True, has_timeline=True, **habits):
    async def add(connect):
        db, name = client_of(connect, **habits), new_name()
        await client_of(connect, attempts=3)("LPUSH", "fixtures", name)
        status = await served("POST", "/notes", write(db, name))
        assert status == 200 or not checks_answer
        await asyncio.sleep(1)
        assert await client_of(connect)("LLEN", name) == 1

    tests = Suite({"a.py::add": add}, has_timeline=has_timeline)
    return SimulatedProject({"web": Service(published_store)}, tests)


@pytest.mark.parametrize("has_timeline", [True, False], ids=["pytest", "node"])
@pytest.mark.parametrize(
    ("write", "keys", "expected"),
    [
        (push, {}, []),
        (push, {"checks_answer": False}, []),
        (swallow, {}, ["false-success:tests:web:RPUSH@POST-notes"]),
        (swallow, {"checks_answer": False}, ["false-success:tests:web:RPUSH@POST-notes"]),
        (push, {"attempts": 2}, ["unsafe-retry:tests:web:RPUSH@POST-notes"]),
        (push_and_count, {}, ["half-done:tests:web:SADD@POST-notes"]),
    ],
)
def test_the_answer_tells_a_hidden_error_from_a_careless_test(write, keys, expected, has_timeline):
    result = project(write, has_timeline=has_timeline, **keys).tried("*lose*", "*kill", copies=2)
    assert (exact_ids_of(result), result.unexplained) == (expected, ())
    assert all(found.summary.startswith("the application inside the tests") for found in result.findings)
    assert not [row.name for row in result.rows if "LPUSH" in row.name]
    assert ("the tests' own calls to web" in gaps_of(result)) == (not has_timeline)


async def answer_with_stored(db, name):
    await swallow(db, name)
    return "a-note" if await db("LLEN", name) else "no notes so far"


async def answer_with_error(db, name):
    try:
        await push(db, name)
    except OSError:
        return "the store has failed"
    return "a-note"


async def answer_after_look_up(db, name):
    try:
        await push(db, name)
    except OSError:
        return "a-note" if await db("LLEN", name) else "the store has failed"
    return "a-note"


async def refuse():
    raise OSError


@pytest.mark.parametrize(
    ("handler", "uses_statuses", "kinds"),
    [
        (answer_with_stored, True, ["false-success"]),
        (answer_with_stored, False, []),
        (answer_with_error, True, []),
        (answer_after_look_up, True, []),
    ],
)
def test_a_lost_reply_tells_stale_data_from_an_error_in_the_body(handler, uses_statuses, kinds):
    async def add(connect):
        assert await served("PUT", "/notes", handler(client_of(connect), new_name())) == "a-note"
        if uses_statuses:
            assert await served("PUT", "/notes", refuse(), error_status=404) == 404

    tried = SimulatedProject({"web": Service(published_store)}, Suite({"a.py::add": add}))
    result = tried.tried("*lose each RPUSH")
    assert ([found.kind for found in result.findings], bool(result.unexplained)) == (kinds, not kinds)


@pytest.mark.long
def test_a_fixture_with_the_same_kind_of_write_hides_no_false_success():
    tried = project(swallow)
    tried.tests.tests["a.py::clean"] = lambda connect: push(client_of(connect), "fixture")
    tried.tests.has_timeline = False
    assert exact_ids_of(tried.tried("*lose*")) == ["false-success:tests:web:RPUSH@POST-notes"]


def test_nothing_is_awaited_after_the_tests_if_no_service_could_repair_a_write():
    result = project(swallow).tried("*lose*", settle_s=300)
    assert result.lasted_s < 100
    assert "did not arrive before the tests ended" in result.findings[0].evidence[0]


@pytest.mark.long
def test_a_reported_error_needs_no_run_after_each_fault():
    async def add_many(connect):
        for path in ("/a", "/b", "/c"):
            assert await served("POST", path, push(client_of(connect), new_name())) == 200
        await without_calls(connect)

    def count_runs(**options):
        tests = Suite({"a.py::add": add_many})
        result = SimulatedProject({"web": Service(published_store)}, tests).tried("*lose reply*", **options)
        assert (exact_ids_of(result), len(result.rows)) == ([], 3)
        return len(tests.runs)

    baseline_runs = 3
    assert count_runs() == baseline_runs + 3 + 1 < count_runs(all_tests=True)


@pytest.mark.parametrize("has_timeline", [True, False], ids=["pytest", "node"])
def test_a_refusal_that_other_tests_expect_still_reports_the_error(has_timeline):
    async def wrong_password(connect):
        assert await served("POST", "/login", refuse(), error_status=401) == 401

    async def log_in(connect):
        assert await served("POST", "/login", push(client_of(connect), new_name()), error_status=401) == 200

    tests = Suite({"a.py::wrong": wrong_password, "a.py::right": log_in}, has_timeline=has_timeline)
    result = SimulatedProject({"web": Service(published_store)}, tests).tried("*lose*")
    assert (exact_ids_of(result), result.unexplained, len(result.rows)) == ([], (), 2)


def test_requests_that_commit_no_write_are_named():
    async def add(connect):
        await served("POST", "/notes", client_of(connect)("LLEN", "notes"))

    result = SimulatedProject({"web": Service(published_store)}, Suite({"a.py::add": add})).tried("*LLEN")
    assert "the writes of the application inside the tests to web" in gaps_of(result)


def test_a_mock_server_in_the_tests_is_no_application():
    async def add(connect):
        await served("POST", "/webhook", asyncio.sleep(0.1))
        await push(client_of(connect), new_name())

    result = SimulatedProject({"web": Service(published_store)}, Suite({"a.py::add": add})).tried(
        "*lose reply*"
    )
    assert [row.fault for row in result.rows] == ["lose reply to RPUSH"]


def test_a_call_that_comes_for_another_request_is_not_tested():
    async def add(connect):
        for path in ("/a", "/b") if len(tests.runs) <= 3 else ("/b", "/a"):
            assert await served("POST", path, swallow(client_of(connect), new_name())) == 200
        await without_calls(connect)

    tests = Suite({"a.py::add": add})
    result = SimulatedProject({"web": Service(published_store)}, tests).tried("*lose reply to RPUSH")
    assert [gap.because for gap in result.not_tested if "lose reply" in gap.what] == [
        "the tests make their calls in another order in each run"
    ]


def test_tests_that_fail_with_the_plugins_run_without_them():
    tried = notes(Web.service(attempts=2))

    async def dislike_plugins(connect, add=tried.tests):
        assert VARIABLE not in environment.get()
        await add(connect)

    tried.tests = Suite({"a.py::add": dislike_plugins})
    result = tried.tried("*lose reply to RPUSH")
    assert ([found.kind for found in result.findings], WITHOUT_PLUGINS in result.notes) == (
        ["unsafe-retry"],
        True,
    )
