"""Harm that the tests have shown gets a finding or makes the run undecided, and its look-alikes pass."""

import asyncio
import json
from contextlib import suppress

import pytest

from shoal.trial.report.formats import as_json, as_junit
from shoal.trial.report.summary import try_report_lines
from tests.shoal.trial.applications import Client, Web, add_and_count, jobs, new_name, notes, request, worker
from tests.shoal.trial.simulated import Service, exact_ids_of, gaps_of, ids_of, now, unexplained_of
from tests.support.choice import for_releases
from tests.tools.known_truth.projects.build import Project
from tests.tools.known_truth.projects.draw import check_pair, check_project
from tests.tools.known_truth.projects.model import Batch, Daemon, Handler

SKIPS, STOPS, STARTS_AGAIN = "skip the call", "stop and report success", "start again"


def serving(*calls, **keys):
    return Project((("notes", Handler(calls)),), **keys)


def working(*calls, back_off_s=1.0, **keys):
    return Project((("job", Handler(calls, is_job=True, back_off_s=back_off_s)),), **keys)


@pytest.mark.parametrize(
    ("project", "experiment", "found"),
    [
        (
            serving(("read", STOPS), ("add", "fail")),
            "*each LINDEX",
            ["false-success:web:db:LINDEX@POST-notes-_"],
        ),
        (serving(("read", SKIPS), ("add", "fail")), "*each LINDEX", []),
        (
            serving(("append", "fail"), ("read", STARTS_AGAIN)),
            "*each LINDEX",
            ["unsafe-retry:web:db:RPUSH@POST-notes-_"],
        ),
        (
            serving(("append", "fail"), ("tidy", STARTS_AGAIN)),
            "*reply to LREM",
            ["unsafe-retry:web:db:RPUSH@POST-notes-_"],
        ),
        (serving(("add", "fail"), ("read", STARTS_AGAIN)), "*each LINDEX", []),
        (working(("add", SKIPS)), "*each SADD", ["lost-job:worker:db@SADD"]),
        (
            working(("add", SKIPS), protocol="unread"),
            "*store: lose a call once",
            ["lost-job:worker:store@call"],
        ),
        (working(("read", STOPS), ("add", "fail")), "*LINDEX of a job", ["lost-job:worker:db@LINDEX"]),
        (working(("add", "fail"), back_off_s=18), "*each SADD", []),
        (working(("add", "fail"), polls=False), "worker: kill", []),
    ],
)
def test_a_control_names_the_cause_of_a_wrong_count(project, experiment, found):
    assert exact_ids_of(project.tried(experiment)) == found


@pytest.mark.long
def test_the_jobs_of_earlier_experiments_do_not_pass_for_a_lost_job():
    project = working(("read", "fail"), ("add", STOPS), back_off_s=18, protocol="sql")
    experiments = "store: kill", "worker -> db: lose * LREM", "worker -> store: lose each *"
    assert exact_ids_of(project.tried(*experiments)) == ["lost-job:worker:store@UPDATE-marks"]


@pytest.mark.long
def test_a_job_that_may_still_be_queued_accuses_nobody():
    result = working(("add", "fail"), back_off_s=600).tried("*each SADD")
    assert unexplained_of(result) == ["unexplained:worker:db:SADD@background:missing-write"]
    assert "The usual SADD from worker to db never came" in result.verdict.undecided[0]


@pytest.mark.long
def test_a_job_that_is_put_aside_accuses_nobody():
    async def program(process, volume):
        db = Client(process)
        while True:
            if name := await db("BLMOVE", "jobs", "taken"):
                try:
                    await db("SADD", name, 1)
                except OSError:
                    await db("LPUSH", "retry-tomorrow", name)

    assert len(unexplained_of(jobs(Service(program)).tried("*each SADD"))) == 1


class Guessing(Web):
    async def get(self, name):
        with suppress(OSError):
            return await super().get(name)
        return 0


GUESS = "unexplained:web:db:LLEN@GET-notes-_:wrong-result"


@pytest.mark.long
def test_a_wrong_answer_without_a_known_cause_is_shown_in_every_report_and_can_be_accepted():
    result = notes(Guessing.service()).tried("*each LLEN", "*hold reply to LLEN")
    text = "\n".join(try_report_lines(result))
    assert unexplained_of(result) == [GUESS]
    assert [row.effect for row in result.rows] == ["undecided", "undecided"]
    for shown in (text, as_junit(result)):
        assert (f"--accept {GUESS}" in shown, "0 notes" in shown) == (True, True)
    assert text.splitlines()[-1].startswith("UNDECIDED: 1 unexplained in 2 experiments")
    assert json.loads(json.dumps(as_json(result)))["unexplained"][0]["id"] == GUESS

    accepted = notes(Guessing.service()).tried("*each LLEN", accepted=(GUESS,))
    assert list(try_report_lines(accepted))[-1].startswith("PASSED: no new errors, 1 accepted")


