"""What the recorded drivers do not show: other protocols, rare messages, and limits."""

import subprocess
import sys
import tracemalloc

import hpack
import pytest
from hyperframe.frame import ContinuationFrame, DataFrame, GoAwayFrame, HeadersFrame, RstStreamFrame

from shoal.node.calls.conversation import MAX_OPEN_CALLS
from shoal.node.calls.detection import HTTP2_PREFACE
from shoal.node.calls.events import Cancelled, ReplyBegan, ReplyEnded, RequestEnded, RequestGrew
from shoal.node.calls.opaque import MAX_UNANSWERED
from shoal.node.calls.reader import ConnectionReader
from shoal.node.calls.sql_connection import MAX_STATEMENTS
from tests.node.calls.replay import feed, in_turns, replay, talk


def pg(*messages):
    return b"".join(message[:1] + (len(message) + 3).to_bytes(4) + message[1:] for message in messages)


def execute(sql):
    return pg(b"P\0" + sql + b"\0\0\0", b"B" + bytes(8), b"E" + bytes(5))


def my(sequence, *bodies):
    return b"".join(
        (len(body) | number << 24).to_bytes(4, "little") + body
        for number, body in enumerate(bodies, sequence)
    )


def my_login(capabilities=0):
    greeting = my(0, b"\x0a8.0\0" + b"\xff" * 20)
    return None, greeting, my(1, (capabilities | 0x200).to_bytes(32, "little"))


def headers(stream, fields, *flags):
    block = hpack.Encoder().encode(fields)
    last = ContinuationFrame(stream, block[1:], flags=["END_HEADERS"])
    return HeadersFrame(stream, block[:1], flags=flags).serialize() + last.serialize()


def grpc_call(stream, path="/a.B/C"):
    return headers(
        stream, {":method": "POST", ":path": path, "content-type": "application/grpc"}, "END_STREAM"
    )


