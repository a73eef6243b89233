"""A late job is told from a lost one, although queue libraries make many writes that look like its result."""

import asyncio
from functools import partial

import pytest

from tests.shoal.trial.applications import (
    Client,
    Commands,
    Queueing,
    Web,
    add_and_count,
    jobs,
    new_name,
    notes,
)
from tests.shoal.trial.simulated import Service, exact_ids_of, unexplained_of
from tests.tools.known_truth.projects.build import Project
from tests.tools.known_truth.projects.model import Handler

LATE_S = 10
RESULT = "a-result-" * 12


@pytest.fixture(autouse=True)
def _scripts(monkeypatch):
    """Give the store scripts, whose first word names a command."""

    def run(commands, script, key_count, *arguments):
        return getattr(commands, script.partition("-")[0])(*arguments)

    monkeypatch.setattr(Commands, "eval", run)
    monkeypatch.setattr(Commands, "evalsha", run, raising=False)


async def script(db, command, *arguments, is_whole=False):
    text = f"{command}-".ljust(5000 if is_whole else 40, "x")
    return await db("EVAL" if is_whole else "EVALSHA", text, 1, *arguments)


class Scripted(Web):
    async def post(self, name):
        await script(self.db, "rpush", "jobs", name)

    async def get(self, name):
        return await script(self.db, "llen", name)


def scripted_queue(after_error):
    """Return a project in which all calls are scripts. After an error, the worker sends whole scripts."""

    async def program(process, volume):
        db = Client(process)
        while True:
            if name := await db("BLMOVE", "jobs", "taken"):
                try:
                    await script(db, "sadd", "active", name)
                    await asyncio.sleep(0.5)
                    await script(db, "sadd", name, RESULT)
                except OSError:
                    process.start(after_error, partial(script, db, is_whole=True), name)

    return notes(Scripted.service(), partial(add_and_count, polls=12), {"worker": Service(program)})


async def finish_late(run, name):
    await run("sadd", "stalled", name)
    await asyncio.sleep(LATE_S)
    await run("sadd", name, RESULT)


async def forget(run, name):
    await run("sadd", "stalled", name)


async def store_elsewhere(run, name):
    await run("sadd", new_name(), RESULT)


@pytest.mark.long
def test_a_job_of_scripts_may_be_late():
    assert exact_ids_of(scripted_queue(finish_late).tried("worker*reply to EVALSHA")) == []


@pytest.mark.parametrize(
    ("after_error", "effect"), [(forget, "missing-write"), (store_elsewhere, "wrong-result")]
)
@pytest.mark.long
def test_neither_other_scripts_nor_polls_pass_for_the_result_of_a_job(after_error, effect):
    result = scripted_queue(after_error).tried("worker*reply to EVALSHA")
    assert unexplained_of(result) == [f"unexplained:worker:db:EVALSHA@background:{effect}"]


def locking_worker(retry_s, work_s=0.5):
    """Return a worker that acknowledges each job. After an error, its library takes a lock for a moment."""

    async def tidy_up(db):
        await asyncio.sleep(LATE_S)
        await db("SET", "mutex", new_name(), "EX", 300)
        await db("UNLINK", "mutex")

    async def retry(db, name):
        await asyncio.sleep(retry_s)
        await db("SET", name, 1)

    async def program(process, volume):
        db = Client(process)
        while True:
            if name := await db("BLMOVE", "jobs", "taken"):
                await asyncio.sleep(work_s)
                try:
                    await db("SET", name, 1)
                except OSError:
                    process.start(tidy_up, db)
                    process.start(retry, db, name)
                await db("LREM", "taken", name)

    return Service(program)


@pytest.mark.parametrize(("retry_s", "found"), [(2 * LATE_S, []), (10**6, ["lost-job:worker:db@SET"])])
@pytest.mark.long
def test_the_lock_of_a_library_neither_passes_for_a_result_nor_for_a_retry(retry_s, found):
    assert exact_ids_of(jobs(locking_worker(retry_s)).tried("*each SET")) == found


@pytest.mark.long
def test_a_result_that_comes_during_the_last_poll_is_awaited():
    class Slow(Queueing):
        async def get(self, name):
            await asyncio.sleep(0.3)
            return await super().get(name)

    others = {"worker": locking_worker(10**6, work_s=0.9)}
    result = notes(Slow.service(), partial(add_and_count, polls=4), others).tried("*each SET")
    assert exact_ids_of(result) == ["lost-job:worker:db@SET"]


@pytest.mark.long
def test_the_late_job_of_an_earlier_experiment_may_hold_up_the_next_job():
    handler = Handler((("tidy", "fail"), ("add", "fail")), is_job=True, back_off_s=3)
    result = Project((("job", handler),), polls=False).tried("*hold reply to LREM", "*each BLMOVE")
    assert exact_ids_of(result) == []
