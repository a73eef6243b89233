"""What tests do only in the view of a further copy costs time, and decides nothing."""

import asyncio
import itertools
import math
from contextlib import nullcontext, suppress
from dataclasses import replace
from unittest import mock

import pytest

from shoal.runs.checks.assertions import ASSERTIONS_HOLD
from shoal.runs.run import Run
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.judge.views import FAILED_IN_VIEW
from shoal.trial.plan.schedule import FIRST_COPY, Schedule
from shoal.trial.procedures import shutdown
from tests.shoal.trial.applications import Web, add_and_count, jobs, new_name, notes, request, worker
from tests.shoal.trial.logs import call, listing, run_of
from tests.shoal.trial.simulated import ids_of, in_view, now
from tests.shoal.trial.test_recovery import wedging
from tests.shoal.trial.test_wrong_data import Swallowing


@pytest.fixture(autouse=True)
def views_go_first(monkeypatch):
    """Until the further copy has gone, the first copy makes only what that copy has left to it."""
    next_for, remove_copy, gone = Schedule.next_for, Schedule.remove_copy, []

    def choose(schedule, copy, *, has_waits):
        experiment = next_for(schedule, copy, has_waits=has_waits)
        return experiment if copy != FIRST_COPY or gone or experiment in schedule._repeated else None

    monkeypatch.setattr(Schedule, "next_for", choose)
    monkeypatch.setattr(Schedule, "remove_copy", lambda *arguments: gone.append(remove_copy(*arguments)))
    monkeypatch.setattr("shoal.trial.stage.further_copies.WORTH_FACTOR", 0)


def tried(project, *patterns, **options):
    return project.tried(*patterns, **{"copies": 2, "settle_s": 3} | options)


def started(project):
    return [call.args[0] for call in project.progress.on_experiment_started.call_args_list]


async def naming_their_place(connect):
    try:
        await add_and_count(connect)
    except (AssertionError, OSError) as error:
        raise AssertionError("in a view" if in_view.get() else "in her folder") from error


@pytest.mark.parametrize(
    ("web", "experiment", "finding"),
    [
        pytest.param(
            Web.service(attempts=2), "*lose reply to*", "unsafe-retry:web:db:RPUSH", marks=pytest.mark.long
        ),
        (Swallowing.service(), "*each RPUSH", "false-success:web:db:RPUSH"),
        (wedging(), "db: kill", "stays-broken:web:db"),
    ],
)
def test_a_finding_of_a_further_copy_is_made_again_in_her_folders(web, experiment, finding):
    project = notes(web, naming_their_place)
    result = tried(project, experiment)
    assert (ids_of(result), len(started(project)), result.notes) == ([finding], 2, ())
    assert ("in her folder" in result.rows[0].output, "in a view" in str(result)) == (True, False)


@pytest.mark.long
def test_tests_that_stop_early_only_in_a_view_are_repeated_in_her_folders():
    async def tests(connect):
        with nullcontext() if in_view.get() else suppress(OSError):
            await request(connect, "GET", "first")
        await add_and_count(connect)

    project = notes(Web.service(), tests)
    tried(project, "*lose each LLEN")
    assert started(project) == ["web -> db: lose each LLEN"] * 2


@pytest.mark.long
def test_a_failure_during_a_fault_is_not_repeated_and_quotes_nothing_from_the_view():
    async def tests(connect):
        with suppress(OSError):
            await request(connect, "POST", new_name())
        await request(connect, "GET", "notes")

    project = notes(Web.service(), tests)
    (row,) = tried(project, "db: kill").rows
    assert (row.effect, row.reasons, row.output) == ("fails meanwhile", (FAILED_IN_VIEW,), "")
    assert started(project) == ["db: kill"]


def test_with_fail_on_fails_each_failure_is_repeated():
    (row,) = tried(notes(Web.service(), naming_their_place), "db: kill", fail_on="fails").rows
    assert (row.is_bad, "in her folder" in row.output) == (True, True)


