"""A reader says what a write does if it is repeated, which key it has, and what its reply reports."""

import pytest

from shoal.node.calls.events import ReplyEnded, RequestBegan, RequestEnded
from tests.node.calls.replay import in_turns, load, replay
from tests.node.calls.test_effects import query, redis
from tests.node.calls.test_reader import MY_LOGIN, PG_LOGIN, my, pg


def last(kind, *turns):
    return [event for _, event in replay(in_turns(*turns))[1] if isinstance(event, kind)][-1]


@pytest.mark.parametrize(
    ("sql", "repeat"),
    [
        ("SELECT a FROM b", ""),
        ("INSERT INTO a VALUES (1) ON CONFLICT DO NOTHING", "adds"),
        ("INSERT INTO a VALUES (1) ON CONFLICT (id) DO UPDATE SET n = EXCLUDED.n + 1", "keyed"),
        ("INSERT INTO a VALUES (1) ON CONFLICT (id) DO UPDATE SET n = a.n + EXCLUDED.n", "adds"),
        ("#\nINSERT INTO a VALUES (1) ON DUPLICATE KEY UPDATE n = VALUES(n) + 1, m = m", "keyed"),
        ("#\nUPDATE `a` SET `m` = 1, `a`.`n` = (`a`.`n` - 1)", "adds"),
        ('UPDATE a SET "n" = coalesce("n", 0) + $1 WHERE id = 1', "adds"),
        ("UPDATE a SET n = m + 1, k = greatest(k, 2) WHERE n = n + 0", "same"),
        ("UPDATE a SET doc = doc || '{}'", "unknown"),
        ("DELETE FROM a", "same"),
        ("DELETE FROM a WHERE id IN (SELECT id FROM a LIMIT 1)", "unknown"),
        ("UPDATE a SET taken = true WHERE id = (SELECT min(id) FROM a WHERE NOT taken)", "unknown"),
        ("DELETE FROM a; INSERT INTO a VALUES (1)", "unknown"),
        ("BEGIN; INSERT INTO a VALUES (1); COMMIT", "adds"),
        ("SELECT book(1)", "unknown"),
    ],
)
def test_sql(sql, repeat):
    assert query(sql).repeat == repeat


@pytest.mark.parametrize(
    ("commands", "repeat"),
    [
        ("GET a", ""),
        ("INCR a", "adds"),
        ("SET a 1", "keyed"),
        ("EXPIRE a 1", "same"),
        ("MULTI;HSET a b c;LPUSH d 1;EXEC", "adds"),
        ("MULTI;DEL d;LPUSH d 1;EXEC", "same"),
        ("EVAL redis.call('incr',KEYS[1]) 1 a", "adds"),
        ("EVAL redis.call('del',KEYS[1]) 1 a", "same"),
        ("EVAL if(redis.call('get','a'))then(redis.call('incr','b'))end 0", "unknown"),
        ("LTRIM a 0 99", "same"),
        ("LTRIM a -100 -1", "same"),
        ("LTRIM a 1 -1", "unknown"),
        ("ZREMRANGEBYRANK a 0 -101", "same"),
        ("ZREMRANGEBYRANK a 0 0", "unknown"),
        ("MULTI;LREM a 0 b;LPUSH a b;LTRIM a 0 9;EXEC", "same"),
        ("MULTI;LREM a 0 b;LPUSH a c;EXEC", "adds"),
        ("EVAL redis.call('del',KEYS[1])redis.call('rpush',KEYS[1],ARGV[1]) 1 a b", "same"),
        ("EVAL redis.call('del',KEYS[1])redis.call('rpush',KEYS[2],ARGV[1]) 2 a b c", "adds"),
        ("EVAL redis.call('ltrim',KEYS[1],ARGV[1],-1) 1 a 1", "unknown"),
        ("EVALSHA abc 0", "unknown"),
    ],
)
def test_redis(commands, repeat):
    assert redis(commands).repeat == repeat


def post(head="", body="", target="/a"):
    return f"POST {target} HTTP/1.1\r\n{head}Content-Length: {len(body)}\r\n\r\n{body}".encode()


@pytest.mark.parametrize(
    ("request_", "has_key"),
    [
        (post("X-Idempotency-Key: k1\r\n"), True),
        (post(body='{"request_id": "k1"}'), True),
        (post(target="/a?idempotency_key=k1"), True),
        (post("X-Request-Id: k1\r\n", '{"api_key": "k1", "order": "k1"}'), False),
        (post(body='{"idempotency_key": null}'), False),
    ],
)
def test_the_key_of_an_http_request(request_, has_key):
    assert bool(last(RequestEnded, request_).retry_key) == has_key


@pytest.mark.parametrize(
    ("body", "is_empty", "has_values"),
    [
        ('{"ok": true, "code": 0, "at": "2026-01-02T03:04:05Z", "created": 1767323045}', True, False),
        ('{"order": "a17"}', False, False),
        ('{"order": "a17", "charge": 5}', False, True),
    ],
)
def test_the_values_of_an_http_reply_are_no_times_and_no_echo(body, is_empty, has_values):
    answer = f"HTTP/1.1 201 X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    reply = last(ReplyEnded, post(body="a17"), answer)
    assert (reply.is_empty, bool(reply.values)) == (is_empty, has_values)


@pytest.mark.parametrize("rows", [0, 1])
def test_a_reply_says_whether_a_row_has_changed(rows):
    sql = b"INSERT INTO a VALUES (1)"
    of_postgresql = *PG_LOGIN, pg(b"Q" + sql + b"\0"), pg(b"CINSERT 0 %d\0" % rows) + pg(b"ZI")
    of_mysql = *MY_LOGIN, my(0, b"\3" + sql), my(1, bytes([0, rows, 0, 2, 0, 0, 0]))
    assert [last(ReplyEnded, *turns).is_empty for turns in (of_postgresql, of_mysql)] == [not rows] * 2


@pytest.mark.parametrize("driver", ["pymongo", "mongodb", "grpcio"])
def test_each_write_of_a_real_driver_is_classified(driver):
    requests = [event for _, event in replay(load(driver))[1] if isinstance(event, RequestBegan)]
    writes = [request for request in requests if request.is_write and " of " not in request.kind]
    assert writes
    assert all(write.repeat for write in writes)
