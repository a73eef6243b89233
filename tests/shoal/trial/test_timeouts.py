"""Timeouts are measured, and pools are judged only by what they do wrong."""

import asyncio
import math
from contextlib import suppress
from functools import partial

import pytest

from tests.shoal.trial.applications import (
    Web,
    add_and_count,
    jobs,
    notes,
    worker,
)
from tests.shoal.trial.simulated import ids_of, now, unexplained_of


@pytest.mark.parametrize("test_timeout_s", [5, None])
@pytest.mark.parametrize(
    ("experiment", "habit", "kind"),
    [("*hold reply to RPUSH", "timeout_s", "RPUSH"), ("*unanswered", "connect_timeout_s", "connecting")],
)
@pytest.mark.parametrize("timeout_s", [2, 12, None])
def test_timeouts_are_measured_and_a_missing_one_fails_on_hangs(
    experiment, habit, kind, timeout_s, test_timeout_s
):
    web = Web.service(keeps_connection=bool(test_timeout_s), **{habit: timeout_s})
    result = notes(web, partial(add_and_count, timeout_s=test_timeout_s)).tried(experiment, fail_on="hangs")
    measured = next(call for call in result.calls if call.kind == kind)
    assert measured.timeout_s == pytest.approx(timeout_s, abs=0.1)
    expected = ([], "passed") if timeout_s else (["no-timeout:web:db"], "failed")
    assert (ids_of(result), result.verdict.word) == expected
    setting = "socket_connect_timeout" if kind == "connecting" else "socket_timeout"
    assert timeout_s or setting in result.findings[0].remedy


def test_a_client_that_needs_a_moment_to_reconnect_has_no_stale_connection():
    class Pinging(Web):
        async def background(self):
            await asyncio.sleep(3)
            while True:
                await asyncio.sleep(7)
                with suppress(OSError):
                    await self.db("LINDEX", "ping")

    result = notes(Pinging.service(keeps_connection=True)).tried("*nobody calls", "*drop idle*")
    assert (ids_of(result), [row.effect for row in result.rows]) == ([], ["fails meanwhile"])


def test_a_server_that_cancels_its_work_when_the_tests_leave_still_shows_its_missing_timeout():
    class Cancelling(Web):
        async def handle(self, stream):
            work = self.process.start(super().handle, stream)
            try:
                while not (await asyncio.wait([work], timeout=0.1))[0] and not stream.is_readable:
                    pass
            finally:
                work.cancel()

    assert ids_of(notes(Cancelling.service(timeout_s=None)).tried("*hold reply to RPUSH")) == [
        "no-timeout:web:db"
    ]


@pytest.mark.long
def test_a_held_reply_that_blocks_the_only_worker_is_no_breakage():
    result = jobs(worker(timeout_s=None)).tried("worker -> db: hold reply to*", outage_s=40)
    assert ids_of(result) == ["no-timeout:worker:db"]


def test_tests_that_fail_after_any_quiet_period_accuse_no_pool():
    class Dozing(Web):
        used = math.inf

        async def post(self, name):
            idle_s, self.used = now() - self.used, now()
            if idle_s > 10:
                raise ConnectionError
            await super().post(name)

    result = notes(Dozing.service(keeps_connection=True)).tried("*drop idle*")
    assert unexplained_of(result) == ["unexplained:web@POST-notes-_:after-idle"]


@pytest.mark.long
def test_a_caller_that_keeps_its_connection_after_a_timeout_gets_the_late_reply_and_no_other_does():
    for keeps_after, count in (((TimeoutError,), 2), ((), 1)):
        project = notes(Web.service(keeps_connection=True, keeps_after=keeps_after))
        assert len(project.tried("*hold reply to RPUSH", "*reply after the timeout").rows) == count


@pytest.mark.long
def test_the_waits_of_a_link_overlap_and_give_one_warning():
    result = notes(Web.service(timeout_s=None, connect_timeout_s=None)).tried(
        "*hold reply*", "*unanswered", outage_s=60
    )
    assert (ids_of(result), result.lasted_s < 100) == (["no-timeout:web:db"], True)
