"""Bugs that leave wrong data get their finding, and their repairs and look-alikes get none."""

import asyncio
from contextlib import closing, suppress

import pytest

from shoal.node.programs.resolve import address_of
from shoal.trial.report.summary import try_report_lines
from tests.shoal.trial.applications import (
    Client,
    Web,
    new_name,
    notes,
    request,
    store,
)
from tests.shoal.trial.simulated import Service, gaps_of, ids_of, now, unexplained_of


class Swallowing(Web):
    async def post(self, name):
        with suppress(OSError):
            await super().post(name)


class Outbox(Web):
    async def post(self, name):
        try:
            await super().post(name)
        except OSError:
            self.volume[name] = now() + 3

    async def background(self):
        while True:
            await asyncio.sleep(1)
            for name in [name for name, due in self.volume.items() if due <= now()]:
                with suppress(OSError):
                    await super().post(name)
                    del self.volume[name]


class Unconfirmed(Web):
    verb = "ONEWAY.RPUSH"

    async def start(self):
        self.broker = Client(self.process, is_unread=True, keeps_connection=True, attempts=2)

    async def post(self, name):
        await self.broker(self.verb, name, "a-note-of-some-length")


class Confirmed(Unconfirmed):
    verb = "SADD"


@pytest.mark.parametrize(
    ("web", "experiment", "found"),
    [
        (Swallowing.service(), "lose each RPUSH", ["false-success:web:db:RPUSH"]),
        (Swallowing.service(is_unread=True), "lose a call once", ["false-success:web:db"]),
        (Unconfirmed.service(), "silently lose a call", ["false-success:web:db"]),
        (Confirmed.service(), "*lose *a call*", []),
        (Outbox.service(), "lose each RPUSH", []),
        (Outbox.service(is_unread=True), "lose a call once", []),
        (Web.service(), "lose each RPUSH", []),
    ],
)
def test_success_without_the_write(web, experiment, found):
    assert ids_of(notes(web).tried(f"web -> db: {experiment}")) == found


def test_a_status_503_that_is_ignored():
    class Front(Web):
        async def connect(self):
            return await self.process.sandbox.connect_tcp(await address_of(self.process, "api"), 80)

        async def post(self, name):
            with suppress(OSError):
                await request(self.connect, "POST", name)

    result = notes(Front.service(), others={"api": Web.service()}).tried("*answer 503 to POST*")
    assert ids_of(result) == ["false-success:web:api:POST-notes-_"]


def test_an_error_in_the_body_of_a_status_200_is_unexplained():
    class Polite(Web):
        async def post(self, name):
            with suppress(OSError):
                return await super().post(name)
            return 5003

    async def read_the_body(connect):
        await asyncio.sleep(1)
        assert await request(connect, "POST", new_name()) == 0

    result = notes(Polite.service(), read_the_body).tried("*lose each RPUSH")
    assert unexplained_of(result) == ["unexplained:web:db:RPUSH@POST-notes-_:wrong-result"]
    assert "may have held an error" in result.verdict.undecided[0]


class TwoWrites(Web):
    first, second = ("LPUSH", "orders", 1), "RPUSH"

    async def post(self, name):
        await self.db(*self.first)
        try:
            await self.db(self.second, name, 1)
        except OSError:
            await self.after_failure(name)
            raise

    async def after_failure(self, name):
        pass


class Undoing(TwoWrites):
    async def after_failure(self, name):
        await self.db("LPOP", "orders")


class Refunding(TwoWrites):
    first = "RPUSH", "orders", 1

    async def after_failure(self, name):
        await self.db("RPUSH", "orders", -1)


class FinishingLater(TwoWrites):
    delay_s = 5

    async def after_failure(self, name):
        self.process.start(self.repair, name)

    async def repair(self, name):
        await asyncio.sleep(self.delay_s)
        await self.db("RPUSH", name, 1)


class UndoingLater(FinishingLater):
    async def repair(self, name):
        await asyncio.sleep(self.delay_s)
        await self.db("LPOP", "orders")


class WithHeartbeat(TwoWrites):
    async def background(self):
        while True:
            await asyncio.sleep(0.5)
            await self.db("SADD", "alive", 1)


class Expiring(TwoWrites):
    first = "SET", "seen", 1, "EX", 1


class Reading(TwoWrites):
    first = "LLEN", "orders"


@pytest.mark.parametrize("web", [TwoWrites, WithHeartbeat])
@pytest.mark.long
def test_a_request_that_is_left_half_done_gets_a_warning_with_both_writes(web):
    result = notes(web.service()).tried("*lose reply to RPUSH", "*lose each ?PUSH")
    assert (ids_of(result), result.verdict.word) == (["half-done:web:db:RPUSH"], "passed")
    assert result.findings[0].summary == (
        "web leaves POST /notes/* half done: its LPUSH to db stays, and its RPUSH to db never follows."
    )


@pytest.mark.parametrize("web", [Undoing, Refunding, FinishingLater, UndoingLater, Expiring, Reading])
def test_a_request_that_leaves_nothing_half_done_is_not_accused(web):
    result = notes(web.service()).tried("*lose each*RPUSH")
    assert (ids_of(result), gaps_of(result)) == ([], "")


@pytest.mark.parametrize(
    ("write", "found"),
    [(("LPUSH", "events", 1), ["half-done:web:db:LPUSH"]), (("SET", "cached", 1, "EX", 900), [])],
)
def test_a_swallowed_write_that_no_test_misses_counts_unless_it_fills_a_cache(write, found):
    class Careless(Web):
        async def post(self, name):
            await super().post(name)
            with suppress(OSError):
                await self.db(*write)

    result = notes(Careless.service()).tried(f"*lose each {write[0]}")
    assert (ids_of(result), [call.kind for call in result.calls if call.is_optional]) == (found, [write[0]])


