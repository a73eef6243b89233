"""Knows which processes are the servers of each system, and where they keep their data."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from shoal.databases.catalog import SYSTEMS
from shoal.docker.deployment.mounts import storage_at
from shoal.node.model.access import is_path_in_folders
from shoal.node.model.processes import ContainerProcesses, ProcessDetails
from shoal.scenario.results.stores import DataPlace

_MYSQL_PROGRAMS = ("mysqld", "mariadbd")
SERVER_PROGRAMS = {
    "consul": ("consul",),
    "etcd": ("etcd",),
    "mariadb": _MYSQL_PROGRAMS,
    "mongodb": ("mongod",),
    "mysql": _MYSQL_PROGRAMS,
    "nats": ("nats-server",),
    "postgres": ("postgres", "postmaster"),
    "redis": ("redis-server", "valkey-server", "keydb-server", "redis-sentinel", "valkey-sentinel"),
    "zookeeper": ("QuorumPeerMain", "ZooKeeperServerMain"),
}
"""The names of the servers' executables; for Java, of their main classes."""
_MYSQL_FILES = r"(.*)/(?:ibdata1|ib_logfile0|#innodb_redo/[^/]+)"
DATA_FILES = {
    "consul": r"(.*/raft)/.+",
    "etcd": r"(.*/member)/(?:snap/db|wal/.+)|(.*)/[0-9a-f-]+\.wal",
    "mariadb": _MYSQL_FILES,
    "mongodb": r"(.*?)/(?:WiredTiger\.wt|(?:journal/)?WiredTigerLog\.\d+)",
    "mysql": _MYSQL_FILES,
    "nats": r"(.*/jetstream)/[^/]+/(?:streams|_js_)/.+",
    "postgres": r"(.*?)/(?:pg_wal/)?[0-9A-F]{24}",
    "zookeeper": r"(.*/version-2)/(?:log|snapshot)\.[0-9a-f]+",
}
"""Matches the files from which a server recovers its confirmed writes. The group is their data folder."""
CLOSES_DATA_FILES = ("zookeeper",)
"""These servers can have a data folder in which they keep no file open."""
REDIS_BUS_OFFSET = 10_000
"""By default, a member of Redis Cluster talks to its peers at its own port plus this number."""
WORKS_IN_DATA_FOLDER = ("postgres", "redis")
"""These servers change into their data folder. Redis has no file open there unless it appends to one."""


def server_processes(system: str, container: ContainerProcesses) -> list[ProcessDetails]:
    """Return the processes of a container that run a system's server."""
    programs = set(SERVER_PROGRAMS[system])
    return [process for process in container.processes if not programs.isdisjoint(_names_of(process))]


def _names_of(process: ProcessDetails) -> list[str]:
    if "java" in process.names:
        return [word.rpartition(".")[2] for word in process.command]
    return list(process.names)


def ports_to_try(system: str, container: ContainerProcesses) -> list[int]:
    """Return the ports at which a container may serve a system's clients, the likeliest first.

    If the container runs the server, only the server's ports count. Otherwise it may be a proxy.
    """
    usual, servers = SYSTEMS[system].port, server_processes(system, container)
    ports = sorted({port for process in servers for port in process.ports}) if servers else container.ports
    if usual in ports and servers:
        return [usual]
    if system == "redis" and servers:  # each attempt at the cluster bus would leave a warning in the log
        ports = [port for port in ports if port - REDIS_BUS_OFFSET not in ports]
    return sorted(ports, key=lambda port: port != usual) or [usual]


def data_places(
    system: str,
    name: str,
    container: ContainerProcesses,
    inspected: Mapping[str, Any],
    data: Sequence[str],
    closed_files: Iterable[str] = (),
) -> list[DataPlace]:
    """Return where a container's server keeps its data. ``data`` are the folders that the scenario names."""
    servers, folders = server_processes(system, container), []
    if system in WORKS_IN_DATA_FOLDER:
        folders += [process.folder for process in servers if process.ports]
    for file in (*(file for process in servers for file in process.written_files), *closed_files):
        if system in DATA_FILES and (found := re.fullmatch(DATA_FILES[system], file)):
            folders.append(found[found.lastindex or 0])
    places = []
    for folder in dict.fromkeys(folders):
        mount_point = container.mount_point_of(folder)
        if storage := storage_at(mount_point, inspected):
            misses_data = bool(data) and not is_path_in_folders(mount_point, *data)
            places.append(
                DataPlace(
                    container=name,
                    folder=folder,
                    mount_point=mount_point,
                    storage=storage,
                    misses_data_key=misses_data,
                )
            )
    return places
