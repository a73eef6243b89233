"""A doubled write is reported although the tests pass. Right retries and rollbacks are not."""

import asyncio
from contextlib import suppress

import pytest

from shoal.trial.judge.ids import broad_id
from shoal.trial.report.summary import try_report_lines
from tests.shoal.trial.applications import Client, Queueing, Web, new_name, notes, request, store, worker
from tests.shoal.trial.simulated import Service, exact_ids_of, unexplained_of
from tests.tools.known_truth.projects.build import Project
from tests.tools.known_truth.projects.model import PAYMENT_STYLES, ROLLBACKS, Checkout, Handler, Payment
from tests.tools.known_truth.projects.payments import Shop, project_of

CHARGE = "unexplained:web:bank:POST-charges@POST-notes-_:repeated-write"


def paid(*part, **options):
    return project_of(Payment(*part)).tried("*lose reply to*", **options)


@pytest.mark.parametrize("style", PAYMENT_STYLES)
def test_only_the_same_key_makes_a_retry_right(style):
    words = [paid(style, key).verdict.word for key in ("same", "new", "none")]
    assert [word == "passed" for word in words] == [True, False, False]


@pytest.mark.parametrize("answer", ["empty", "word", "id"])
def test_a_repeated_post_is_named_whatever_it_answers_until_she_accepts_it(answer):
    result = paid("header", "none", answer)
    assert unexplained_of(result) == [CHARGE]
    assert "POST /charges may take effect twice in bank" in "\n".join(try_report_lines(result))
    assert paid("header", "none", answer, accepted=(CHARGE,)).verdict.word == "passed"


@pytest.mark.parametrize("answer", ["word", "id"])
def test_a_repeated_grpc_method_needs_a_key_whatever_it_answers(answer):
    assert [paid("grpc", key, answer).verdict.word for key in ("same", "none")] == ["passed", "undecided"]


@pytest.mark.parametrize(("style", "answer"), [("header", "empty"), ("body", "word"), ("put", "id")])
@pytest.mark.long
def test_a_server_that_ignores_its_key_is_the_one_to_repair(style, answer):
    result = paid(style, "same", answer, "without it")
    assert [broad_id(exact) for exact in exact_ids_of(result)] == ["unsafe-retry:bank:ledger:INSERT-charges"]
    assert paid(style, "same", answer, "with the key").verdict.word == "passed"


def test_a_store_that_has_added_twice_fails_the_run():
    (found,) = paid("transaction", "none").findings
    assert (found.id, found.fails_run) == (
        "unsafe-retry:web:bank:COMMIT-of-UPDATE-charges@POST-notes-_",
        True,
    )
    assert "UPDATE charges takes effect twice in bank" in found.summary


@pytest.mark.parametrize("attempts", [1, 2])
@pytest.mark.parametrize(("takes", "undo"), ROLLBACKS)
def test_a_rollback_is_no_harm(takes, undo, attempts):
    result = project_of(Checkout(takes, undo, attempts)).tried(
        "*503*", "bank: kill", "web -> bank: lose reply*"
    )
    assert (exact_ids_of(result), result.verdict.word) == ([], "passed")


@pytest.mark.parametrize("experiment", ["web -> bank: lose each LLEN", "bank: kill"])
def test_a_rollback_is_no_harm_where_other_requests_are_refused_too(experiment):
    class Selling(Web):
        async def post(self, name):
            await self.db("SADD", name, "taken")
            with suppress(OSError):
                await Client(self.process, "bank")("LLEN", name)
                if not name.endswith("0"):
                    return
            await self.db("SADD", name, "given")
            raise FileExistsError

    async def tests(connect):
        await asyncio.sleep(0.6)
        with suppress(ConnectionError):
            await request(connect, "POST", f"{new_name()}0")
        await request(connect, "POST", f"{new_name()}1")

    assert exact_ids_of(notes(Selling.service(), tests, {"bank": Service(store)}).tried(experiment)) == []


def test_a_request_that_starts_again_without_a_rollback_is_an_error():
    result = project_of(Checkout(ROLLBACKS[0][0], (), 2)).tried("web -> bank: lose reply*")
    assert exact_ids_of(result) == ["unsafe-retry:web:stock:INCRBY@POST-notes-_"]