def test_a_write_that_may_order_a_repair_is_named():
    class Logging(TwoWrites):
        async def after_failure(self, name):
            await self.db("SADD", "failures", name)

    result = notes(Logging.service()).tried("*lose each RPUSH")
    assert (ids_of(result), "whether the SADD that followed repairs that" in gaps_of(result)) == ([], True)


def test_a_row_without_its_message_on_an_unread_link():
    class Publishing(Web):
        async def post(self, name):
            await super().post(name)
            await Client(self.process, "broker", is_unread=True)("RPUSH", "events", name)

    result = notes(Publishing.service(), others={"broker": Service(store)}).tried(
        "web -> broker: lose*a call*"
    )
    assert ids_of(result) == ["half-done:web:broker"]
    assert "what the calls from web to broker leave half done" in gaps_of(result)


def test_the_summary_names_each_write_that_stays_although_its_request_fails():
    lines = try_report_lines(notes(TwoWrites.service()).tried("*lose reply to *"))
    assert "what POST /notes/* of web leaves undone after a lost reply to LPUSH or RPUSH, " in "".join(lines)


class Locking(Web):
    options = ()

    async def post(self, name):
        if not await self.db("SET", "lock", 1, *self.options):
            raise FileExistsError
        try:
            await super().post(name)
        finally:
            await self.db("UNLINK", "lock")


class Leasing(Locking):
    options = "EX", 22


async def forgetful_store(process, volume):
    return await store(process, {})


@pytest.mark.parametrize("db", [store, forgetful_store])
@pytest.mark.long
def test_a_lock_without_an_expiry_is_lasting_damage_and_is_examined_once(db):
    project = notes(Locking.service(), others={"db": Service(db)})
    result = project.tried("*lose reply to SET", "*hold reply to SET")
    assert ids_of(result) == ["lasting-damage:web"]
    assert "it has set off lasting-damage:web@POST-notes-_:SET again" in result.rows[1].reasons


@pytest.mark.long
def test_a_lock_that_expires_later_than_settle_is_waited_for():
    result = notes(Leasing.service()).tried("*lose reply to SET", "*lose each RPUSH", "*lose each UNLINK")
    assert (ids_of(result), result.rows[0].recovered_s > 18) == ([], True)


@pytest.mark.long
def test_a_lock_that_outlasts_any_wait_is_an_error_that_names_its_lifetime():
    result = notes(type("Slow", (Locking,), {"options": ("EX", 300)}).service()).tried("*lose reply to SET")
    assert (ids_of(result), "expires only after 300 s" in result.findings[0].summary) == (
        ["lasting-damage:web"],
        True,
    )


@pytest.mark.long
def test_a_retry_that_meets_its_own_expiring_lock_leaves_no_wrong_data():
    assert ids_of(notes(Leasing.service(attempts=2)).tried("*lose reply to SET")) == []


@pytest.mark.parametrize("clean_up", ["DELETE", "GET"])
@pytest.mark.long
def test_the_leftovers_of_tests_with_a_fixed_name_are_no_damage(clean_up):
    class Unique(Web):
        get = Web.delete

        async def post(self, name):
            if not await self.db("SADD", name, 1):
                raise FileExistsError

    async def with_alice(connect):
        await asyncio.sleep(1)
        await request(connect, "POST", "alice")
        await request(connect, clean_up, "alice")

    result = notes(Unique.service(), with_alice).tried("*lose reply to SADD")
    assert unexplained_of(result) == ["unexplained:tests@leftovers"]
    assert "Give them new names" in result.verdict.undecided[0]


@pytest.mark.parametrize(("keeps_after", "found"), [((TimeoutError,), ["wrong-reply:web:db"]), ((), [])])
def test_a_late_reply_is_taken_for_the_next(keeps_after, found):
    class Echoing(Web):
        async def post(self, name):
            await self.db("RPUSH", name, name)

        async def get(self, name):
            return int(await self.db("LINDEX", name) == int(name))

    web = Echoing.service(keeps_connection=True, keeps_after=keeps_after)
    assert ids_of(notes(web).tried("*reply after the timeout")) == found


def test_a_link_without_replies_loses_none():
    class Logging(Web):
        async def start(self):
            self.log = Client(self.process, "log", is_unread=True, keeps_connection=True, attempts=2)

        async def post(self, name):
            await self.log("ONEWAY.RPUSH", "lines", name)
            await super().post(name)

    result = notes(Logging.service(), others={"log": Service(store)}).tried("web -> log: *lose*")
    assert (ids_of(result), [row.fault for row in result.rows]) == ([], ["silently lose a call"])


@pytest.mark.parametrize(
    ("habit", "found"),
    [
        ("trusts", ["false-success:web:origin:GET-song"]),
        ("checks", []),
        ("does without", ["false-success:web:origin:GET-song"]),
    ],
)
@pytest.mark.long
def test_a_download_that_is_cut_short(habit, found):
    class Fetching(Web):
        async def post(self, name):
            reply = b""
            stream = await self.process.sandbox.connect_tcp(await address_of(self.process, "origin"), 80)
            with closing(stream), suppress(OSError if habit == "does without" else ()):
                await stream.write(b"GET /song HTTP/1.1\r\nHost: origin\r\n\r\n")
                while part := await stream.read():
                    reply += part
            if reply.endswith(b"\r\n0\r\n"):
                await super().post(name)
            elif habit == "checks":
                raise ConnectionError

    assert ids_of(notes(Fetching.service(), others={"origin": Web.service()}).tried("*cut off*")) == found