GET, OK = b"GET / HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\n"
STARTUP = b"\0\0\0\x10\0\3\0\0user\0a\0\0"
PG_LOGIN = (STARTUP, pg(b"R\0\0\0\0", b"ZI"))
MY_OK = b"\0\0\0\2\0\0\0"
MY_LOGIN = (*my_login(), my(2, MY_OK))
CONNECTED = "CONNECT, setup: ok"
HELLO = b"\x16\3\1\0\1a"
DELETE = b"DELETE FROM a"
DONE = pg(b"1", b"2", b"CDELETE 1\0")
MESSAGE = b"*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nb\r\n"
CONVERSATIONS = {
    "NATS": ((None, b"INFO {}\r\n", b"PING\r\n", b"PONG\r\n"), ["unknown", ": ok", "pushed"]),
    "SMTP": ((None, b"220 a\r\n", b"QUIT\r\n", b"221\r\n"), ["unknown", ": ok", "pushed"]),
    "inline Redis": ((b"INCR key\r\n", b"-READONLY a\r\n"), ["Redis", "INCR, write: failed READONLY"]),
    "TLS": ((HELLO, HELLO, None, b"more"), ["TLS", ": ok", "pushed"]),
    "PostgreSQL with TLS": ((b"\0\0\0\x08\x04\xd2\x16\x2f", b"S", HELLO, HELLO), ["TLS", CONNECTED, ": ok"]),
    "MySQL with TLS": ((*my_login(0x800), None, HELLO, HELLO), ["TLS", ": ok"]),
    "compression": ((*my_login(0x20), my(2, MY_OK), b"a", b"b"), ["unknown", CONNECTED, ": ok"]),
    "WebSocket": (
        (GET, b"HTTP/1.1 101 Go\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n\x81\0", b"\x81"),
        ["unknown", "GET /: ok 101", "", "pushed"],
    ),
    "pipelined HEAD": (
        (b"HEAD / HTTP/1.1\r\n\r\n" + GET, (OK + b"Content-Length: 1\r\n\r\n") * 2 + b"a"),
        ["HTTP/1", "HEAD /: ok 200", "GET /: ok 200"],
    ),
    "bare line feeds": ((b"GET / HTTP/1.0\n\n", b"HTTP/1.0 204 OK\nA: b\n\n"), ["HTTP/1", "GET /: ok 204"]),
    "reply up to FIN": ((GET, OK + b"\r\na", None, b""), ["HTTP/1", "GET /: ok 200"]),
    "reply cut short": ((GET, OK + b"Content-Length: 2\r\n\r\na", None, b""), ["HTTP/1", "GET /: failed"]),
    "FIN without reply": ((GET, b""), ["HTTP/1", "GET /"]),
    "cancelled streams": (
        (
            HTTP2_PREFACE
            + grpc_call(1)
            + grpc_call(3, "/grpc.health.v1.Health/Check")
            + RstStreamFrame(1).serialize(),
            GoAwayFrame(0, last_stream_id=1).serialize(),
        ),
        [
            "gRPC",
            "/a.B/C, write: cancelled by caller",
            "/grpc.health.v1.Health/Check, setup: cancelled by callee",
        ],
    ),
    "a list like a message": ((b"LRANGE a 0 2\r\n", MESSAGE), ["Redis", "LRANGE: ok"]),
    "a message before a reply": (
        (b"SUBSCRIBE a\r\nPING\r\n", b"*3\r\n+subscribe\r\n+a\r\n:1\r\n" + MESSAGE + b"*2\r\n+pong\r\n+\r\n"),
        ["Redis", "SUBSCRIBE: ok", "PING, setup: ok", "pushed"],
    ),
    "attributes": ((b"XREAD BLOCK 0\r\n", b"|1\r\n+a\r\n+b\r\n_\r\n"), ["Redis", "XREAD, blocking: ok"]),
    "a watched key": (
        (b"MULTI\r\nEXEC\r\n", b"+OK\r\n*-1\r\n"),
        ["Redis", "MULTI, setup: ok", "EXEC: refused"],
    ),
    "starting up": ((STARTUP, pg(b"ESFATAL\0C57P03\0\0")), ["PostgreSQL", "CONNECT, setup: failed 57P03"]),
    "an error skips to Sync": (
        (
            *PG_LOGIN,
            execute(DELETE),
            pg(b"EC40001\0\0"),
            (execute(DELETE) + pg(b"S")) * 2,
            pg(b"ZI") + DONE + pg(b"ZI"),
        ),
        ["PostgreSQL", CONNECTED, *["DELETE a, write: refused 40001"] * 2, "DELETE a, write: ok"],
    ),
    "a failed transaction": (
        (*PG_LOGIN, pg(b"QBEGIN;" + DELETE), pg(b"EC23503\0\0", b"ZE"), pg(b"QCOMMIT")),
        ["PostgreSQL", CONNECTED, "DELETE a: refused 23503", "COMMIT"],
    ),
    "COPY ignores a Sync": (
        (
            *(*PG_LOGIN, execute(b"COPY a FROM STDIN") + pg(b"S"), pg(b"1", b"2", b"G")),
            *(pg(b"da", b"c", b"S"), pg(b"C", b"ZI"), pg(b"Q" + DELETE), pg(b"C", b"ZI")),
        ),
        ["PostgreSQL", CONNECTED, "COPY a, write: ok", "DELETE a, write: ok"],
    ),
    "too many connections": ((None, my(0, b"\xff\x10\x04Too")), ["MySQL", "CONNECT, setup: failed 1040"]),
    "a local file": (
        (
            *MY_LOGIN,
            my(0, b"\3LOAD DATA LOCAL INFILE 'f' INTO TABLE a"),
            my(1, b"\xfbf"),
            my(0, b"a", b""),
            my(2, MY_OK),
        ),
        ["MySQL", CONNECTED, "LOAD a, write: ok"],
    ),
}


@pytest.mark.parametrize("name", CONVERSATIONS)
def test_conversation(name):
    turns, expected = CONVERSATIONS[name]
    assert talk(*turns) == expected


@pytest.mark.parametrize("is_from_start", [True, False])
def test_other_protocols_are_unknown_from_their_first_request(is_from_start):
    memcached = (b"get a\r\n", b"incr a 1\r\n", b"set a 0 0 1\r\nb\r\n", b"version\r\n", b"\x80" + bytes(23))
    for data in (
        *memcached,
        b"AMQP\0\0\x09\1",
        b"\x10\x0c\0\4MQTT",
        b"CONNECT {}\r\n",
        b"EHLO a\r\n",
    ):
        assert talk(data, is_from_start=is_from_start) == ["unknown", ""], data


