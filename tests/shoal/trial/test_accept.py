"""An id names one bug, and what an accepted finding would hide is judged without it."""

import pytest

from shoal.trial.report.summary import try_report_lines
from tests.shoal.trial.applications import Client, Web, jobs, notes, store, worker
from tests.shoal.trial.simulated import Service, exact_ids_of
from tests.shoal.trial.test_recovery import exiting, wedging
from tests.shoal.trial.test_wrong_data import Locking
from tests.tools.known_truth.projects.build import Project
from tests.tools.known_truth.projects.model import Handler

RETRYING = Handler((("append", "repeat the call"),))
NOTE, PAYMENT = "unsafe-retry:web:db:RPUSH@POST-notes-_", "unsafe-retry:web:db:RPUSH@PUT-notes-_"
WEDGE = "stays-broken:worker:db@restart"


def try_both_retries(*accepted):
    return Project((("notes", RETRYING), ("payments", RETRYING))).tried("*lose reply to*", accepted=accepted)


@pytest.mark.long
def test_a_doubled_note_does_not_excuse_a_doubled_payment():
    result = try_both_retries(NOTE)
    assert [(found.id, found.fails_run) for found in result.findings] == [(NOTE, False), (PAYMENT, True)]


@pytest.mark.long
def test_one_retry_setting_gets_one_entry_with_the_id_of_each_place():
    text = "\n".join(try_report_lines(try_both_retries()))
    assert (text.count("ERROR"), f"--accept {NOTE} --accept {PAYMENT}" in text) == (1, True)


@pytest.mark.long
def test_a_broad_id_accepts_all_places_and_the_result_lists_them():
    project = notes(Twice.service(attempts=2))
    broad = "unsafe-retry:web:db:RPUSH"
    result = project.tried("*lose reply to*", accepted=(broad, "crash:web"))
    project.runner.recorder.explain_accepted_ids()
    assert result.verdict.word == "passed"
    assert project.runner.recorder.result.notes == (
        f"{broad} covers 2 findings: {NOTE}, {NOTE}:2",
        "crash:web is accepted, but this run has not found it",
    )


class Twice(Web):
    async def post(self, name):
        await super().post(name)
        await self.db("RPUSH", f"paid-{name}", 10)

    async def get(self, name):
        return await super().get(name) * await super().get(f"paid-{name}")


class StartsOnce(Web):
    async def start(self):
        if self.volume.setdefault("owner", self) is not self:
            raise OSError("the cache file is corrupt")


class NeedsCache(Web):
    async def get(self, name):
        try:
            await Client(self.process, "cache")("LLEN", name)
        except OSError:
            self.exit(1)
        return await super().get(name)


@pytest.mark.parametrize(
    ("project", "experiment", "found"),
    [
        (notes(Locking.service()), "*lose reply to SET", "lasting-damage:web@POST-notes-_:SET"),
        (notes(StartsOnce.service()), "web: kill", "lasting-damage:web@start"),
        (notes(exiting(1, "no")), "db: kill", "crash:web@exit-1:db"),
        (notes(exiting(139, "no")), "db: kill", "crash:web@SIGSEGV:db"),
        (
            notes(NeedsCache.service("no"), others={"cache": Service(store)}),
            "cache: kill",
            "crash:web@exit-1:cache",
        ),
    ],
)
@pytest.mark.long
def test_the_bugs_of_one_service_have_different_ids(project, experiment, found):
    assert found in exact_ids_of(project.tried(experiment))


@pytest.mark.parametrize(
    ("habits", "experiment", "word"),
    [
        ({}, "db: lose host", "passed"),
        ({"timeout_s": None}, "db: lose host", "failed"),
        ({}, "db: long outage", "passed"),
        ({"gives_up": (9, None)}, "db: long outage", "undecided"),
        ({}, "db: new address", "passed"),
        ({"keeps_address": True}, "db: new address", "undecided"),
    ],
)
@pytest.mark.long
def test_an_accepted_breakage_passes_alone_and_hides_no_other(habits, experiment, word):
    project = jobs(
        worker(keeps_after=(ConnectionResetError,), **habits), hosts=4 if "host" in experiment else 1
    )
    result = project.tried("db: kill", experiment, accepted=(WEDGE,))
    assert (result.verdict.word, result.findings[0].id) == (word, WEDGE), result.verdict


class Leaking(Web):
    """Loses its only connection in each of some methods if a call fails."""

    def __init__(self, process, volume, leaks):
        super().__init__(process, volume)
        self.leaks, self.has_leaked = leaks, False

    async def post(self, name):
        await self.call("post", "SADD", name, "a-note-of-some-length")

    async def get(self, name):
        return await self.call("get", "LLEN", name)

    async def call(self, method, *words):
        if self.has_leaked:
            raise ConnectionError
        try:
            return await self.db(*words)
        except OSError:
            self.has_leaked = method in self.leaks
            raise


@pytest.mark.long
def test_an_accepted_breakage_does_not_excuse_one_in_another_request():
    def failing(leaks, accepted=()):
        result = notes(Leaking.service(leaks=leaks)).tried("*lose each*", accepted=accepted)
        exact_ids_of(result)
        return tuple(found.id for found in result.findings if found.fails_run)

    post, get = (f"stays-broken:web:db@{method}-notes-_:error" for method in ("POST", "GET"))
    assert failing(["post"]) == (post,)
    assert failing(["post", "get"], (post,)) == (get,)
    assert failing(["post", "get"]) == (post, get)


@pytest.mark.long
def test_the_ids_of_the_first_run_accept_a_breakage_that_many_faults_set_off():
    first = notes(wedging()).tried()
    ids = tuple(seen.id for seen in (*first.findings, *first.unexplained))
    assert "\n".join(try_report_lines(first)).count("ERROR") == 1
    assert [found.id for found in notes(wedging()).tried(accepted=ids).findings if found.fails_run] == []


@pytest.mark.long
def test_an_accepted_wait_for_a_reply_does_not_excuse_one_for_a_connection():
    def tried(accepted=(), **habits):
        project = notes(Web.service(timeout_s=None, **habits))
        return project.tried("*hold reply*", "*unanswered", fail_on="hangs", accepted=accepted)

    ids = tuple(exact_ids_of(tried()))
    assert sorted(ids) == ["no-timeout:web:db@LLEN", "no-timeout:web:db@RPUSH"]
    failing = [found.id for found in tried(ids, connect_timeout_s=None).findings if found.fails_run]
    assert failing == ["no-timeout:web:db@connecting"]
