"""Follows the transaction and the prepared statements of one connection to a database."""

from collections import OrderedDict
from collections.abc import Iterable
from typing import NamedTuple

from .conversation import Request
from .numbers import Numbers
from .sql import Effect, Statement
from .stream import Content

MAX_STATEMENTS = 4096
PREPARE = Request("PREPARE", is_setup=True)


class Prepared(NamedTuple):
    """A statement, and the size and checksum of its text and of any parameters that are bound to it."""

    statement: Statement
    size: int = 0
    digest: int = 0
    parameter_count: int = 0
    text: bytes = b""
    """The beginning of a statement that may write."""
    numbers: Numbers = Numbers()
    """Those of such a statement with its parameters."""


_UNSEEN = Prepared(Statement("EXECUTE", Effect.UNKNOWN))


class PreparedStatements:
    """Keeps the statements that were used most recently. Any other has the kind "EXECUTE"."""

    def __init__(self) -> None:
        self._by_name: OrderedDict[bytes, Prepared] = OrderedDict()

    def add(self, name: bytes, prepared: Prepared) -> None:
        self.remove(name)
        self._by_name[name] = prepared
        if len(self._by_name) > MAX_STATEMENTS:
            self._by_name.popitem(last=False)

    def get(self, name: bytes) -> Prepared:
        if name not in self._by_name:
            return _UNSEEN
        self._by_name.move_to_end(name)
        return self._by_name[name]

    def remove(self, name: bytes) -> None:
        self._by_name.pop(name, None)


class Transaction:
    """Predicts from the requests whether a transaction is open, since pipelines run ahead of replies."""

    def __init__(self) -> None:
        self.is_autocommit = True
        self._is_open = False
        self._has_failed = False
        self._first_write = self._first_unknown = ""
        self._writes = Content()

    def correct(self, *, is_open: bool, has_failed: bool = False) -> None:
        """Take the state that the server reports, once it has answered all requests."""
        self._is_open, self._has_failed = is_open, has_failed
        if not is_open:
            self._first_write, self._first_unknown, self._writes = "", "", Content()

    def describe(self, statements: Iterable[Statement], content: Content) -> Request:
        """Follow the statements of one call, and name it after the most telling one.

        A commit adds its writes to `content`, so that only commits of equal writes look like retries.
        """
        requests = [self._follow(statement, content) for statement in statements]
        telling = min(
            requests, key=lambda request: (not request.is_write, request.is_effect_unknown, request.is_setup)
        )
        repeats = {request.repeat for request in requests if request.repeat}
        if len(repeats) > 1:  # such as a DELETE and an INSERT, which may together replace a row
            return telling._replace(repeat="unknown" if repeats & {"adds", "unknown"} else "keyed")
        return telling._replace(repeat=next(iter(repeats), ""))

    def add_rows(self, content: Content) -> None:
        """Count data that follows its statement among the writes."""
        self._writes.include(content)

    def _follow(self, statement: Statement, content: Content) -> Request:
        match statement.effect:
            case Effect.READ:
                return Request(statement.kind, is_blocking=statement.is_blocking)
            case Effect.WRITE if self._is_open or not self.is_autocommit:
                self._first_write = self._first_write or statement.kind
                self._writes.add_to_digest(content.digest.to_bytes(4))
                return Request(statement.kind, repeat=statement.repeat)
            case Effect.WRITE | Effect.COMMITTING_WRITE:
                self.correct(is_open=False)
                return Request(statement.kind, is_write=True, repeat=statement.repeat)
            case Effect.UNKNOWN | Effect.UNKNOWN_COMMIT:
                return self._follow_unknown(statement, content)
            case Effect.COMMIT:
                return self._commit(content)
            case Effect.BEGIN:
                self._is_open = True
            case Effect.ROLLBACK:
                self.correct(is_open=False)
            case Effect.SETUP if statement.kind == "ROLLBACK":  # to a savepoint
                self._has_failed = False
        return Request(statement.kind, is_setup=True)

    def _follow_unknown(self, statement: Statement, content: Content) -> Request:
        request = Request(statement.kind, is_blocking=statement.is_blocking, repeat="unknown")
        if statement.effect is Effect.UNKNOWN_COMMIT or (self.is_autocommit and not self._is_open):
            return request._replace(is_write=True, is_effect_unknown=True)
        self._first_unknown = self._first_unknown or statement.kind
        self._writes.add_to_digest(content.digest.to_bytes(4))
        return request

    def _commit(self, content: Content) -> Request:
        request = Request("COMMIT")
        if not self._has_failed and (write := self._first_write or self._first_unknown):
            request = Request(f"COMMIT of {write}", is_write=True, is_effect_unknown=not self._first_write)
        content.add_to_digest(self._writes.digest.to_bytes(4))
        self.correct(is_open=False)
        return request
