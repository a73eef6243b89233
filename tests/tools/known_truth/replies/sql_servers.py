"""Scripted servers of PostgreSQL and MySQL. They run one transaction at a time."""

import copy
import re
import struct

from tests.tools.known_truth.replies.store import Connection, Refused

Column = list[bytes | None]
CONSTANTS = {
    "select pg_is_in_recovery": b"f",
    "select count": b"0",
    "select @@read_only": b"0",
    "select to_regclass": b"t",
    "show tables": b"store",
}


class _Sql(Connection):
    _before: dict[int, list[int]] | None = None
    """The data at the begin of the open transaction."""
    _must_abort = False

    def serve(self) -> None:
        super().serve()
        self.end_transaction()

    def end_transaction(self, *, commits: bool = False) -> None:
        if self._before is not None:
            self.store.data = self.store.data if commits else self._before
            self._before, self._must_abort = None, False
            self.store.lock.release()

    def execute(self, statement: str) -> Column | int:
        """Return the only column of the result, or how many rows were changed."""
        numbers = [int(number) for number in re.findall(r"\b\d+", statement)]
        if self._must_abort:
            raise Refused
        if statement.startswith("select v "):
            spoiled, values = self.store.spoiled, self.read(numbers[0] if numbers else 0)
            is_spoiled = self._before is not None and self.store.spoiled > spoiled
            self._must_abort = is_spoiled and self.store.case.place == "aborted"
            if self.model != "list-append" or not values:
                return values
            return [None if None in values else b",".join(value or b"" for value in values)]
        if statement.startswith("insert"):
            return self.write(numbers[0], numbers[1])
        if statement.startswith("update"):
            return self.write(numbers[1], numbers[0], numbers[2])
        if statement.startswith("begin"):
            self.store.lock.acquire()
            self._before = copy.deepcopy(self.store.data)
        elif statement == "commit":
            self.begin_reply()
            self.end_transaction(commits=True)
        elif statement == "rollback":
            self.end_transaction()
        return next(([value] for start, value in CONSTANTS.items() if statement.startswith(start)), 0)


def _message(code: bytes, body: bytes) -> bytes:
    return code + struct.pack("!i", len(body) + 4) + body


class Postgres(_Sql):
    READY = _message(b"Z", b"I")
    _has_started = False

    def answer(self) -> bytes:
        code = self.take(1) if self._has_started else b""
        body = self.take(int.from_bytes(self.take(4)) - 4)
        if not self._has_started:
            self._has_started = True
            return _message(b"R", bytes(4)) + _message(b"S", b"client_encoding\0UTF8\0") + self.READY
        if code != b"Q":
            raise EOFError
        result = self.execute(body[:-1].decode().rpartition("; ")[2])
        if isinstance(result, int):
            return _message(b"C", b"UPDATE %d\0" % result) + self.READY
        oid = 16 if result == [b"f"] else 25 if self.model == "list-append" and b" v " in body else 20
        reply = _message(b"T", b"\0\1v\0" + struct.pack("!ihihih", 0, 0, oid, -1, -1, 0))
        for value in result:
            reply += _message(
                b"D", struct.pack("!hi", 1, -1 if value is None else len(value)) + (value or b"")
            )
        return reply + _message(b"C", b"SELECT %d\0" % len(result)) + self.READY

    def error_reply(self) -> bytes:
        self.end_transaction()
        state = self.store.rng.choice((b"40001", b"57014"))
        return _message(b"E", b"VERROR\0C%s\0Mnot now\0\0" % state) + self.READY

    def garbled_reply(self) -> bytes:
        return _message(b"?", b"") + self.READY


def _packets(*bodies: bytes, first: int = 1) -> bytes:
    numbered = enumerate(bodies, first)
    return b"".join(len(body).to_bytes(3, "little") + bytes([n % 256]) + body for n, body in numbered)


class Mysql(_Sql):
    greeting = _packets(
        b"\x0a8.0.0\0\1\0\0\0saltsalt\0\xff\xf7\x2d\2\0\x0f\0\x15" + bytes(10) + b"saltsaltsalt\0"
        b"mysql_native_password\0",
        first=0,
    )
    END = b"\xfe\0\0\2\0"

    def answer(self) -> bytes:
        head = self.take(4)
        body = self.take(int.from_bytes(head[:3], "little"))
        result = self.execute(body[1:].decode()) if head[3] == 0 and body[0] == 3 else 0
        if isinstance(result, int):
            return _packets(b"\0%c\0\2\0\0\0" % result, first=head[3] + 1)
        kind = 252 if self.model == "list-append" and b" v " in body else 8  # text or bigint
        column = b"\3def\0\0\0\1v\0\x0c" + struct.pack("<HIBHBxx", 45, 20, kind, 0, 0)
        rows = (b"\xfb" if row is None else b"\xfc" + struct.pack("<H", len(row)) + row for row in result)
        return _packets(b"\1", column, self.END, *rows, self.END)

    def error_reply(self) -> bytes:
        self.end_transaction()
        return _packets(b"\xff" + struct.pack("<H", self.store.rng.choice((1213, 1053))) + b"#HY000not now")

    def garbled_reply(self) -> bytes:
        return _packets(b"\1", b"\3def", self.END, self.END)
