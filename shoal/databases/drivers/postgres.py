"""The ready client of PostgreSQL. It uses pg8000."""

from pg8000.native import Connection, DatabaseError, InterfaceError

from shoal.databases.drivers.sql import Rows, SqlSession
from shoal.databases.session import (
    AccessDenied,
    Conflict,
    DatabaseMissing,
    LoginUnusable,
    NoEffect,
    StoreMissing,
    Unconfirmed,
    Value,
    Write,
)

ROLLED_BACK = {"40001": Conflict, "40P01": Conflict, "25006": NoEffect}
"""The SQLSTATEs serialization_failure, deadlock_detected and read_only_sql_transaction."""
DENIED = ("28000", "28P01", "42501")
"""invalid_authorization_specification, invalid_password and insufficient_privilege."""
NO_DATABASE, NO_TABLE = "3D000", "42P01"
PROTOCOL_VIOLATION = "08P01"
"""With this SQLSTATE, PgBouncer refuses any login."""
SETTINGS = ("fsync", "synchronous_commit", "synchronous_standby_names")
WAITING_MAX = 20
"""How many of the server's connections, by default 100, the writes that have timed out may occupy."""
COUNT_WAITING = (
    "select count(*) from pg_stat_activity where application_name = 'shoal'"
    " and (wait_event = 'SyncRep' or wait_event_type = 'Lock')"
)


class PostgresSession(SqlSession):
    """A session with a primary or a standby of PostgreSQL.

    No setting outlasts its transaction, because a pooler passes the server's session on to other programs.
    """

    on_conflict = "on conflict (k) do update set"
    fault_errors = (DatabaseError, InterfaceError)
    _is_primary = _has_written = False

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
            if _fields_of(error).get("C") == NO_DATABASE:
                raise DatabaseMissing(self.describe_error(error)) from None
            if _fields_of(error).get("C") == PROTOCOL_VIOLATION:
                raise LoginUnusable(self.describe_error(error)) from None
            raise self._classified(error) from None
        self.cleanup.callback(self._connection.close)
        self._connection.pg_types.clear()  # all values stay text

    def is_primary(self) -> bool:
        # A primary becomes a standby only by a restart.
        self._is_primary = self._is_primary or self._run("select pg_is_in_recovery()").rows[0][0] == "f"
        return self._is_primary

    def leads_store(self, store: str) -> bool:
        self._is_primary = False  # only a request shows that the server has restarted since
        return self.is_primary()

    def has_store(self, store: str) -> bool:
        return bool(self._run(f"select to_regclass('{store}') is not null").rows[0][0] == "t")

    def create_store(self, store: str) -> None:
        self.require_primary()
        # The table itself is to survive a power failure.
        self._run(f"set local synchronous_commit = local; {self.table_definition(store)}")

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        # A pooler can hide a restart, and a standby refuses only the serializable level.
        self._is_primary &= self.consistency == "serializable"
        try:
            return super().read(store, key, may_lag=may_lag)
        except DatabaseError as error:
            if _fields_of(error).get("C") == NO_TABLE:
                raise StoreMissing(self.describe_error(error)) from None
            raise

    def read_settings(self) -> dict[str, str]:
        return {name: self._run(f"show {name}").rows[0][0] for name in SETTINGS}

    def write(self, store: str, key: int, request: Write) -> None:
        # A commit that waits for a standby outlives its client. Cancelling it would show readers a value that
        # a failover can lose. So the session that follows a timeout holds its writes back instead.
        self.require_primary()
        if not self._has_written and int(self._run(COUNT_WAITING).rows[0][0]) >= WAITING_MAX:
            raise NoEffect("not sent, because too many earlier writes still wait in the server")
        self._has_written = True
        super().write(store, key, request)

    def execute(self, statement: str) -> Rows:
        begins_transaction = not self._is_in_transaction and statement not in ("commit", "rollback")
        if not (begins_transaction and self._is_primary and self.isolation_level):
            return self._run(statement)
        level = f"isolation level {self.isolation_level}"
        return self._run(
            f"begin {level}" if statement == "begin" else f"set transaction {level}; {statement}"
        )

    def _run(self, statements: str) -> Rows:
        """Send statements in one message. Outside a transaction, they form one of their own."""
        self._connection.notices.clear()
        try:
            rows = self._connection.run(statements)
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
            return ROLLED_BACK[fields["C"]](self.describe_error(error))
        return error

    def describe_error(self, error: Exception) -> str:
        fields = _fields_of(error)
        return f"{fields.get('M')} (SQLSTATE {fields.get('C')})" if fields else super().describe_error(error)


def _fields_of(error: Exception) -> dict[str, str]:
    """Return the fields of the server's ErrorResponse; none for an error of the driver."""
    return error.args[0] if error.args and isinstance(error.args[0], dict) else {}
