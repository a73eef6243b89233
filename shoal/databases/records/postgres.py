"""The record of PostgreSQL, alone or under Patroni."""

import contextlib
import json
import struct
from collections.abc import Collection, Iterator

lazy import yaml

from shoal.databases.record import (
    LOGIN_KEYS,
    SQL_LEVELS,
    SQL_MODELS,
    Account,
    Database,
    FailoverSetting,
    Manager,
    Occasion,
    Probe,
    Role,
    Settings,
    Shell,
    UserAndPassword,
    has_crash,
)

_SSL_REQUEST = struct.pack("!ii", 8, 80877103)
"""PostgreSQL answers this with one letter."""
_PATRONI_KEYS = ("synchronous_mode", "synchronous_mode_strict", "ttl")
_ON = ("true", "on", "yes", "1", "quorum")
_PSQL = Shell(
    "\\echo {mark}",
    ("--no-align", "--tuples-only", "--no-psqlrc", "--set=QUIET=off"),
    is_sql=True,
    guard="\\if :ERROR \\q \\endif\n",
)


async def _handshake(probe: Probe) -> Role | None:
    return Role() if await probe.exchange(_SSL_REQUEST) in (b"S", b"N") else None


async def _read_settings_of_patroni(probe: Probe) -> Settings | None:
    config = await probe.get_json("/config")
    if not isinstance(config, dict):
        return None
    return {f"patroni.{key}": json.dumps(config.get(key, False)).strip('"').lower() for key in _PATRONI_KEYS}


def _logins_of_patroni(text: str) -> Iterator[UserAndPassword]:
    with contextlib.suppress(yaml.YAMLError, LookupError, TypeError, AttributeError):  # it is another file
        # BaseLoader keeps each value as the text that was written.
        superuser = yaml.load(text, yaml.BaseLoader)["postgresql"]["authentication"]["superuser"]  # noqa: S506
        yield UserAndPassword(str(superuser.get("username", "postgres")), str(superuser["password"]))


def _default_databases(user: str) -> tuple[str, ...]:
    # The official image creates a database with the user's name. Patroni does not.
    return user, "postgres"


def _remedies(settings: Settings, occasions: Collection[Occasion]) -> Iterator[str]:
    commit = settings.get("synchronous_commit")
    if "failover" in occasions and "patroni.synchronous_mode" in settings:
        if settings["patroni.synchronous_mode"] not in _ON:
            yield (
                "Patroni documents this loss for asynchronous replication: "
                "set `synchronous_mode: true` and `synchronous_mode_strict: true`."
            )
        elif settings["patroni.synchronous_mode_strict"] not in _ON:
            yield (
                "Patroni documents that a primary without a standby goes on alone: "
                "set `synchronous_mode_strict: true`."
            )
    elif "failover" in occasions and settings.get("synchronous_standby_names") == "":
        yield "PostgreSQL documents this loss for asynchronous replication: set `synchronous_standby_names`."
    waits_for_nothing = commit == "off" and has_crash(occasions)
    if waits_for_nothing or (commit in ("off", "local") and "failover" in occasions):
        yield f"PostgreSQL documents this loss for `synchronous_commit={commit}`: set it to `on`."
    if "power failure" in occasions and settings.get("fsync") == "off":
        yield "PostgreSQL documents this loss for `fsync=off`: set it to `on`."


RECORD = Database(
    name="postgres",
    driver="postgres:PostgresSession",
    library="pg8000",
    models=SQL_MODELS,
    consistencies=SQL_LEVELS,
    login_keys=LOGIN_KEYS,
    shells={"psql": _PSQL},
    port=5432,
    images=("postgres", "postgresql", "pgvector", "postgis", "timescaledb"),
    programs=("postgres", "postmaster"),
    launchers=("patroni",),
    manager=Manager(("patroni", "patroni.py"), _read_settings_of_patroni),
    client_programs=("pg_isready", "pg_prove", "psql"),
    handshake=_handshake,
    handshake_rank=2,
    data_files=r"(.*?)/(?:pg_wal/)?[0-9A-F]{24}",
    works_in_data_folder=True,
    accounts=(
        Account("PATRONI_SUPERUSER_PASSWORD", "PATRONI_SUPERUSER_USERNAME", "postgres"),
        Account("PGPASSWORD_SUPERUSER", "PGUSER_SUPERUSER", "postgres"),
        Account("POSTGRES_PASSWORD", "POSTGRES_USER", "postgres"),
        Account("POSTGRESQL_PASSWORD", "POSTGRESQL_USERNAME", "postgres"),
        Account("POSTGRESQL_POSTGRES_PASSWORD", default_user="postgres"),
        Account("PGPASSWORD", "PGUSER", "postgres"),
    ),
    logins_in_file=_logins_of_patroni,
    configuration_variables=("PATRONI_CONFIGURATION",),
    database_variables=("POSTGRES_DB", "POSTGRESQL_DATABASE", "PGDATABASE"),
    default_databases=_default_databases,
    has_one_writer=True,
    primary_word="primary",
    failover_setting=FailoverSetting("patroni.ttl", 1.0),
    remedies=_remedies,
)