def test_a_wrong_answer_while_the_database_is_down_has_the_id_of_its_call():
    async def count_only(connect):
        await asyncio.sleep(1)
        assert await request(connect, "GET", "a") == 1

    class Counting(Guessing):
        async def start(self):
            await self.db("SADD", "a", 1)

    assert unexplained_of(notes(Counting.service(), count_only).tried("db: kill")) == [
        GUESS.replace("_", "a")
    ]


def test_a_warning_explains_no_harm():
    result = notes(Guessing.service(attempts=20, pause_s=0)).tried("*each LLEN")
    assert ([found.kind for found in result.findings], result.verdict.word) == (["retry-storm"], "undecided")


@pytest.mark.long
def test_harm_in_a_private_view_is_examined_in_the_real_folders():
    result = notes(Guessing.service()).tried("web: kill", "db: *", "*each LLEN", copies=3, outage_s=60)
    assert (unexplained_of(result), "0 notes" in result.unexplained[0].output) == ([GUESS], True)


def test_harm_on_a_busy_machine_is_put_down_to_the_machine():
    result = notes(Guessing.service(), busy_until_s=10**6).tried("*each LLEN")
    assert (result.unexplained, "this machine was busy" in result.verdict.undecided[0]) == ((), True)


@pytest.mark.long
def test_harm_that_shows_only_once_does_not_pass():
    class WrongOnce(Web):
        async def post(self, name):
            try:
                await super().post(name)
            except OSError:
                if self.volume.setdefault("first", name) != name or seen:
                    raise
                seen.append(name)

    seen = []
    assert len(unexplained_of(notes(WrongOnce.service()).tried("*each RPUSH"))) == 1


@pytest.mark.long
def test_a_later_finding_explains_the_harm_of_an_earlier_experiment():
    project = working(("add", SKIPS), protocol="http")
    result = project.tried("store: kill", "*hold reply to POST /add", "*unanswered", "*each POST /add")
    assert exact_ids_of(result) == ["lost-job:worker:store@POST-add"]
    assert "undecided" not in [row.effect for row in result.rows]


@pytest.mark.long
def test_background_work_without_a_write_may_be_late():
    async def copier(process, volume):
        while True:
            with suppress(OSError):
                copied.append(await Client(process)("LLEN", "settings"))
            await asyncio.sleep(0.1)

    async def tests(connect):
        before = len(copied)
        await add_and_count(connect)
        assert len(copied) > before

    copied = []
    assert ids_of(notes(Web.service(), tests, {"copier": Service(copier)}).tried("copier: kill")) == []


def test_a_worker_whose_writes_cannot_be_counted_leaves_a_gap():
    async def enqueue_by_get(connect):
        await request(connect, "GET", f"new-{(name := new_name())}")
        await asyncio.sleep(1.5)
        assert await request(connect, "GET", name) == 1

    class Lazy(Web):
        async def get(self, name):
            return await (self.db("RPUSH", "jobs", name[4:]) if name[:4] == "new-" else super().get(name))

    result = notes(Lazy.service(), enqueue_by_get, {"worker": worker()}).tried("*each SADD")
    assert (ids_of(result), "no write that Shoal can count" in gaps_of(result)) == ([], True)


@pytest.mark.parametrize(
    ("daemon", "found"),
    [
        (Daemon(0, 0, "on-failure"), ["lasting-damage:mailer@start"]),
        (Daemon(0, None, "on-failure"), ["crash:mailer@exit-0:db"]),
    ],
)
@pytest.mark.long
def test_a_daemon_that_exits_with_code_0_is_no_job(daemon, found):
    assert set(found) <= set(exact_ids_of(Project((("daemon", daemon),)).tried("db: kill")))


@pytest.mark.parametrize("code", [0, pytest.param(1, marks=pytest.mark.long)])
def test_a_daemon_that_ends_at_once_after_each_restart_does_not_pass(code):
    result = Project((("daemon", Daemon(code, 0, "always")),)).tried("db: kill")
    assert (result.verdict.word, [seen.id for seen in result.unexplained]) == (
        "undecided",
        ["unexplained:mailer@exit-0"],
    )


