"""Decides which mounted paths hold the data of a database or broker.

A server changes its files as soon as it starts, so its packets would tell too late. The evidence is what the
service and its image declare, and the files that the folder already has.
"""

from __future__ import annotations

import os
import posixpath
import re
from collections.abc import Mapping
from typing import Any

from shoal.node.model.access import is_path_in_folders
from shoal.scenario.compose.binds import Bind
from shoal.scenario.compose.deploy import Service
from shoal.scenario.schema.systems import SYSTEMS

IMAGES = frozenset((
    "activemq", "activemq-artemis", "activemq-classic", "arangodb", "cassandra", "clickhouse",
    "clickhouse-server", "cockroach", "consul", "couchbase", "couchdb", "cp-kafka", "cp-zookeeper",
    "dragonfly", "dynamodb-local", "eclipse-mosquitto", "elasticsearch", "emqx", "etcd", "influxdb", "kafka",
    "keydb", "mariadb", "meilisearch", "minio", "mongo", "mongodb", "mysql", "nats", "neo4j", "opensearch",
    "percona", "pgvector", "postgis", "postgres", "postgresql", "prometheus", "pulsar", "qdrant", "rabbitmq",
    "redis", "redpanda", "rethinkdb", "scylla", "solr", "surrealdb", "timescaledb", "typesense", "valkey",
    "weaviate", "zookeeper",
))  # fmt: skip
"""The last part of an image's name, in any registry."""
PROGRAMS = frozenset((
    "beanstalkd", "cassandra", "clickhouse-server", "cockroach", "etcd", "influxd", "kafka-server-start.sh",
    "keydb-server", "mariadbd", "mariadbd-safe", "minio", "mongod", "mosquitto", "mysqld", "mysqld_safe",
    "nats-server", "nsqd", "patroni", "pg_ctl", "pg_ctlcluster", "postgres", "rabbitmq-server",
    "redis-server", "sqlservr", "valkey-server", "zkServer.sh",
))  # fmt: skip
PORTS = {
    1433: "SQL Server", 1521: "Oracle", 1883: "MQTT", 2181: "ZooKeeper", 2379: "etcd", 3306: "MySQL",
    4222: "NATS", 5432: "PostgreSQL", 5672: "AMQP", 5984: "CouchDB", 6379: "Redis", 6650: "Pulsar",
    7687: "Neo4j", 9042: "Cassandra", 9092: "Kafka", 9200: "Elasticsearch", 26257: "CockroachDB",
    27017: "MongoDB", 61616: "ActiveMQ",
}  # fmt: skip
DATA_FOLDERS = (
    *(f"{parent}/{name}" for parent in ("/var/lib", "/bitnami") for name in sorted(IMAGES)),
    "/data/db",
    "/mosquitto/data",
    "/var/opt/mssql",
)
DATA_FILES = ("PG_VERSION", "WiredTiger", "appendonlydir", "ibdata1", "mnesia")
"""Names that mark a server's own folder. dump.rdb does not: Redis leaves it wherever it was once started."""
NOT_DATA = ("/docker-entrypoint-initdb.d", "/etc", "/run", "/usr/local/etc", "/var/log", "/var/run")
"""Where a server has its settings, sockets and logs, which tests on the user's machine may need."""

SHELL_WORDS = frozenset((":", "-c", "bash", "cat", "date", "done", "echo", "fi", "gzip", "set", "sh", "true"))
"""The parts of a command line that start neither a server nor a client."""

_COMMAND = re.compile(
    r"(?:^|[;&|\n])\s*(?:(?:exec|do|then|until|while|(?:gosu|su-exec)\s+\S+|\S*entrypoint\S*)\s+)*([^\s;&|]+)"
)
"""Matches the program of each command in a line of shell."""


