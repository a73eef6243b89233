"""A write shows which of its numbers name a thing."""

import struct
import zlib

import pytest

from shoal.node.calls.events import RequestEnded
from shoal.node.calls.numbers import numbers_in_http, numbers_in_sql
from shoal.node.calls.reader import ConnectionReader
from tests.tools.known_truth.projects.stores import message

SEVEN = zlib.crc32(b"7")


def place_of_seven(of_key, others):
    if SEVEN in of_key:
        return "key"
    if others is None:
        return "unread"
    return "value" if SEVEN in others else "nowhere"


@pytest.mark.parametrize(
    ("read", "text", "place"),
    [
        (numbers_in_sql, b"INSERT INTO orders VALUES (7, 'tea')", "key"),
        (
            numbers_in_sql,
            b"insert into `o` (`item`, `at`, `o_id`) values ('a, b', now(), 'o-007')",
            "key",
        ),
        (numbers_in_sql, b"INSERT INTO stats (id, paid) VALUES (1, 7)", "value"),
        (numbers_in_sql, b"UPDATE carts SET order_id = 7 WHERE id = 1", "key"),
        (numbers_in_sql, b"UPDATE accounts SET balance = 7 WHERE id = 1", "value"),
        (numbers_in_sql, b"INSERT INTO orders VALUES (77)", "nowhere"),
        (numbers_in_sql, b"INSERT INTO notes (text) VALUES ('" + b"x" * 5000, "unread"),
        (numbers_in_http, b"/orders/7 {}", "key"),
        (numbers_in_http, b'/orders {"orderId": 7}', "key"),
        (numbers_in_http, b'/stats?count=7 {"paid": 7}', "value"),
    ],
)
def test_only_a_path_or_an_id_field_holds_a_key(read, text, place):
    assert place_of_seven(*read(text)) == place


@pytest.mark.parametrize(("form", "value"), [(0, b"7"), (1, struct.pack("!h", 7)), (1, struct.pack("!q", 7))])
@pytest.mark.parametrize(("columns", "place"), [(b"item, id", "key"), (b"id, total", "value")])
def test_the_parameters_of_postgresql_count_in_either_form(form, value, columns, place):
    reader = ConnectionReader(is_from_start=True)
    reader.feed_from_caller(message(b"", struct.pack("!I", 3 << 16) + b"user\0app\0\0"))
    reader.feed_from_callee(message(b"R", bytes(4)) + message(b"Z", b"I"))
    values = struct.pack("!hhhhii", 2, 0, form, 2, -1, len(value)) + value
    events = reader.feed_from_caller(
        message(b"P", b"\0INSERT INTO orders (%s) VALUES ($1, $2)\0\0\0" % columns)
        + message(b"B", b"\0\0" + values + bytes(2))
        + message(b"E", bytes(5))
    )
    (ended,) = (event for event in events if isinstance(event, RequestEnded))
    assert place_of_seven(ended.key_numbers, ended.other_numbers) == place
