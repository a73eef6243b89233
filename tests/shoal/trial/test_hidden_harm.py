"""Harm behind an error that the tests outlast, and harm to work for which no request waits, never passes."""

import asyncio
from contextlib import closing, suppress
from functools import partial

import pytest

from shoal.node.programs.resolve import address_of
from tests.shoal.trial.applications import (
    UNREAD,
    Client,
    Idempotent,
    Queueing,
    Web,
    add_and_count,
    jobs,
    new_name,
    notes,
    read_line,
    request,
    store,
)
from tests.shoal.trial.simulated import Service, SimulatedProject, gaps_of, ids_of, now, unexplained_of
from tests.tools.known_truth.projects.build import Project
from tests.tools.known_truth.projects.model import Lock


class Stream:
    """Gives the refusals of `Web` another status."""

    def __init__(self, stream, status):
        self.read, self._write, self._status = stream.read, stream.write, status

    async def write(self, data):
        await self._write(data.replace(b" 409 ", b" %d " % self._status))


def refusing_with(status, web):
    class Refusing(web):
        async def handle(self, stream):
            await super().handle(Stream(stream, status))

    return Refusing.service()


async def patiently(connect, method, name, attempts=4):
    for _ in range(attempts - 1):
        with suppress(OSError):
            return await request(connect, method, name)
        await asyncio.sleep(0.3)
    return await request(connect, method, name)


async def patient_tests(connect, attempts=4):
    await asyncio.sleep(0.6)
    await patiently(connect, "POST", name := new_name(), attempts)
    assert await patiently(connect, "GET", name, attempts) == 1


class Refusing(Web):
    async def get(self, name):
        with suppress(OSError):
            return await super().get(name)
        raise FileExistsError


class RememberingRefusals(Refusing):
    async def get(self, name):
        if self.volume.get(name):
            raise FileExistsError
        self.volume[name] = True
        count = await super().get(name)
        del self.volume[name]
        return count


@pytest.mark.parametrize(
    ("web", "status", "tests", "word"),
    [
        (RememberingRefusals, 404, patient_tests, "undecided"),
        (RememberingRefusals, 403, patient_tests, "undecided"),
        (RememberingRefusals, 429, patient_tests, "passed"),
        (Refusing, 404, add_and_count, "undecided"),
        (Refusing, 424, add_and_count, "passed"),
        (Refusing, 424, patient_tests, "passed"),
    ],
)
def test_a_refusal_excuses_the_tests_only_if_it_stands_for_trouble(web, status, tests, word):
    assert notes(refusing_with(status, web), tests).tried("*each LLEN").verdict.word == word


class NotingTooEarly(Idempotent):
    async def post(self, name):
        if name not in self.volume:
            self.volume[name] = True
            await super().post(name)


class StuckInProgress(Idempotent):
    async def post(self, name):
        if self.volume.setdefault(name, now()) != now():
            raise FileExistsError
        await super().post(name)


@pytest.mark.parametrize(
    ("web", "word"), [(NotingTooEarly, "undecided"), (StuckInProgress, "undecided"), (Idempotent, "passed")]
)
def test_an_error_that_the_tests_have_retried_excuses_nothing(web, word):
    result = notes(web.service(), patient_tests).tried("*lose reply to SADD", "*each SADD")
    assert (result.verdict.word, len(result.rows)) == (word, 2)


@pytest.mark.long
def test_a_refused_connection_that_the_tests_have_retried_excuses_nothing():
    class WrongAfterStart(Idempotent):
        async def start(self):
            self.volume["starts"] = self.volume.get("starts", 0) + 1
            self.extra = int(self.volume["starts"] > 1)

        async def get(self, name):
            extra, self.extra = self.extra, 0
            return await super().get(name) + extra

    tests = partial(patient_tests, attempts=40)
    assert notes(WrongAfterStart.service(), tests).tried("web: kill").verdict.word == "undecided"
    assert notes(Idempotent.service(), tests).tried("web: kill").verdict.word == "passed"


