"""The record of MariaDB, a fork of MySQL."""

from msgspec.structs import replace

from shoal.databases.record import Probe, Role, read_greeting
from shoal.databases.records import mysql


async def _handshake(probe: Probe) -> Role | None:
    greeting = await read_greeting(probe)
    return Role() if mysql.is_greeting(greeting) and b"MariaDB" in greeting else None


RECORD = replace(
    mysql.RECORD,
    name="mariadb",
    fork_of="mysql",
    shells={"mariadb": mysql.SHELL},
    images=("mariadb",),
    programs=("mariadbd",),
    launchers=("mariadbd-safe",),
    client_programs=("mariadb",),
    handshake=_handshake,
    database_variables=("MARIADB_DATABASE", "MYSQL_DATABASE"),
)
