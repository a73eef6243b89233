"""The ready client of PostgreSQL. It uses pg8000."""

from __future__ import annotations

from pg8000.native import Connection, DatabaseError

from shoal.scenario.ready.drivers.sql import Rows, SqlSession
from shoal.scenario.ready.session import AccessDenied, NoEffect, Unconfirmed

ROLLED_BACK = ("40001", "40P01", "25006")
"""The SQLSTATEs serialization_failure, deadlock_detected and read_only_sql_transaction."""
DENIED = ("28000", "28P01", "42501")
"""invalid_authorization_specification, invalid_password and insufficient_privilege."""


class PostgresSession(SqlSession):
    """A session with a primary or a standby of PostgreSQL."""

    on_conflict = "on conflict (k) do update set"
    _is_primary = False

    def connect(self) -> None:
        try:
            self._connection = Connection(
                self.login.user,
                password=self.login.password,
                database=self.login.database or None,
                sock=self.tunnels.open(),
                ssl_context=False,
                application_name="shoal",
            )
        except DatabaseError as error:
            raise self._classified(error) from None
        self.cleanup.callback(self._connection.close)

    def is_primary(self) -> bool:
        # A primary becomes a standby only by a restart. A standby has no serializable level.
        if not self._is_primary and not self.execute("select pg_is_in_recovery()").rows[0][0]:
            if self.isolation_level:
                self.execute(f"set default_transaction_isolation = '{self.isolation_level}'")
            self._is_primary = True
        return self._is_primary

    def has_store(self, store: str) -> bool:
        return bool(self.execute(f"select to_regclass('{store}') is not null").rows[0][0])

    def create_store(self, store: str) -> None:
        self.execute("set synchronous_commit = local")  # the table itself is to survive a power failure
        super().create_store(store)

    def execute(self, statement: str) -> Rows:
        self._connection.notices.clear()
        try:
            rows = self._connection.run(statement)
        except DatabaseError as error:
            raise self._classified(error) from None
        # If its wait for a synchronous standby is cancelled, a commit succeeds with only a warning.
        for notice in self._connection.notices:
            if notice.get(b"V") == b"WARNING":
                raise Unconfirmed(notice[b"M"].decode(errors="replace"))
        return Rows(rows or (), self._connection.row_count)

    def _classified(self, error: Exception) -> Exception:
        fields = _fields_of(error)
        if fields.get("C") in DENIED:
            return AccessDenied(self.describe_error(error))
        if fields.get("C") in ROLLED_BACK and fields.get("V") != "FATAL":
            return NoEffect(self.describe_error(error))
        return error

    def describe_error(self, error: Exception) -> str:
        fields = _fields_of(error)
        return f"{fields.get('M')} (SQLSTATE {fields.get('C')})" if fields else super().describe_error(error)


def _fields_of(error: Exception) -> dict[str, str]:
    """Return the fields of the server's ErrorResponse; none for an error of the driver."""
    return error.args[0] if error.args and isinstance(error.args[0], dict) else {}
