"""Knows where common servers keep their data, and reads that from their options and configuration files."""

from __future__ import annotations

import os
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from shoal.scenario.compose.binds import Bind
from shoal.scenario.compose.deploy import Service
from shoal.scenario.compose.names import Model

CONFIG_SUFFIXES = (".cfg", ".cnf", ".conf", ".ini", ".json", ".properties", ".toml", ".xml", ".yaml", ".yml")
CONFIG_OPTIONS = (
    "c",
    "config",
    "config_file",
    "defaults_extra_file",
    "defaults_file",
    "etcd_config_file",
    "f",
)
"""The options and variables that name a configuration file."""
CONFIG_BYTES_MAX = 1 << 20
"""Only its suffix makes a mounted file a configuration, so it can have any size. The rest is not read."""
DATA_VARIABLES = ("ETCD_DATA_DIR", "PGDATA")
"""The environment variables among the ``data_settings``. A variable such as DIR means nothing to a server."""
_SETTING = re.compile(
    r"""(?:^|[\s{,='"])-{0,2}(?=([A-Za-z][\w.-]*)['"]?[ \t]*[=: \t][ \t]*['"]?([^\s'";&}]+))"""
)
"""Matches `--name value`, `name=value` and `name: value`. Matches may overlap, as a value can be a name."""

Mark: TypeAlias = str | bytes
"""A shell pattern for the name of a file, or the first bytes of a file that can have any name."""


@dataclass(frozen=True, slots=True)
class ServerKind:
    """The settings and files of a server whose ways to place its data are all known."""

    data_settings: tuple[str, ...]
    """The options, variables and keys that name the data directory, as ``read_settings`` spells them."""
    further_settings: tuple[str, ...] = ()
    """Those that put a part of the data elsewhere, such as the write-ahead log."""
    marks: tuple[Mark, ...] = ()
    """Once the server has stored anything in a folder, the folder has a file with one of these marks."""
    own_files: tuple[str, ...] = ()
    """Patterns for all that the server writes into its data directory; empty if that can have any name."""
    file_settings: tuple[str, ...] = ()
    """The settings that give one of those files another name."""
    default_directory: str = ""
    """The data directory if no setting names one, from the working directory; "" if it is unknown."""
    is_self_contained: bool = False
    """Whether the server uses no folder but its data directory, and no file in it but ``own_files``."""


_REDIS_FILES = ("dump.rdb", "appendonlydir", "appendonly.aof", "nodes.conf", "temp-*.rdb", "temp-*.aof")
_WAL_SEGMENT = f"*{'[0-9A-F]' * 24}*"
_POSTGRES_FILES = (
    "PG_VERSION", "base", "current_logfiles", "global", "postgresql.auto.conf", "postgresql.conf",
    "postmaster.opts", "postmaster.pid", "standby.signal",
    *(f"pg_{name}" for name in (
        "commit_ts", "dynshmem", "hba.conf", "ident.conf", "logical", "multixact", "notify", "replslot",
        "serial", "snapshots", "stat", "stat_tmp", "subtrans", "tblspc", "twophase", "wal", "xact",
    )),
)  # fmt: skip
_MYSQL = ServerKind(
    ("datadir",),
    (
        "aria_log_dir_path", "innodb_data_home_dir", "innodb_directories", "innodb_log_group_home_dir",
        "innodb_undo_directory", "log_bin", "relay_log",
    ),
    marks=("ibdata*", "ib_logfile*", "#innodb_redo", "undo_0*", "*.ibd", "*.index", "aria_log_control"),
    default_directory="/var/lib/mysql",
)  # fmt: skip
KINDS = {
    "etcd": ServerKind(("data_dir", "etcd_data_dir"), ("wal_dir", "etcd_wal_dir"), marks=("member", "*.wal")),
    "mariadb": _MYSQL,
    "mongodb": ServerKind(
        ("dbpath", "storage.dbpath"), marks=("WiredTiger*", "*.wt"), default_directory="/data/db"
    ),
    "mysql": _MYSQL,
    "nats": ServerKind(("sd", "store_dir", "store", "storedir"), marks=("jetstream",)),
    "postgres": ServerKind(
        ("D", "data_directory", "pgdata"),
        ("postgres_initdb_waldir", "waldir"),
        marks=("PG_VERSION", "PG_[0-9]*_[0-9]*", "archive_status", _WAL_SEGMENT, "*.history"),
        own_files=_POSTGRES_FILES,
    ),
    "redis": ServerKind(
        ("dir",),
        marks=("*.rdb", "*.aof", "*.aof.manifest", "nodes.conf", b"REDIS00", b"*2\r\n$6\r\nSELECT"),
        own_files=_REDIS_FILES,
        file_settings=("appenddirname", "appendfilename", "cluster_config_file", "dbfilename"),
        default_directory=".",
        is_self_contained=True,
    ),
}
"""By the name of the system in schema/systems.py."""
OTHER_KIND = ServerKind(
    (),
    (
        "data_dir", "datadir", "datalogdir", "kafka_cfg_log_dirs", "kafka_log_dirs", "log.dirs", "path.data",
        "persistence_location", "rabbitmq_mnesia_base", "rabbitmq_mnesia_dir", "storage.tsdb.path",
        "zoo_data_dir", "zoo_data_log_dir",
    ),
)  # fmt: skip
"""Any other server. It may have settings that Shoal does not know."""


def read_settings(text: str) -> Iterator[tuple[str, str]]:
    """Yield (name, value) for all that may be a setting in a command line or a configuration file.

    Names are in lower case, except those of one letter, and have "_" in place of "-".
    """
    for line in text.splitlines():
        if not line.lstrip().startswith(("#", ";", "//")):
            for name, values in _SETTING.findall(line):
                spelled = name if len(name) == 1 else name.lower().replace("-", "_")
                yield from ((spelled, value) for value in values.split(",") if value)


def mounted_config_files(
    model: Model, service: Service, binds: Sequence[Bind], words: Sequence[str]
) -> dict[str, str]:
    """Return the texts of a service's mounted configuration files, by their paths in the container.

    These are the files that its command ``words`` name, single mounted files, and those mounted in /etc.
    """
    texts, sources = {}, {}
    for used in service.get("configs", ()):
        config: Mapping[str, str] = model["configs"][used["source"]]
        target = used.get("target") or f"/{used['source']}"
        if "content" in config:
            texts[target] = config["content"]
        elif "file" in config:
            sources[target] = Path(config["file"])
    for bind in binds:
        named = [word for word in words if word.startswith(f"{bind.target}/")]
        if bind.target.startswith("/etc/") and os.access(bind.source, os.R_OK) and os.path.isdir(bind.source):
            named += [posixpath.join(bind.target, name) for name in sorted(os.listdir(bind.source))]
        sources[bind.target] = bind.source
        sources |= {path: bind.source / posixpath.relpath(path, bind.target) for path in named}
    for target, source in sources.items():
        if target.endswith(CONFIG_SUFFIXES) and os.path.isfile(source) and os.access(source, os.R_OK):
            with source.open(errors="replace") as file:
                texts[target] = file.read(CONFIG_BYTES_MAX)
    return texts
