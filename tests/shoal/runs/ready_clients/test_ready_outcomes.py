"""What a run makes of the replies to its ready clients. The drivers are real, and the servers scripted."""

import asyncio
import itertools
import json

import pytest

from shoal.databases.credentials import Login
from shoal.judge import Outcome
from shoal.report.folder import write_history
from shoal.runs.kept_histories import export_for_jepsen, judge_saved_run
from shoal.runs.ready_clients.connection import ServerConnection
from shoal.scenario.workload_models.base import Request
from shoal.scenario.workload_models.foreign import judge_history_file
from tests.tools.known_truth.replies.cases import FOR_GOOD, GARBLED, PAIRS, WRONG_VALUES, Case, drawn
from tests.tools.known_truth.replies.play import CONVERSATIONS, SERVERS, World, cuts, played
from tests.tools.known_truth.replies.store import Connection
from tests.tools.known_truth.replies.text_servers import Consul, Etcd, Nats, Redis

CUT_PAIRS = [(system, model) for system, model in PAIRS if model in CONVERSATIONS]


def sentences(result):
    return [finding.sentence for finding in result.verdict.findings]


MASTER, REPLICA = b"*1\r\n$6\r\nmaster\r\n", b"*1\r\n$5\r\nslave\r\n"


def call(system, work, model="register", **options):
    """Return the result of one call of a session."""

    async def connect_and_call():
        world = World(Case(system, model), **options)
        connection = ServerConnection(world.spec, "db", Login("shop"), world, world)
        try:
            return await connection.call(work, 60)
        finally:
            connection.disconnect()

    return asyncio.run(connect_and_call())


def read(session):
    return session.read("store", 1, may_lag=False)


def script(monkeypatch, server, old, new, *, closes=False):
    """Let a server send ``new`` in place of each reply that contains ``old``."""
    send = server._send

    def send_other(self, reply):
        send(self, new if old in reply else reply)
        if closes and old in reply:
            raise EOFError

    monkeypatch.setattr(server, "_send", send_other)


@pytest.mark.parametrize("seed", range(1, len(PAIRS) + 1))
def test_a_wrong_store_and_its_right_twin_get_their_true_verdicts(seed):
    for case in drawn(seed):
        run = played(case)
        assert not run.mistake, (case, run.result.sentence)


@pytest.mark.parametrize(
    "case",
    [
        Case("consul", "cas-register", "a wrong number", "cas"),
        Case("nats", "cas-register", "empty", "cas"),
        Case("zookeeper", "cas-register", "NULL", "cas"),
        Case("zookeeper", "set", "invalid UTF-8"),
        Case("postgres", "list-append", "a wrong number", "aborted"),
        Case("postgres", "list-append", "invalid UTF-8"),
        Case("postgres", "register", "leading zeros"),
        Case("mysql", "list-append", "NULL", "aborted"),
        Case("mysql", "counter", "an underscore"),
        Case("mongodb", "register", "a float"),
        Case("mongodb", "set", "invalid UTF-8", "final"),
        Case("etcd", "set", "a wrong number", "checkup"),
        Case("etcd", "set", "a wrong number", "final"),
        Case("redis", "set", "a wrong number", "first"),
        Case("redis", "register", "a wrong number", times=FOR_GOOD),
        Case("redis", "register", "a huge value", times=FOR_GOOD),
    ],
    ids=lambda case: f"{case.system}-{case.model}-{case.reply}-{case.place}",
)
def test_a_value_that_nobody_wrote_is_reported_once(case):
    run = played(case)
    assert not run.mistake
    assert sum(WRONG_VALUES[case.reply][1] in text for text in sentences(run.result)) == 1
    assert not any("cannot be read" in reason for reason in run.result.verdict.undecided)


def test_a_negative_counter_is_more_than_a_loss():
    result = played(Case("redis", "counter", "a negative number", "final", FOR_GOOD)).result
    assert any(text.startswith("db read -987654 at ") for text in sentences(result))


def test_a_kept_run_and_its_export_fail_as_the_run_did(tmp_path):
    result = played(Case("redis", "register", "other bytes")).result
    assert result.sentence.startswith(r"db answered 'a\x00b' for key ")
    (tmp_path / "verdict.json").write_text(json.dumps({"workloads": [result.as_json()]}))
    write_history(tmp_path, ((result.name, operation) for operation in result.operations))
    (exported := tmp_path / "jepsen.json").write_text("\n".join(export_for_jepsen(result, result.basis)))
    for again in (*judge_saved_run(tmp_path), judge_history_file(exported, "register", "")):
        assert sentences(again) == sentences(result)


@pytest.mark.parametrize("place", ["first", "checkup", "final"])
def test_an_unexpected_error_is_named_wherever_it_happens(place):
    result = played(Case("etcd", "set", GARBLED, place)).result
    assert result.verdict.word == "undecided"
    assert "the etcd client in db has met an error that it does not expect" in result.sentence
    assert "JSONDecodeError" in result.sentence


def test_an_unexpected_error_hides_no_lost_write(monkeypatch):
    def forget(self):
        self.store.data.clear()
        return b"?what\r\n"

    monkeypatch.setattr(Redis, "garbled_reply", forget)
    assert played(Case("redis", "set", GARBLED)).result.lost


@pytest.mark.parametrize(("system", "model"), CUT_PAIRS)
@pytest.mark.parametrize("step", [97, pytest.param(1, marks=pytest.mark.long)])
def test_a_cut_reply_is_neither_a_value_nor_a_surprise(system, model, step):
    assert not any(found := [*cuts(system, model, step)]), found


