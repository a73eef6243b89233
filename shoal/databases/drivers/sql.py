"""The common part of the sessions that speak SQL. All values in the statements are Shoal's own numbers."""

from abc import abstractmethod
from collections.abc import Sequence
from typing import Any, ClassVar, NamedTuple

from shoal.databases.session import NotPrimary, OtherValue, Session, Value, Write


class Rows(NamedTuple):
    """The rows that a statement has returned, and how many it has changed.

    Each value is None, or the text or bytes that the server has sent. A driver's conversion would refuse or
    repair a wrong value.
    """

    rows: Sequence[Sequence[Any]]
    changed: int


class SqlSession(Session):
    """Keeps each element of a set, each register and each list in a row of the table STORE (k, v)."""

    on_conflict: ClassVar[str]
    """The clause that turns an insert into an update."""
    _is_in_transaction = False

    @abstractmethod
    def execute(self, statement: str) -> Rows:
        """Execute one statement. Raises NoEffect if its error code says that it was rolled back."""

    @abstractmethod
    def is_primary(self) -> bool:
        """Return whether the server is meant to take writes."""

    @property
    def isolation_level(self) -> str:
        """The level to ask for, as SQL writes it; "" for the server's default."""
        return "" if self.consistency == "default" else self.consistency.replace("-", " ")

    def require_primary(self) -> None:
        """Raise NotPrimary on a replica, whose reads lag by design."""
        if not (self._is_in_transaction or self.is_primary()):
            raise NotPrimary

    def leads_store(self, store: str) -> bool:
        return self.is_primary()

    def table_definition(self, store: str) -> str:
        """Return the statement that creates a store."""
        kind = "text" if self.spec.model == "list-append" else "bigint"
        return f"create table if not exists {store} (k bigint primary key, v {kind})"

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        if not may_lag:
            self.require_primary()
        if self.spec.model == "set":
            return tuple(map(self.parse_number, self._select_values(store)))
        stored = self._select_values(f"{store} where k = {key}")
        if self.spec.model == "list-append":
            return tuple(self.parse_number(value) for values in stored for value in _split_list(values))
        return self.parse_register(stored)

    def _select_values(self, source: str) -> list[object]:
        try:
            return [value for (value,) in self.execute(f"select v from {source}").rows]
        except UnicodeDecodeError as error:
            return [error.object]  # no number, so the parser refuses it, and that ends the session

    def write(self, store: str, key: int, request: Write) -> None:
        self.require_primary()
        function, value = request.function, request.argument
        if function in ("begin", "commit", "rollback"):
            self._is_in_transaction = False
            self.execute(function)
            self._is_in_transaction = function == "begin"
        elif function == "cas":
            old, new = value
            if not self.execute(f"update {store} set v = {new} where k = {key} and v = {old}").changed:
                raise OtherValue
        elif self.spec.model == "set":
            self.execute(f"insert into {store} values ({value}, {value})")
        else:
            updates = {"write": value, "add": f"{store}.v + 1", "append": f"concat({store}.v, ',{value}')"}
            insert = f"insert into {store} values ({key}, '{value}')"
            self.execute(f"{insert} {self.on_conflict} v = {updates[function]}")


def _split_list(stored: object) -> Sequence[object]:
    if isinstance(stored, bytes):
        return stored.split(b",")
    return stored.split(",") if isinstance(stored, str) else [stored]
