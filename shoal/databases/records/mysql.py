"""The record of MySQL."""

from collections.abc import Collection, Iterator

from shoal.databases.record import (
    LOGIN_KEYS,
    SQL_LEVELS,
    SQL_MODELS,
    Account,
    Database,
    Occasion,
    Probe,
    Role,
    Settings,
    Shell,
    has_crash,
    read_greeting,
)

_PROTOCOL, _ERROR = 10, 0xFF
"""The first byte of a greeting: the version of the protocol, or a refusal such as that of a full server."""
_EMPTY_ROOT = ("MYSQL_ALLOW_EMPTY_PASSWORD", "MARIADB_ALLOW_EMPTY_ROOT_PASSWORD", "ALLOW_EMPTY_PASSWORD")
_RANDOM_ROOT = ("MYSQL_RANDOM_ROOT_PASSWORD", "MARIADB_RANDOM_ROOT_PASSWORD")
SHELL = Shell(
    "select '{mark}' as '';",  # the empty name keeps the mark out of a header
    ("--unbuffered", "--skip-column-names", "--force", "--loose-skip-print-query-on-error"),
    is_sql=True,
)


def is_greeting(data: bytes) -> bool:
    """Return whether a server's first bytes are those of MySQL's protocol."""
    is_one_packet = int.from_bytes(data[:3], "little") == len(data) - 4 > 0
    return is_one_packet and data[3] == 0 and data[4] in (_PROTOCOL, _ERROR)


async def _handshake(probe: Probe) -> Role | None:
    greeting = await read_greeting(probe)
    return Role() if is_greeting(greeting) and b"MariaDB" not in greeting else None


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    flushing = settings.get("innodb_flush_log_at_trx_commit")
    if (flushing == "0" and has_crash(occasions)) or (flushing == "2" and "power failure" in occasions):
        yield f"This loss is documented for `innodb_flush_log_at_trx_commit={flushing}`: set it to 1."
    logs_lazily = settings.get("log_bin") == "ON" and settings.get("sync_binlog", "1") != "1"
    if "power failure" in occasions and logs_lazily:
        yield f"This loss is documented for `sync_binlog={settings['sync_binlog']}`: set it to 1."
    semi_sync = (settings.get(f"rpl_semi_sync_{role}_enabled") for role in ("master", "source"))
    is_group = bool(settings.get("group_replication_group_name"))
    if "failover" in occasions and flushing and "ON" not in semi_sync and not is_group:
        yield "This loss is documented for asynchronous replication: turn on semisynchronous replication."


RECORD = Database(
    name="mysql",
    driver="mysql:MysqlSession",
    library="pymysql",
    models=SQL_MODELS,
    consistencies=SQL_LEVELS,
    login_keys=LOGIN_KEYS,
    shells={"mysql": SHELL},
    port=3306,
    images=("mysql", "percona"),
    programs=("mysqld",),
    launchers=("mysqld_safe",),
    client_programs=("mysql", "mysqladmin"),
    handshake=_handshake,
    handshake_rank=3,
    data_files=r"(.*)/(?:ibdata1|ib_logfile0|#innodb_redo/[^/]+)",
    accounts=(
        Account("MARIADB_ROOT_PASSWORD", default_user="root", random_if=_RANDOM_ROOT),
        Account("MYSQL_ROOT_PASSWORD", default_user="root", empty_if=_EMPTY_ROOT, random_if=_RANDOM_ROOT),
        Account("MARIADB_PASSWORD", "MARIADB_USER"),
        Account("MYSQL_PASSWORD", "MYSQL_USER"),
    ),
    database_variables=("MYSQL_DATABASE", "MARIADB_DATABASE"),
    has_one_writer=True,
    primary_word="primary",
    remedies=_remedies,
)