@pytest.mark.parametrize(
    ("failing", "is_early"), [(range(1, 2), False), (range(1, 2), True), (range(1, 999), False)]
)
def test_tests_that_fail_only_in_a_view_change_no_row(failing, is_early):
    numbers = itertools.count()

    async def tests(connect):
        fails = in_view.get() and next(numbers) in failing
        assert not (fails and is_early)
        await add_and_count(connect)
        assert not fails

    result = tried(notes(Web.service(), tests), "db: new address")
    assert (ids_of(result), result.verdict.word, result.copies) == ([], "passed", 2)
    assert [row.effect for row in result.rows] == ["unaffected"]


@pytest.mark.parametrize(("lazy_from", "copies"), [(0, 1), (1, 2)])
@pytest.mark.long
def test_tests_that_do_less_in_a_view_hide_no_finding(lazy_from, copies):
    numbers = itertools.count()

    async def tests(connect):
        if in_view.get() and next(numbers) >= lazy_from:
            await request(connect, "POST", new_name())
        else:
            await add_and_count(connect)

    result = tried(notes(Web.service(attempts=2), tests), "*lose reply to*")
    assert (ids_of(result), result.copies) == (["unsafe-retry:web:db:RPUSH"], copies)
    assert ("the tests do less in a private view" in "".join(result.notes)) == (copies == 1)


def test_a_pass_is_thorough_if_it_has_every_usual_write_and_kind_of_read():
    def posts(count, result="200"):
        return [call(">web", "POST /notes", turn, turn + 1, result) for turn in range(count)]

    usual = UsualCalls([run_of(*posts(2), *listing(), *listing())] * 2)
    runs = [(*posts(3), *listing()), (*posts(1), *listing()), posts(2), (*posts(2), *listing("503"))]
    assert [usual.is_as_thorough(run_of(*calls)) for calls in runs] == [True, False, False, False]
    usual.runs = [replace(run, passed_tests=frozenset({"test_notes"})) for run in usual.runs]
    assert not usual.is_as_thorough(run_of(*runs[0]))


@pytest.mark.long
def test_harm_that_adds_up_over_the_experiments_of_a_view_is_found_in_her_folders():
    class Leaking(Web):
        leaks = 0

        def on_error(self):
            self.leaks += 1

        async def post(self, name):
            if self.leaks >= 2:
                raise ConnectionError
            await super().post(name)

    result = tried(notes(Leaking.service()), "*lose reply to*", "*lose each LLEN")
    assert (len(ids_of(result)), len(result.rows), result.verdict.word) == (1, 2, "failed")


@pytest.mark.parametrize(("fail_on", "is_shortened"), [("broken", True), ("hangs", False)])
@pytest.mark.long
def test_a_missing_timeout_that_fails_the_run_is_waited_out_in_her_folders(fail_on, is_shortened):
    project = notes(Web.service(timeout_s=None))
    result = tried(project, "*hold reply to LLEN", outage_s=40, fail_on=fail_on)
    assert (ids_of(result), len(started(project))) == (["no-timeout:web:db"], 2)
    assert ("its first 6 s again" in result.findings[0].evidence[0], result.lasted_s < 80) == (
        is_shortened,
    ) * 2


@pytest.mark.parametrize(("places", "findings"), [({True}, []), ({True, False}, ["crash:web"])])
@pytest.mark.long
def test_an_assertion_that_fails_beside_a_view_must_fail_on_the_first_copy(places, findings):
    project, check = notes(Web.service()), Run.check_and_build_result

    async def with_assertion(run):
        result = await check(run)
        if not (started(project) and run.executor.commands.local_commands.has_view in places):
            return result
        await asyncio.sleep(2)  # the first copy has run out of work by then
        return mock.Mock(
            checks=[mock.Mock(check=ASSERTIONS_HOLD, state="violated", subject="web", detail="")]
        )

    with mock.patch.object(Run, "check_and_build_result", with_assertion):
        result = tried(project, "db: kill")
    assert (ids_of(result), started(project), len(result.rows)) == (findings, ["db: kill"] * 2, 1)