async def without_a_look(connect):
    await request(connect, "POST", new_name())
    await asyncio.sleep(1.8)


@pytest.mark.parametrize(
    ("write", "found"), [("RPUSH", ["repeated-job:worker:db:RPUSH@background"]), ("SADD", [])]
)
@pytest.mark.parametrize("experiment", ["*kill the worker after [RS]*", "web -> db: lose reply to*"])
def test_a_job_that_comes_twice_is_judged_by_its_writes(experiment, write, found):
    project = notes(Queueing.service(attempts=2), without_a_look, {"worker": worker(write)})
    assert exact_ids_of(project.tried(experiment)) == found


@pytest.mark.parametrize(("write", "word"), [("append", "undecided"), ("add", "passed")])
@pytest.mark.long
def test_a_read_shows_what_a_job_has_doubled_in_an_unread_protocol(write, word):
    project = Project((("job", Handler(((write, "fail"),), is_job=True)),), protocol="unread", counts=False)
    assert project.tried("worker -> store: kill*", "worker -> store: lose reply to*").verdict.word == word


def test_a_late_reply_doubles_a_write():
    result = notes(Web.service(attempts=2), without_a_look).tried("*hold reply to RPUSH")
    assert exact_ids_of(result) == ["unsafe-retry:web:db:RPUSH@POST-notes-_"]


def test_a_request_that_replaces_a_list_may_start_again():
    class Replacing(Web):
        async def post(self, name):
            with suppress(OSError):
                return await self.replace(name)
            return await self.replace(name)

        async def replace(self, name):
            await self.db("UNLINK", name)
            await self.db("RPUSH", name, "note")

    assert exact_ids_of(notes(Replacing.service(), without_a_look).tried("*lose reply to*")) == []


@pytest.mark.parametrize(("count", "careless"), [(4, 4), (6, 5), (12, 12)])
@pytest.mark.long
def test_a_later_write_of_one_kind_gets_its_fault(count, careless):
    class Several(Web):
        async def post(self, name):
            for number in range(1, count + 1):
                db = Client(self.process, attempts=2 if number == careless else 1)
                await db("RPUSH", name, f"note-{number:02}")

    result = notes(Several.service(), without_a_look).tried("*lose reply to*")
    assert [found.kind for found in result.findings] == ["unsafe-retry"]


def test_a_write_in_an_unread_protocol_that_no_test_reads_is_named():
    result = notes(Web.service(attempts=2, is_unread=True), without_a_look).tried("*lose reply to*")
    assert unexplained_of(result) == ["unexplained:web:db@POST-notes-_:repeated-write"]


@pytest.mark.parametrize(
    ("key", "value", "word"),
    [("note:{}", "text", "passed"), ("last", "{}", "undecided"), ("note", "text", "failed")],
)
def test_a_counter_that_hands_out_ids_may_skip_one(key, value, word):
    class Numbering(Web):
        async def post(self, name):
            number = await self.db("INCR", "counter")
            await self.db("SET", key.format(number), value.format(number))

    result = notes(Numbering.service(attempts=2), without_a_look).tried("*lose reply to INCR")
    assert result.verdict.word == word
    if word == "failed":
        assert "INCR: does harm, although the tests pass" in "\n".join(try_report_lines(result))


@pytest.mark.parametrize(
    ("style", "word"),
    [("unique", "passed"), ("header", "undecided"), ("filter", "undecided")],
)
def test_an_id_from_a_counter_may_go_to_another_server(style, word):
    class Numbering(Shop):
        async def post(self, name):
            number = await Client(self.process, attempts=2)("INCR", "counter")
            await self.pay(self.part, str(number), attempt=1)

    project = project_of(part := Payment(style, "same"))
    project.services |= {"db": Service(store)}
    project.services["web"] = Service(lambda process, volume: Numbering(part, process, volume).run())
    assert project.tried("*lose reply to INCR").verdict.word == word


def test_a_request_that_uses_two_ids_is_an_error():
    class Restarting(Web):
        async def post(self, name):
            with suppress(OSError):
                return await self.add()
            return await self.add()

        async def add(self):
            await self.db("SET", f"note:{await self.db('INCR', 'counter')}", "text")

    assert notes(Restarting.service(), without_a_look).tried("*lose reply to SET").verdict.word == "failed"
