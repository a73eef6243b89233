"""Unsafe retries get their finding, and their repairs and look-alikes get none."""

import asyncio

import pytest

from tests.shoal.trial.applications import (
    Idempotent,
    Web,
    add_and_count,
    new_name,
    notes,
    request,
)
from tests.shoal.trial.simulated import gaps_of, ids_of, now, unexplained_of


class ByModule(Web):
    async def post(self, name):
        await self.db("NOTES.RPUSH", name, 1)


class ReadsFirst(Web):
    async def post(self, name):
        await self.get(name)
        await super().post(name)


@pytest.mark.parametrize(
    ("web", "found"),
    [
        (Web.service(attempts=2), ["unsafe-retry:web:db:RPUSH"]),
        (ByModule.service(attempts=2), ["unsafe-retry:web:db:NOTES.RPUSH"]),
        (ReadsFirst.service(attempts=2, is_unread=True, keeps_connection=True), ["unsafe-retry:web:db"]),
        (Idempotent.service(attempts=2), []),
        (Idempotent.service(attempts=2, is_unread=True), []),
        (Web.service(), []),
    ],
)
def test_a_retry_after_a_lost_reply(web, found):
    assert ids_of(notes(web).tried("*lose reply to *")) == found


def test_a_retry_after_a_timeout():
    result = notes(Web.service(attempts=2)).tried("*hold reply to RPUSH")
    assert ids_of(result) == ["unsafe-retry:web:db:RPUSH"]
    assert (
        "when the reply is late. The request succeeded, but test_notes failed" in result.findings[0].summary
    )


@pytest.mark.long
def test_a_duplicate_that_only_the_next_run_notices_is_found_and_cleared_away():
    class Counting(Web):
        async def post(self, name):
            self.volume["posts"] = self.volume.get("posts", 0) + 1
            await super().post("all")

        async def get(self, name):
            return max(0, await super().get("all") - self.volume.get("posts", 0))

    async def check_and_add(connect):
        await asyncio.sleep(1)
        assert await request(connect, "GET", "surplus") == 0
        await request(connect, "POST", new_name())

    result = notes(Counting.service(attempts=2), check_and_add).tried("*reply to RPUSH", "web: kill")
    assert ids_of(result) == ["unsafe-retry:web:db:RPUSH"]
    assert [row.effect for row in result.rows] == ["stays broken", "fails meanwhile", "fails meanwhile"]


def test_tests_that_object_to_any_retry_accuse_nobody():
    async def in_a_hurry(connect):
        began = now()
        await add_and_count(connect)
        assert now() < began + 1

    result = notes(Idempotent.service(attempts=2, pause_s=1), in_a_hurry).tried("*lose reply to *")
    assert ids_of(result) == []
    assert "the tests also fail if it arrives only once" in gaps_of(result)


@pytest.mark.long
def test_a_failure_that_does_not_come_again_is_undecided():
    class RarelyWrong(Web):
        async def post(self, name):
            try:
                await self.db("SADD", name, 1)
            except OSError:
                await self.db("SADD", name, self.volume.get("key", 2))
                self.volume["key"] = 1

    result = notes(RarelyWrong.service()).tried("*lose reply to *")
    assert result.findings == ()
    assert "failed once after web had repeated SADD, but not again" in result.verdict.undecided[0]


def test_a_retry_that_follows_only_a_timeout():
    class Impatient(Web):
        async def post(self, name):
            try:
                await super().post(name)
            except TimeoutError:
                await super().post(name)

    assert ids_of(notes(Impatient.service()).tried("*reply to RPUSH")) == ["unsafe-retry:web:db:RPUSH"]


def test_a_retry_that_comes_after_the_tests_have_left_is_an_error():
    result = notes(Web.service(attempts=2, timeout_s=9)).tried("*hold reply to RPUSH")
    assert ids_of(result) == ["unsafe-retry:web:db:RPUSH"]


async def with_alice(connect):
    await asyncio.sleep(1)
    await request(connect, "POST", "alice")
    assert await request(connect, "GET", "alice") == 1
    await request(connect, "DELETE", "alice")


@pytest.mark.long
def test_tests_with_a_fixed_name_show_a_duplicate_that_they_read():
    result = notes(Web.service(attempts=2), with_alice).tried("*lose reply to RPUSH")
    assert ids_of(result) == ["unsafe-retry:web:db:RPUSH"]


@pytest.mark.long
def test_tests_with_a_fixed_name_cannot_explain_a_refusal():
    class Unique(Web):
        async def post(self, name):
            if not await self.db("SADD", name, 1):
                raise FileExistsError

    result = notes(Unique.service(attempts=2), with_alice).tried("*lose reply to SADD")
    assert "unexplained:tests@leftovers" in unexplained_of(result)