@pytest.mark.long
def test_a_slow_recovery_that_a_further_copy_does_not_wait_for_is_no_finding():
    class Slow(Web):
        back_at = 0

        def on_error(self):
            self.back_at = self.back_at or now() + 18

        async def post(self, name):
            if now() < self.back_at:
                raise ConnectionError
            await super().post(name)

    project = notes(Slow.service())
    result = tried(project, "db: kill", settle_s=20)
    assert (ids_of(result), result.notes, started(project)) == ([], (), ["db: kill"] * 2)


def test_a_view_that_breaks_during_a_fault_is_not_taken_for_its_effect():
    numbers = itertools.count()

    async def tests(connect):
        await asyncio.sleep(1)
        with suppress(OSError):
            await request(connect, "GET", new_name())
        await add_and_count(connect)
        assert not (in_view.get() and next(numbers))

    (row,) = tried(notes(Web.service(), tests), "*hold reply to LLEN").rows
    assert row.effect == "unaffected"


@pytest.mark.long
def test_a_control_that_fails_only_in_a_view_hides_no_finding():
    project, numbers = jobs(worker(redelivers_after_s=math.inf)), itertools.count()
    usual_tests = project.tests

    async def tests(connect):
        if in_view.get() and next(numbers) == 1:
            await request(connect, "GET", new_name())
            raise AssertionError
        await usual_tests(connect)

    project.tests = tests
    assert ids_of(tried(project, "*kill during a job", outage_s=4)) == ["lost-job:worker:db"]


@pytest.mark.parametrize("has_begun", [False, True])
@pytest.mark.long
def test_tests_that_end_in_a_view_before_they_meet_the_fault_hide_no_finding(has_begun):
    class Greeting(Web):
        is_wedged = False

        def on_error(self):
            self.is_wedged = True

        async def delete(self, name):
            pass

        async def post(self, name):
            if self.is_wedged:
                raise ConnectionError
            await super().post(name)

    async def tests(connect):
        ends_early = in_view.get() and bool(started(project)) and not ends
        if has_begun or not ends_early:
            await request(connect, "DELETE", new_name())
        if ends_early:
            ends.append(await asyncio.sleep(2))
            raise AssertionError
        await add_and_count(connect)

    project, ends = notes(Greeting.service(), tests), []
    assert ids_of(tried(project, "db: kill")) == ["stays-broken:web:db"]


@pytest.mark.long
def test_a_failure_in_a_view_does_not_make_an_optional_call_look_needed():
    class Counting(Web):
        async def post(self, name):
            with suppress(OSError):
                await self.db("LINDEX", "visits")
            await super().post(name)

    async def tests(connect):
        await add_and_count(connect)
        assert not (in_view.get() and started(project) and next(numbers) == 0)

    project, numbers = notes(Counting.service(), tests), itertools.count()
    result = tried(project, "*lose each LINDEX")
    optional = [profile.is_optional for profile in result.calls if profile.kind == "LINDEX"]
    assert (result.rows[0].effect, optional) == ("unaffected", [True])


@pytest.mark.parametrize("experiment", ["web: kill", "worker: kill"])
@pytest.mark.long
def test_a_failure_without_a_front_service_or_a_worker_is_not_repeated(experiment):
    project = jobs(worker())
    (row,) = tried(project, experiment).rows
    assert (row.effect, started(project)) == ("fails meanwhile", [experiment])


@pytest.mark.parametrize(("fail_on", "controls"), [("broken", 1), ("warnings", 2)])
def test_only_a_stop_that_fails_the_run_gets_its_control_in_her_folders_too(fail_on, controls):
    class Abrupt(Web):
        drain_s = 0.0

    with mock.patch.object(shutdown, "_keep_request_open", wraps=shutdown._keep_request_open) as keep_open:
        (finding,) = tried(notes(Abrupt.service()), "web: stop during*", fail_on=fail_on).findings
    stops = [made.kwargs["stops"] for made in keep_open.call_args_list]
    assert (finding.id, stops.count(True), stops.count(False)) == ("dropped-at-shutdown:web", 2, controls)
    assert "hold-reply" in [shown.fault for shown in finding.control_calls]