def holds_database(bind: Bind, service: Service, image: Mapping[str, Any]) -> bool:
    """Return whether a bind may hold a server's data. ``image`` is the `Config` of the service's image."""
    if not bind.is_writable:
        return False
    if is_path_in_folders(bind.target, *DATA_FOLDERS) or any(
        os.path.exists(bind.source / name) for name in DATA_FILES
    ):
        return True
    is_server = _runs_server(service, image)
    if (is_server or _is_server_image(service, image)) and is_path_in_folders(
        bind.target, *map(posixpath.normpath, image.get("Volumes") or ())
    ):
        return True
    if _is_project_folder(bind) and _has_data_mount(service, image):
        return False
    # Any folder of a server can have its journal or a tablespace, which must stay in step with the rest.
    return is_server and not os.path.isfile(bind.source) and not is_path_in_folders(bind.target, *NOT_DATA)


def system_of(service: Service) -> str:
    """Return the name of the ready client for the server that a service runs, or ""."""
    programs = _programs_of(service, {})
    if "redis-sentinel" in programs or "--sentinel" in " ".join(service.get("command") or ()):
        return ""
    by_image = [name for name, system in SYSTEMS.items() if _image_name(service) in system.images]
    if by_image and _runs_server(service, {}) and not _is_job(service, SYSTEMS[by_image[0]].programs):
        return by_image[0]
    return next((name for name, system in SYSTEMS.items() if not programs.isdisjoint(system.programs)), "")


def _is_job(service: Service, servers: tuple[str, ...]) -> bool:
    """Return whether a service runs a script of its own in a server's image, with no sign of that server."""
    program = posixpath.basename((service.get("entrypoint") or service.get("command") or [""])[0])
    is_script = service.get("entrypoint") or program in SHELL_WORDS or program.endswith(".sh")
    starts_server = program == "docker-entrypoint.sh" or not _programs_of(service, {}).isdisjoint(servers)
    serves = service.get("ports") or service.get("expose") or _has_data_mount(service, {})
    return bool(is_script and not (starts_server or serves))


def _image_name(service: Service) -> str:
    return str(posixpath.basename(service.get("image", "")).partition("@")[0].partition(":")[0])


def _is_project_folder(bind: Bind) -> bool:
    return os.path.isdir(bind.source) and any(bind.source.glob("*compose.y*ml"))


def _has_data_mount(service: Service, image: Mapping[str, Any]) -> bool:
    folders = (*DATA_FOLDERS, *map(posixpath.normpath, image.get("Volumes") or ()))
    return any(is_path_in_folders(mount["target"], *folders) for mount in service.get("volumes", ()))


def _is_server_image(service: Service, image: Mapping[str, Any]) -> bool:
    return _image_name(service) in IMAGES or any(map(_is_server_port, image.get("ExposedPorts") or ()))


def _is_server_port(port: str | int) -> bool:
    number = str(port).partition("/")[0]
    return number.isdecimal() and int(number) in PORTS


def _runs_server(service: Service, image: Mapping[str, Any]) -> bool:
    ports = [*service.get("expose", ()), *(port["target"] for port in service.get("ports", ()))]
    programs = _programs_of(service, image)
    if any(map(_is_server_port, ports)) or not PROGRAMS.isdisjoint(programs):
        return True
    # A server's image also runs clients and backups. An unknown script is taken to start the server.
    is_overridden = service.get("command") or service.get("entrypoint")
    chosen = _programs_of(service if is_overridden else {"command": image.get("Cmd")}, {}) - SHELL_WORDS
    return _is_server_image(service, image) and not (chosen and all(map(_is_client, chosen)))


def _is_client(program: str) -> bool:
    clients = ("mariadb", "mongo", "mongosh", "mysql", "psql", "sleep", "tail")
    return program in clients or program.endswith(("-cli", "dump", "dumpall", "restore"))


def _programs_of(service: Service, image: Mapping[str, Any]) -> set[str]:
    """Return the names of the programs in a container's entrypoint and command, also in `sh -c LINE`."""
    entrypoint, command = service.get("entrypoint"), service.get("command")
    if entrypoint is None:
        entrypoint, command = image.get("Entrypoint"), command or image.get("Cmd")
    parts = [entrypoint or [], command or []]
    lines = [*map(" ".join, parts), *(word for part in parts for word in part if " " in word)]
    return {posixpath.basename(program) for line in lines for program in _COMMAND.findall(line)}