def http_reply(body):
    return b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" + json.dumps(body).encode()


@pytest.mark.parametrize(
    ("system", "model", "old", "new", "said"),
    [
        ("redis", "register", b"$-1", b"-WRONGTYPE no\r\n", "a value of another type (WRONGTYPE)"),
        ("redis", "register", b"$-1", b":7\r\n", "7"),
        ("redis", "set", b"*0\r\n", b"$-1\r\n", "NULL"),
        ("consul", "register", b"404", http_reply([{"Value": "N!w=="}]), "'N!w=='"),
        ("consul", "register", b"404", http_reply([{"Value": "Nw=="}] * 2), "[b'7', b'7']"),
    ],
)
def test_a_value_of_the_wrong_form_is_shown(monkeypatch, system, model, old, new, said):
    script(monkeypatch, SERVERS[system], old, new, closes=True)
    assert call(system, read, model).said == f"nobody wrote {said}"


def test_a_dequeued_value_counts_although_no_replica_acknowledges(monkeypatch):
    replies = itertools.chain([b"+OK\r\n", MASTER, b"$1\r\n7\r\n%s:0\r\n" % MASTER], itertools.repeat(b""))
    monkeypatch.setattr(Redis, "answer", lambda self: next(replies) if self.input.read1() else self.take(1))
    result = call("redis", read, "queue", consistency="wait")
    assert (result.outcome, result.numbers_read) == (Outcome.UNKNOWN, (7,))


@pytest.mark.parametrize("consistency", ["save", "wait", "local"])
@pytest.mark.parametrize(("model", "reply"), [("queue", "a space"), ("register", "empty"), ("queue", "")])
def test_redis_checks_values_at_each_consistency(consistency, model, reply):
    assert not played(Case("redis", model, reply), consistency=consistency).mistake


def test_redis_checks_the_value_of_a_key_that_has_moved(monkeypatch):
    replies = iter([b"+OK\r\n", b"-MOVED 1 other:6379\r\n", b"+OK\r\n", b"$3\r\n007\r\n"])
    monkeypatch.setattr(Redis, "answer", lambda self: next(replies) if self.input.read1() else self.take(1))
    assert call("redis", read, consistency="local").said == "nobody wrote '007'"


@pytest.mark.parametrize("system", ["mysql", "postgres"])
def test_a_table_is_found_although_the_driver_converts_no_value(system):
    assert call(system, lambda session: session.has_store("store")).value is True


def test_redis_takes_no_name_whose_data_have_outlived_its_key(monkeypatch):
    def answer(self):
        request = self.input.read1() or self.take(1)
        return b"-ERR no cluster\r\n" if b"CLUSTER" in request else b":%d\r\n" % (b"store:0" in request)

    monkeypatch.setattr(Redis, "answer", answer)
    assert call("redis", lambda session: (session.has_store("store"), session.has_store("new"))).value == (
        True,
        False,
    )


@pytest.mark.parametrize(
    ("system", "server", "old", "new"),
    [
        ("nats", Nats, b"PONG", b"-ERR"),
        ("nats", Nats, b"PONG", b"PO"),
        ("nats", Nats, b"INFO", b'INFO {"jet'),
        ("etcd", Etcd, b"200", b"HTTP/1.1 200 OK\r\nContent-Le"),
        ("consul", Consul, b"404", http_reply([{"Value": "Nw=="}])[:-1]),
    ],
)
def test_a_cut_that_the_driver_overlooks_is_a_broken_connection(monkeypatch, system, server, old, new):
    script(monkeypatch, server, old, new, closes=True)
    assert isinstance(call(system, read).error, ConnectionError)


@pytest.mark.parametrize(
    ("reply", "outcome"),
    [(b"-OOM full\r\n", Outcome.FAILED), (b"-ERR no\r\n", Outcome.UNKNOWN), (b":", Outcome.UNKNOWN)],
)
def test_a_write_has_failed_only_if_the_server_says_so(monkeypatch, reply, outcome):
    script(monkeypatch, Redis, b":1", reply, closes=not reply.endswith(b"\n"))
    result = call("redis", lambda session: session.write("store", 0, Request("add", 1)), "set")
    assert (result.outcome, result.is_unexpected) == (outcome, False)


@pytest.mark.parametrize(
    ("replies", "outcome"),
    [
        ([REPLICA], Outcome.FAILED),
        ([MASTER, b":1\r\n" + REPLICA], Outcome.UNKNOWN),
        ([MASTER, b":1\r\n" + MASTER], Outcome.OK),
        ([b"-NOPERM not you\r\n", b":1\r\n"], Outcome.OK),
    ],
)
def test_redis_confirms_no_write_that_a_replica_would_accept(monkeypatch, replies, outcome):
    left = iter([b"+OK\r\n", *replies])
    monkeypatch.setattr(Redis, "answer", lambda self: next(left) if self.input.read1() else self.take(1))
    assert (
        call("redis", lambda session: session.write("store", 0, Request("add", 1)), "set").outcome is outcome
    )


@pytest.mark.parametrize("system", ["nats", "zookeeper"])
def test_a_value_that_is_listed_but_cannot_be_fetched_is_lost(monkeypatch, system):
    monkeypatch.setattr(
        Connection, "fetch_element", lambda _, element: [] if element == 1 else [b"%d" % element]
    )
    assert played(Case(system, "set")).result.lost == 1