@pytest.mark.parametrize(
    "turns",
    [
        (GET, b"HTTP/1.1 100 Continue\r\n\r\n", None, OK),
        (HTTP2_PREFACE + grpc_call(1), headers(1, {":status": "200"}), None, DataFrame(1, b"a").serialize()),
        (*PG_LOGIN, execute(DELETE) + pg(b"H"), DONE, pg(b"S"), pg(b"ZI")),
        (*MY_LOGIN, my(0, b"\3SET a=1;" + DELETE), my(1, b"\0\0\0\x0a\0\0\0"), None, my(2, MY_OK)),
    ],
)
def test_a_reply_begins_only_when_the_call_has_taken_effect(turns):
    (reader,), _ = replay(in_turns(*turns[:-1]))
    assert isinstance(reader.feed_from_callee(turns[-1])[0], ReplyBegan)


@pytest.mark.parametrize(
    "turns_for",
    [
        lambda key: [b"MULTI\r\nINCR %s\r\nEXEC\r\n" % key],
        lambda key: [*PG_LOGIN, pg(b"QBEGIN", b"QDELETE FROM a WHERE " + key, b"QCOMMIT")],
    ],
)
def test_only_commits_of_equal_writes_look_like_retries(turns_for):
    first, retry, other = (replay(in_turns(*turns_for(key)))[1][-1][1] for key in (b"a", b"a", b"b"))
    assert isinstance(first, RequestEnded)
    assert first.digest == retry.digest != other.digest


@pytest.mark.parametrize(
    ("turns", "protocol"),
    [
        ([b"GET /"], "unknown"),
        ([GET, OK], "unknown"),
        ([b"GET a\r\n", b"+"], "unknown"),
        ([GET, OK + b"Transfer-Encoding: chunked\r\n\r\nffffff\r\n"], "HTTP/1"),
        ([b"*2\r\n$3\r\nGET\r\n$99999999\r\n"], "Redis"),
        ([HTTP2_PREFACE + grpc_call(1), b"\xff\xff\xff\0\0\0\0\0\1"], "gRPC"),
        ([*PG_LOGIN, b"Q\x10\0\0\0"], "PostgreSQL"),
        ([*MY_LOGIN, b"\xff\xff\xff\0\3"], "MySQL"),
    ],
)
def test_long_messages_are_not_kept(turns, protocol):
    (reader,), _ = replay(in_turns(*turns))
    tracemalloc.start()
    for _ in range(200):
        feed(reader, len(turns) % 2, b"a" * 30000)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 1_000_000
    assert reader.protocol == protocol


@pytest.mark.long
def test_too_many_open_calls_make_a_connection_opaque():
    assert talk(b"GET a\r\n" * (MAX_OPEN_CALLS + 9), b"+\r\n") == ["unknown", *["GET: ok"] * MAX_OPEN_CALLS]


def test_the_oldest_prepared_statement_is_forgotten():
    parses = pg(*(b"P%d\0%s\0" % (name, DELETE) for name in range(MAX_STATEMENTS + 1)))
    lines = talk(*PG_LOGIN, parses + pg(b"B\x000\0", b"E\0", b"B\x001\0", b"E\0"))
    assert lines[2:] == ["EXECUTE, write", "DELETE a, write"]


def test_the_libraries_are_imported_only_when_needed():
    check = "assert not {'httptools', 'hpack', 'hyperframe'} & set(sys.modules)"
    subprocess.run([sys.executable, "-c", f"import sys, shoal.node.calls.reader; {check}"], check=True)


def test_a_pause_separates_opaque_requests_and_only_the_latest_stay_open():
    reader, events = ConnectionReader(), []
    for _ in range(MAX_UNANSWERED + 2):
        events += reader.feed_from_caller(b"AMQP", is_after_pause=True) + reader.feed_from_caller(b"more")
    assert [event[:2] for event in events if isinstance(event, RequestGrew)][:3] == [(1, 4), (1, 8), (2, 4)]
    assert [event.number for event in events if isinstance(event, Cancelled)] == [1, 2]
    assert sum(isinstance(event, ReplyEnded) for event in reader.feed_from_callee(b"a")) == MAX_UNANSWERED
