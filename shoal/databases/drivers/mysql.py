"""The ready client of MySQL and MariaDB. It uses PyMySQL."""

import pymysql
from pymysql.constants import ER
from pymysql.converters import encoders

from shoal.databases.drivers.sql import Rows, SqlSession
from shoal.databases.session import (
    AccessDenied,
    Conflict,
    DatabaseMissing,
    RoleHidden,
    StoreMissing,
    Value,
)

OWN_DATABASE = "shoal"
CONFLICTS = (ER.LOCK_DEADLOCK, ER.LOCK_WAIT_TIMEOUT, ER.CHECKREAD)
"""The usual errors inside a transaction, after which the connection can roll back and go on."""
NO_STORE = (ER.NO_SUCH_TABLE, ER.NO_DB_ERROR, ER.BAD_DB_ERROR)
SETTINGS = (
    "innodb_flush_log_at_trx_commit",
    "log_bin",
    "sync_binlog",
    "rpl_semi_sync_master_enabled",
    "rpl_semi_sync_source_enabled",
    "group_replication_group_name",
)
ACCESS_DENIED_NO_PASSWORD = 1698
DENIED = (
    ACCESS_DENIED_NO_PASSWORD,
    ER.ACCESS_DENIED_ERROR,
    ER.DBACCESS_DENIED_ERROR,
    ER.TABLEACCESS_DENIED_ERROR,
    ER.HOST_NOT_PRIVILEGED,
)


class MysqlSession(SqlSession):
    """A session with a source or a replica of MySQL or MariaDB."""

    on_conflict = "on duplicate key update"
    fault_errors = (pymysql.Error,)

    def connect(self) -> None:
        self._connection = pymysql.Connection(
            user=self.login.user,
            password=self.login.password.encode(),
            autocommit=True,
            conv=encoders,  # and no decoders, so that all values stay bytes
            use_unicode=False,
            ssl_disabled=True,
            defer_connect=True,
        )
        self.cleanup.callback(self._connection.close)
        try:
            self._connection.connect(self.tunnels.open())
        except pymysql.Error as error:
            raise self._classified(error) from None
        if self.isolation_level:
            self.execute(f"set session transaction isolation level {self.isolation_level}")
        self._select_database()

    def _select_database(self) -> bool:
        """Select the workload's database. Return False if that is Shoal's own, and does not exist yet."""
        try:
            self._connection.select_db(self.login.database or OWN_DATABASE)
        except pymysql.Error as error:
            if error.args[0] != ER.BAD_DB_ERROR:
                raise self._classified(error) from None
            if self.login.database:
                raise DatabaseMissing(self.describe_error(error)) from None
            return False
        return True

    def is_primary(self) -> bool:
        # The server's refusal is not enough: root can write to a replica, even to one that is read-only.
        if self.execute("select @@read_only").rows[0][0] not in (b"0", b"OFF"):
            return False
        for statement in ("show replica status", "show slave status"):
            try:
                return not self.execute(statement).rows
            except pymysql.Error as error:
                if error.args[0] == ER.SPECIFIC_ACCESS_DENIED_ERROR:
                    break
                if error.args[0] != ER.PARSE_ERROR:
                    raise
        if self.spec.server_count > 1:
            raise RoleHidden(f"{self.login.user} may not run SHOW REPLICA STATUS, so the source is not known")
        return True

    def has_store(self, store: str) -> bool:
        self.is_primary()  # refuses a login that cannot tell, before the workload begins
        return self._select_database() and (store.encode(),) in self.execute("show tables").rows

    def create_store(self, store: str) -> None:
        self.require_primary()
        if not self.login.database:  # even if it exists: a replica that has joined since then may lack it
            self.execute(f"create database if not exists {OWN_DATABASE}")
            self._select_database()
        self.execute(self.table_definition(store))

    def read(self, store: str, key: int, *, may_lag: bool) -> Value:
        try:
            return super().read(store, key, may_lag=may_lag)
        except pymysql.Error as error:
            if error.args[0] not in NO_STORE:
                raise
            self._select_database()  # for the next read, if replication has brought the database meanwhile
            raise StoreMissing(self.describe_error(error)) from None

    def read_settings(self) -> dict[str, str]:
        rows = self.execute(f"show global variables where variable_name in {SETTINGS}").rows
        return {name.decode(): value.decode() for name, value in rows}

    def execute(self, statement: str) -> Rows:
        try:
            with self._connection.cursor() as cursor:
                changed = cursor.execute(statement)
                return Rows(cursor.fetchall(), changed)
        except pymysql.Error as error:
            raise self._classified(error) from None

    def _classified(self, error: Exception) -> Exception:
        # No error of a commit counts as a rollback, because plugins for replication reuse InnoDB's codes.
        if error.args[0] in CONFLICTS and self._is_in_transaction:
            return Conflict(self.describe_error(error))
        return AccessDenied(self.describe_error(error)) if error.args[0] in DENIED else error

    def describe_error(self, error: Exception) -> str:
        if isinstance(error, pymysql.Error) and len(error.args) == 2:
            return f"{error.args[1]} (error {error.args[0]})"
        return super().describe_error(error)