@pytest.mark.long
def test_a_job_that_its_restart_policy_repeats_may_run_out_of_work():
    async def catch_up(process, volume):
        if not volume.get("is done"):
            await asyncio.sleep(14)
            volume["is done"] = True
        return 0

    result = notes(Web.service(), others={"report": Service(catch_up, "always")}).tried("db: *")
    assert result.verdict.word == "passed"


@pytest.mark.parametrize("duration_s", [12, 40])
@pytest.mark.long
def test_a_job_of_any_duration_may_finish(duration_s):
    result = Project((("batch", Batch(duration_s, 0)),)).tried("*hold*", "*lose*", "db: *")
    assert ids_of(result) == ["no-restart-policy:report"]


def test_a_control_that_is_too_short_for_a_job_accuses_nobody():
    async def once(process, volume):
        if not volume.setdefault("starts", []):
            volume["starts"].append(1)
            await asyncio.sleep(500)
        return 0

    result = notes(Web.service(), others={"report": Service(once, "on-failure")}).tried("report: kill")
    assert unexplained_of(result) == ["unexplained:report@exit-0"]


@pytest.mark.long
def test_a_lock_whose_release_is_swallowed_is_an_error():
    class Careless(Web):
        async def post(self, name):
            if not await self.db("SET", "lock", 1, "EX", 86400):
                raise FileExistsError
            await super().post(name)
            with suppress(OSError):
                await self.db("UNLINK", "lock")

    result = notes(Careless.service()).tried("*each UNLINK")
    assert "lasting-damage:web@POST-notes-_:SET" in exact_ids_of(result)


@pytest.mark.parametrize("seed", [*range(1, 13), 80, 483, *for_releases(range(13, 21))])
@pytest.mark.long
def test_a_generated_project_gets_its_true_verdict(seed):
    (checked,) = check_project(seed)
    is_wrong = checked.truth == "wrong"
    assert (checked.word != "passed", checked.is_named) == (is_wrong, is_wrong), checked.description


@pytest.mark.parametrize("seed", [1, *[2, 3]])
@pytest.mark.release
def test_an_accepted_bug_of_a_generated_project_excuses_no_other(seed):
    checks = check_pair(seed)
    assert [checked.word for checked in checks] == ["passed", "failed", "failed"], checks


class Racing(Web):
    async def get(self, name):
        counting = self.process.start(Client(self.process, timeout_s=None), "LLEN", name)
        done, _ = await asyncio.wait([counting], timeout=1.5)
        return counting.result() if done else 0


class WrongAfterPause(Web):
    async def get(self, name):
        with suppress(OSError):
            return await super().get(name)
        await asyncio.sleep(1)
        return await super().get(name) + 1


class RacingWithNonce(Racing):
    async def get(self, name):
        return 10**9 * await super().get(name) + int(new_name())


async def count_beside_nonce(connect):
    await request(connect, "POST", name := new_name())
    assert await request(connect, "GET", name) // 10**9 == 1


@pytest.mark.long
def test_an_answer_without_the_reply_that_it_needs_is_not_only_slow():
    result = notes(RacingWithNonce.service(), count_beside_nonce).tried("*hold reply to LLEN")
    assert unexplained_of(result) == [GUESS]


@pytest.mark.parametrize(("web", "experiment"), [(Racing, "*hold reply to LLEN"), (WrongAfterPause, "*LLEN")])
def test_a_delay_does_not_excuse_a_wrong_answer(web, experiment):
    assert unexplained_of(notes(web.service()).tried(experiment)) == [GUESS]


@pytest.mark.parametrize(("reaction", "found"), [(SKIPS, ["false-success:web:store"]), (STARTS_AGAIN, [])])
@pytest.mark.long
def test_the_next_unread_call_of_a_request_does_not_pass_for_its_lost_write(reaction, found):
    project = serving(("add", reaction), ("tidy", "fail"), protocol="unread")
    assert ids_of(project.tried("*call once")) == found


def test_an_unchanged_answer_without_an_optional_reply_is_only_slow():
    class Patient(Web):
        async def get(self, name):
            optional = self.process.start(Client(self.process, timeout_s=None), "LINDEX", 1)
            await asyncio.wait([optional], timeout=1)
            return await super().get(name)

    async def in_a_hurry(connect):
        began = now()
        await add_and_count(connect)
        assert now() < began + 1

    assert notes(Patient.service(), in_a_hurry).tried("*hold reply to LINDEX").verdict.word == "passed"
