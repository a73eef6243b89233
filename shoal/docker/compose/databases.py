"""Recognizes databases, brokers and their clients by the names of images, programs and ports."""

import posixpath
import re

from shoal.databases.catalog import HTTP, SYSTEM_OF_IMAGE, SYSTEM_OF_PROGRAM, SYSTEMS, are_related
from shoal.docker.compose.deploy import Service
from shoal.node.model.access import is_path_in_folders

_IMAGES_WITHOUT_RECORD = (
    "activemq", "activemq-artemis", "activemq-classic", "arangodb", "cassandra", "clickhouse",
    "clickhouse-server", "cockroach", "couchbase", "couchdb", "cp-kafka", "dragonfly", "dynamodb-local",
    "eclipse-mosquitto", "elasticsearch", "emqx", "influxdb", "kafka", "meilisearch", "minio", "neo4j",
    "opensearch", "prometheus", "pulsar", "qdrant", "rabbitmq", "redpanda", "rethinkdb", "scylla", "solr",
    "surrealdb", "typesense", "weaviate",
)  # fmt: skip
_PORTS_WITHOUT_RECORD = {
    1433: "SQL Server", 1521: "Oracle", 1883: "MQTT", 5672: "AMQP", 5984: "CouchDB", 6650: "Pulsar",
    7687: "Neo4j", 9042: "Cassandra", 9092: "Kafka", 9200: "Elasticsearch", 26257: "CockroachDB",
    61616: "ActiveMQ",
}  # fmt: skip
IMAGES = frozenset((*SYSTEM_OF_IMAGE, *_IMAGES_WITHOUT_RECORD))
"""The last part of an image's name, in any registry."""
PORTS = frozenset(
    (*(record.port for record in SYSTEMS.values() if record.name != HTTP), *_PORTS_WITHOUT_RECORD)
)
DATA_FOLDERS = (
    *(f"{parent}/{name}" for parent in ("/var/lib", "/bitnami") for name in sorted(IMAGES)),
    *(folder for record in SYSTEMS.values() for folder in record.data_folders),
    "/mosquitto/data",
    "/var/opt/mssql",
)

SHELL_WORDS = frozenset((":", "-c", "bash", "cat", "date", "done", "echo", "fi", "gzip", "set", "sh", "true"))
"""The parts of a command line that start neither a server nor a client."""
WAITING_PROGRAMS = frozenset(("sleep", "tail"))

_COMMAND = re.compile(
    r"(?:^|[;&|\n])\s*(?:(?:exec|do|then|until|while|(?:gosu|su-exec)\s+\S+|\S*entrypoint\S*)\s+)*([^\s;&|]+)"
)
"""Matches the program of each command in a line of shell."""


def system_of(service: Service) -> str:
    """Return the name of the ready client for the server that a service runs, or ""."""
    if _is_coordinator(service):
        return ""
    by_image = SYSTEM_OF_IMAGE.get(image_name(service))
    if by_image and not _runs_only_clients(service) and not _is_job(service, by_image.name):
        return by_image.name
    return min(_systems_started_by(service), default="")


def _systems_started_by(service: Service) -> set[str]:
    return {SYSTEM_OF_PROGRAM[name].name for name in programs_of(service) if name in SYSTEM_OF_PROGRAM}


def _is_coordinator(service: Service) -> bool:
    """Return whether a service runs a server that holds no data, such as a Sentinel."""
    programs, command = programs_of(service), " ".join(service.get("command") or ())
    for record in SYSTEMS.values():
        if not programs.isdisjoint(record.coordinator_programs):
            return True
        if any(mark in command for mark in record.coordinator_marks):
            return True
    return False


def _is_job(service: Service, system: str) -> bool:
    """Return whether a service runs a script of its own in a server's image, with no sign of that server."""
    program = posixpath.basename((service.get("entrypoint") or service.get("command") or [""])[0])
    is_script = service.get("entrypoint") or program in SHELL_WORDS or program.endswith(".sh")
    names_server = any(are_related(system, started) for started in _systems_started_by(service))
    starts_server = program == "docker-entrypoint.sh" or names_server
    serves = service.get("ports") or service.get("expose") or _has_data_mount(service)
    return bool(is_script and not (starts_server or serves))


def image_name(service: Service) -> str:
    """Return the last part of the name of a service's image, without its version."""
    return str(posixpath.basename(service.get("image", "")).partition("@")[0].partition(":")[0])


def _has_data_mount(service: Service) -> bool:
    return any(is_path_in_folders(mount["target"], *DATA_FOLDERS) for mount in service.get("volumes", ()))


def only_waits(service: Service) -> bool:
    """Return whether a service's own command does nothing but wait, as `sleep infinity` does."""
    programs = programs_of(service) - SHELL_WORDS
    return bool(programs) and programs <= WAITING_PROGRAMS


def declares_server_port(service: Service) -> bool:
    """Return whether a service exposes or publishes the usual port of a server."""
    ports = [*service.get("expose", ()), *(port["target"] for port in service.get("ports", ()))]
    return any(map(_is_server_port, ports))


def _is_server_port(port: str | int) -> bool:
    number = str(port).partition("/")[0]
    return number.isdecimal() and int(number) in PORTS


def _runs_only_clients(service: Service) -> bool:
    programs = programs_of(service) - SHELL_WORDS
    are_clients = bool(programs) and all(map(is_client_program, programs - WAITING_PROGRAMS))
    return are_clients and not declares_server_port(service)


def is_client_program(program: str) -> bool:
    """Return whether a program is a server's client, such as psql or mongodump."""
    is_listed = any(program in record.client_programs for record in SYSTEMS.values())
    return is_listed or program.endswith(("-cli", "dump", "dumpall", "restore"))


def programs_of(service: Service) -> set[str]:
    """Return the names of the programs in a service's entrypoint and command, also in `sh -c LINE`."""
    parts = [service.get("entrypoint") or [], service.get("command") or []]
    lines = [*map(" ".join, parts), *(word for part in parts for word in part if " " in word)]
    return {posixpath.basename(program) for line in lines for program in _COMMAND.findall(line)}
