"""An experiment runs only the tests that cause its call, but whatever they might overlook gets all tests."""

import asyncio
from contextlib import suppress

import pytest

from tests.shoal.trial.applications import Idempotent, Web, add_and_count, new_name, notes, request
from tests.shoal.trial.simulated import ids_of, now
from tests.shoal.trial.suites import Suite, without_calls

ADD, UNIT = "test_notes.py::test_add", "test_units.py::test_slow"
LOSE_REPLY = "web -> db: lose reply to RPUSH"


def suite(**more):
    return Suite({UNIT: without_calls, ADD: add_and_count, **more})


def split_suite(*files):
    """Return tests of which one writes, and only the next looks at the result."""
    names = []

    async def write(connect):
        names.append(new_name())
        await request(connect, "POST", names[-1])

    async def read(connect):
        assert await request(connect, "GET", names[-1]) == 1

    return Suite({UNIT: without_calls, f"{files[0]}::write": write, f"{files[-1]}::read": read})


class Swallowing(Web):
    async def post(self, name):
        with suppress(OSError):
            await super().post(name)


class Wedging(Web):
    """After a failed write, it cannot delete any more."""

    is_wedged = False

    def on_error(self):
        self.is_wedged = True

    async def delete(self, name):
        if self.is_wedged:
            raise ConnectionError
        await super().delete(name)


@pytest.mark.long
def test_a_right_project_gets_the_same_results_sooner():
    project = notes(Web.service(), suite())
    some, whole = (project.tried("web -> db: lose*", all_tests=is_whole) for is_whole in (False, True))
    assert [(row.name, row.effect) for row in some.rows] == [(row.name, row.effect) for row in whole.rows]
    assert ({row.selected_tests for row in some.rows}, ids_of(some)) == ({(ADD,)}, [])
    assert {row.selected_tests for row in whole.rows} == {()}
    assert some.lasted_s < whole.lasted_s


def test_the_whole_command_has_the_last_word_and_precedes_each_restart():
    project = notes(Web.service(), tests := suite())
    project.tried(LOSE_REPLY)
    assert tests.runs[3:] == [[ADD], [ADD], [ADD], []]


def test_the_fault_meets_the_same_call_as_among_all_tests():
    async def delete(connect):
        await request(connect, "DELETE", new_name())

    class Archiving(Web):
        async def delete(self, name):
            await self.db("RPUSH", "archive", name)

    project = notes(Archiving.service(), suite(**{"test_old.py::test_delete": delete}))
    (row,) = project.tried("*lose reply to 2nd RPUSH").rows
    assert (row.selected_tests, row.effect) == (("test_old.py::test_delete",), "fails meanwhile")


@pytest.mark.parametrize("copies", [1, 3])
@pytest.mark.parametrize("tests", [suite, lambda: split_suite("a.py"), lambda: split_suite("a.py", "b.py")])
@pytest.mark.parametrize(
    ("web", "found"),
    [
        (Web.service(attempts=2), ["unsafe-retry:web:db:RPUSH"]),
        (Swallowing.service(), ["false-success:web:db:RPUSH"]),
        (Idempotent.service(attempts=2), []),
    ],
)
def test_wrong_data_is_found_and_confirmed_by_all_tests_whichever_notices_it(web, found, tests, copies):
    result = notes(web, tests()).tried("web -> db: lose*", copies=copies)
    assert ids_of(result) == found
    assert not any(row.selected_tests for row in result.rows if row.findings)


@pytest.mark.parametrize("copies", [1, 3])
@pytest.mark.parametrize("later", [(), ("web: kill",)])
@pytest.mark.long
def test_a_breakage_that_only_another_test_shows_is_found(later, copies):
    async def delete(connect):
        await request(connect, "DELETE", new_name())

    project = notes(Wedging.service(), suite(**{"test_old.py::test_delete": delete}))
    result = project.tried(LOSE_REPLY, *later, copies=copies)
    assert [(found.kind, found.experiment) for found in result.findings] == [("stays-broken", LOSE_REPLY)]
    assert (len(result.rows), result.left_out) == (1 + len(later), ())


@pytest.mark.long
def test_harm_that_only_the_selection_has_shown_does_not_pass():
    class DoublingOnce(Idempotent):
        has_doubled = False

        async def post(self, name):
            try:
                await super().post(name)
            except OSError:
                await self.db("SADD" if self.has_doubled else "RPUSH", name, "a-note-of-some-length")
                self.has_doubled = True

    result = notes(DoublingOnce.service(), suite()).tried("*lose reply to SADD")
    assert (result.verdict.word, len(result.unexplained)) == ("undecided", 1)


def test_a_fault_that_hits_the_set_up_instead_decides_nothing():
    async def set_up(connect):
        if len(tests.runs) == 5:  # the first run with the fault
            await request(connect, "POST", new_name())

    tests = Suite({UNIT: without_calls, ADD: add_and_count}, set_up)
    (row,) = notes(Web.service(), tests).tried(LOSE_REPLY).rows
    assert (tests.runs[4], row.selected_tests) == ([ADD], ())


def test_a_test_that_needs_an_earlier_one_brings_its_file():
    written = []

    async def prepare(connect):
        written.append(now())

    async def add(connect):
        assert now() - written[-1] < 0.1
        await add_and_count(connect)

    tests = Suite({UNIT: without_calls, "a.py::prepare": prepare, "a.py::add": add})
    (row,) = notes(Web.service(), tests).tried(LOSE_REPLY).rows
    assert row.selected_tests == ("a.py::prepare", "a.py::add")


@pytest.mark.long
def test_a_selection_that_spoils_the_data_of_other_tests_accuses_nobody():
    async def create(connect):
        await request(connect, "POST", "1")

    async def delete(connect):
        count = await request(connect, "GET", "1")
        await request(connect, "DELETE", "1")
        assert count <= 1

    def tried(**options):
        tests = Suite({UNIT: without_calls, "a.py::create": create, "b.py::delete": delete})
        return notes(Idempotent.service(), tests).tried("web -> db: lose*", "db: kill", **options)

    assert tried().verdict.word == tried(all_tests=True).verdict.word == "passed"


@pytest.mark.long
def test_quick_tests_and_other_runners_are_not_selected():
    async def slow(connect):
        await asyncio.sleep(5)
        await add_and_count(connect)

    for tests in (Suite({ADD: add_and_count}), slow):
        assert notes(Web.service(), tests).tried(LOSE_REPLY).rows[0].selected_tests == ()


@pytest.mark.long
def test_the_expected_time_is_told_before_the_first_experiment():
    project = notes(Web.service(), suite())
    result = project.tried()
    count, with_selection, expected_s = project.progress.on_planned.call_args.args
    assert (count >= len(result.rows), with_selection) == (True, 3)
    assert 0.5 < expected_s / result.lasted_s < 2