def test_the_equal_request_of_another_test_is_no_retry():
    async def two_tests(connect):
        await asyncio.sleep(0.6)
        errors = []
        for _ in range(2):
            try:
                await request(connect, "POST", "a")
            except OSError as error:
                errors.append(error)
        assert not errors

    assert notes(Idempotent.service(), two_tests).tried("*lose reply to SADD").verdict.word == "passed"


def fetching_worker(verb, *, looks_again, work_s=0.0, acknowledges_after_s=0.0):
    async def program(process, volume):
        db, may_have_job = Client(process), True
        while True:
            try:
                name = may_have_job and await db("LINDEX", "taken")
                may_have_job = bool(name)
                if name := name or await db(verb, "jobs", "taken"):
                    await asyncio.sleep(work_s)
                    await db("SADD", name, 1)
                    await asyncio.sleep(acknowledges_after_s)
                    await db("LREM", "taken", name)
                elif verb != "BLMOVE":
                    await asyncio.sleep(0.2)
            except OSError:
                may_have_job |= looks_again
                await asyncio.sleep(0.3)

    return Service(program)


@pytest.mark.parametrize("verb", ["BLMOVE", "LMOVE"])
@pytest.mark.long
def test_a_job_whose_worker_never_hears_of_it_does_not_pass(verb):
    result = jobs(fetching_worker(verb, looks_again=False)).tried("*lose the job*")
    assert unexplained_of(result) == [f"unexplained:worker:db:{verb}@background:missing-write"]
    result = jobs(fetching_worker(verb, looks_again=True)).tried("*lose the job*")
    assert (ids_of(result), len(result.rows), "not every run" in gaps_of(result)) == ([], 1, False)


class Leisurely(Queueing):
    async def get(self, name):
        await asyncio.sleep(0.3)
        return await super().get(name)


@pytest.mark.parametrize(("looks_again", "word"), [(False, "undecided"), (True, "passed")])
@pytest.mark.long
def test_a_job_that_is_usually_done_during_the_last_request_is_counted(looks_again, word):
    worker = fetching_worker("BLMOVE", looks_again=looks_again, work_s=0.1)
    project = notes(Leisurely.service(), partial(add_and_count, polls=6), {"worker": worker})
    assert project.tried("*lose the job*").verdict.word == word


def test_a_job_for_which_the_last_request_waits_may_be_late():
    worker = fetching_worker("BLMOVE", looks_again=True, work_s=0.1)
    assert ids_of(notes(Leisurely.service(), others={"worker": worker}).tried("worker: kill")) == []


def test_an_acknowledgment_just_after_the_tests_gets_its_faults():
    worker = fetching_worker("BLMOVE", looks_again=True, acknowledges_after_s=0.12)
    result = jobs(worker).tried("*lose reply to LREM")
    assert (ids_of(result), len(result.rows)) == ([], 1)


@pytest.mark.parametrize(("selects_again", "word"), [(False, "undecided"), (True, "passed")])
def test_a_session_that_is_forgotten_at_the_first_reconnection_does_not_pass(selects_again, word):
    class Tenant(Web):
        tenant = "shop-"

        async def call(self, verb, name, *words):
            with suppress(OSError):
                return await self.db(verb, self.tenant + name, *words)
            self.tenant = self.tenant if selects_again else "none-"
            return await self.db(verb, self.tenant + name, *words)

        async def post(self, name):
            await self.call("SADD", name, "a-note-of-some-length")

        async def get(self, name):
            return await self.call("LLEN", name)

    project = notes(Tenant.service(keeps_connection=True, is_unread=True))
    assert project.tried("*lose reply to a call", "*first connection*").verdict.word == word


