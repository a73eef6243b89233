"""Workers that lose a job or do it twice get their finding, and right workers get none."""

import asyncio
import math
import signal
from contextlib import suppress

import pytest

from tests.shoal.trial.applications import (
    Client,
    jobs,
    new_name,
    request,
    wait_for_ever,
    worker,
)
from tests.shoal.trial.simulated import Service, gaps_of, ids_of, now

JOBS = "worker: kill during a job", "*kill the worker after *"


@pytest.mark.parametrize(
    ("service", "found"),
    [
        (worker("RPUSH"), ["repeated-job:worker:db:RPUSH"]),
        (worker("RPUSH", work_s=0, redelivers_after_s=10), ["repeated-job:worker:db:RPUSH"]),
        (worker(), []),
        (worker(redelivers_after_s=15), []),
        (worker(redelivers_after_s=math.inf), ["lost-job:worker:db"]),
        (worker(redelivers_after_s=math.inf, work_s=0), ["lost-job:worker:db"]),
    ],
)
@pytest.mark.long
def test_a_worker_is_killed_before_and_after_each_write(service, found):
    assert ids_of(jobs(service).tried(*JOBS)) == found


@pytest.mark.long
def test_tests_in_a_service_also_wait_for_the_redelivery():
    project = jobs(worker("RPUSH"), {"tests": Service(wait_for_ever)})
    assert ids_of(project.tried("*kill the worker after RPUSH", tester="tests")) == [
        "repeated-job:worker:db:RPUSH"
    ]


def test_tests_that_run_out_of_time_in_their_pause_accuse_nobody():
    async def until_deadline(connect):
        await request(connect, "POST", name := new_name())
        deadline = now() + 2
        while not await request(connect, "GET", name):
            await asyncio.sleep(1)
            assert now() < deadline

    project = jobs(worker(redelivers_after_s=4))
    project.tests = until_deadline
    result = project.tried("*kill the worker after SADD", fail_on="fails")
    assert (result.verdict.word, "the tests gave up before the job was done" in gaps_of(result)) == (
        "passed",
        True,
    )


@pytest.mark.long
def test_a_job_that_never_comes_back_leaves_its_repetition_untested():
    result = jobs(worker("RPUSH", redelivers_after_s=math.inf)).tried("*kill the worker after RPUSH")
    assert (ids_of(result), "the job was not delivered again" in gaps_of(result)) == ([], True)


def guarded(*claim, skips):
    """Return a worker that first claims its job. If that fails, it skips the job or tries again."""

    async def program(process, volume):
        db = Client(process)
        while True:
            if name := await db("LINDEX", "taken") or await db("BLMOVE", "jobs", "taken"):
                await asyncio.sleep(0.5)
                if await db("SET", f"claim-{name}", 1, *claim):
                    await db("SADD", name, 1)
                elif not skips:
                    continue
                await db("LPOP", "taken")

    return Service(program)


@pytest.mark.parametrize(
    ("service", "found"),
    [
        (guarded(skips=True), ["lost-job:worker:db"]),
        (guarded("EX", 8, skips=False), []),
        (guarded("EX", 20, skips=False), []),
    ],
)
@pytest.mark.long
def test_a_claim_without_an_expiry_loses_the_job(service, found):
    assert ids_of(jobs(service).tried(JOBS[0], "*kill the worker after SET")) == found


@pytest.mark.long
def test_a_worker_that_loses_its_job_at_a_stop_gets_a_warning():
    async def program(process, volume):
        stopped = asyncio.Event()
        process.signals.on(signal.SIGTERM, stopped.set)
        working = process.start(worker(redelivers_after_s=math.inf).program, process, volume)
        try:
            await stopped.wait()
        finally:
            working.cancel()
        return 0

    assert ids_of(jobs(Service(program)).tried("*stop during a job")) == ["dropped-at-shutdown:worker"]


@pytest.mark.long
def test_a_job_done_twice_is_found_by_a_test_that_comes_before_the_job():
    async def check_the_previous(connect):
        previous, names[connect] = names.get(connect), new_name()
        assert await request(connect, "GET", previous or new_name()) <= 1
        await request(connect, "POST", names[connect])
        await asyncio.sleep(1)

    names, project = {}, jobs(worker("RPUSH"))
    project.tests = check_the_previous
    assert ids_of(project.tried("*kill the worker after RPUSH")) == ["repeated-job:worker:db:RPUSH"]


@pytest.mark.long
def test_a_second_job_is_not_taken_for_the_redelivery():
    async def two_jobs(connect):
        names = new_name(), new_name()
        for name in names:
            await request(connect, "POST", name)
        await asyncio.sleep(1.5)
        assert [await request(connect, "GET", name) for name in names] == [1, 1]

    project = jobs(worker("RPUSH", redelivers_after_s=6))
    project.tests = two_jobs
    assert ids_of(project.tried(JOBS[0], "*kill the worker after RPUSH")) == ["repeated-job:worker:db:RPUSH"]


@pytest.mark.long
def test_a_worker_that_starts_too_slowly_for_the_tests_is_not_accused():
    async def program(process, volume):
        await Client(process)("LLEN", "settings")
        await asyncio.sleep(9)
        return await worker().program(process, volume)

    result = jobs(Service(program)).tried(JOBS[0])
    assert (ids_of(result), "also fail after a kill of the idle worker" in gaps_of(result)) == ([], True)


@pytest.mark.parametrize(("write", "found"), [("RPUSH", ["unsafe-retry:worker:db:RPUSH"]), ("SADD", [])])
@pytest.mark.long
def test_a_worker_retries_its_write(write, found):
    async def sleep_and_count(connect):
        await request(connect, "POST", name := new_name())
        await asyncio.sleep(1.5)
        assert await request(connect, "GET", name) == 1

    project = jobs(worker(write, attempts=2))
    project.tests = sleep_and_count
    result = project.tried(f"worker -> db: lose * {write}")
    assert ids_of(result) == found


@pytest.mark.long
def test_a_workers_lock_without_an_expiry_is_lasting_damage():
    async def program(process, volume):
        db = Client(process)
        while True:
            with suppress(OSError):
                await asyncio.sleep(0.1)
                if (name := await db("BLMOVE", "jobs", "taken")) and await db("SET", "lock", 1):
                    await db("SADD", name, 1)
                    await db("UNLINK", "lock")

    assert ids_of(jobs(Service(program)).tried("*lose reply to SET")) == ["lasting-damage:worker"]


@pytest.mark.long
def test_a_worker_that_takes_no_job_after_its_kill_is_broken_and_has_not_lost_one():
    async def program(process, volume):
        if await Client(process)("LINDEX", "taken") and not volume:
            volume["has_choked"] = True
            await asyncio.Future()
        return await worker().program(process, volume)

    assert ids_of(jobs(Service(program)).tried(JOBS[0])) == ["stays-broken:worker:db"]


@pytest.mark.long
def test_tests_that_leave_before_a_retried_job_is_done_accuse_nobody():
    async def program(process, volume):
        db = Client(process, attempts=2)
        while True:
            if name := await db("BLMOVE", "jobs", "taken"):
                await asyncio.sleep(0.5 if await db("SADD", "seen", name) else 6)
                await db("RPUSH", name, 1)

    result = jobs(Service(program)).tried("*lose reply to SADD")
    assert (ids_of(result), "gave up before the job was done" in gaps_of(result)) == ([], True)