@pytest.mark.parametrize(("survives", "found"), [(False, ["gives-up:web:vault"]), (True, [])])
def test_a_periodic_task_that_dies_in_an_outage_is_watched_until_the_tests_notice(survives, found):
    class Renewing(Web):
        expires = 0.0

        async def background(self):
            while True:
                try:
                    await Client(self.process, "vault")("LLEN", "token")
                    self.expires = now() + 25
                except OSError:
                    if self.expires and not survives:
                        return
                await asyncio.sleep(2)

        async def get(self, name):
            if now() > self.expires:
                raise ConnectionError
            return await super().get(name)

    result = notes(Renewing.service(), others={"vault": Service(store)}).tried("vault: long outage")
    assert ids_of(result) == found


def test_a_periodic_task_that_dies_unnoticed_leaves_the_run_undecided():
    class Sweeping(Web):
        async def background(self):
            with suppress(OSError):
                while True:
                    await Client(self.process, "vault")("LLEN", "token")
                    await asyncio.sleep(2)

    project = SimulatedProject(
        {"db": Service(store), "vault": Service(store), "web": Sweeping.service()}, add_and_count
    )
    assert unexplained_of(project.tried("vault: long outage")) == [
        "unexplained:web:vault:LLEN@background:stopped"
    ]


@pytest.mark.long
def test_slow_tests_do_not_outlast_a_lock_that_is_held_too_long():
    result = Project((("lock", Lock(28)),), runner="pytest").tried("*lose reply to SET")
    assert ids_of(result) == ["lasting-damage:web"]


def test_tests_whose_answers_cannot_be_read_leave_a_failed_run_undecided():
    class Unread(Web):
        async def handle(self, stream):
            name = (await read_line(stream)).split()[-1].decode()
            try:
                await self.post(name)
                await stream.write(UNREAD + b"done\r\n")
            except OSError:
                await stream.write(UNREAD + b"an error, or a wrong result\r\n")

    async def tests(connect):
        await asyncio.sleep(0.6)
        with closing(await connect()) as stream:
            await stream.write(UNREAD + new_name().encode() + b"\r\n")
            assert (await read_line(stream)).endswith(b"done")

    assert unexplained_of(notes(Unread.service(), tests).tried("db: kill")) == [
        "unexplained:tests:web@unread-answers"
    ]


def rendering_worker(patience_s):
    async def program(process, volume):
        db, renderer = Client(process), Client(process, "renderer")

        async def render(name):
            began = now()
            while now() < began + patience_s:
                with suppress(OSError):
                    await renderer("LLEN", name)
                    return name
                await asyncio.sleep(1)
            return "nothing"

        while True:
            if name := await db("BLMOVE", "jobs", "taken"):
                await db("SADD", await render(name), name)

    return Service(program)


@pytest.mark.long
def test_a_job_that_is_given_up_in_a_long_outage_does_not_pass():
    def tried(patience_s):
        return jobs(rendering_worker(patience_s), {"renderer": Service(store)}).tried("renderer: long outage")

    assert unexplained_of(tried(9)) == ["unexplained:worker:renderer:LLEN@background:abandoned-job"]
    assert ids_of(tried(1000)) == []


@pytest.mark.parametrize(("keeps_part", "word"), [(True, "undecided"), (False, "passed")])
def test_a_download_for_a_read_is_cut_short(keeps_part, word):
    class Mirror(Web):
        async def get(self, name):
            reply = b""
            stream = await self.process.sandbox.connect_tcp(await address_of(self.process, "origin"), 80)
            with closing(stream):
                await stream.write(b"GET /song HTTP/1.1\r\nHost: origin\r\n\r\n")
                while part := await stream.read():
                    reply += part
            if reply.endswith(b"\r\n0\r\n"):
                return await super().get(name) + self.volume.get(name, 0)
            self.volume[name] = int(keeps_part)
            raise ConnectionError

    project = notes(Mirror.service(), patient_tests, {"origin": Web.service()})
    assert project.tried("*cut off*").verdict.word == word
