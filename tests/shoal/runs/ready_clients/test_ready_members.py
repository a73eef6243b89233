"""What Shoal learns about the members of a store: ports, logins, data folders and primaries."""

import random

import pytest

from shoal.databases.catalog import SYSTEMS
from shoal.databases.processes import ports_to_try
from shoal.databases.session import MemberState
from shoal.docker.api.call import typed
from shoal.docker.api.containers import Container
from shoal.node.model.processes import ContainerProcesses, ProcessDetails
from shoal.runs.ready_clients.data_places import data_places
from shoal.runs.ready_clients.primaries import PrimaryRecord

INSPECTED = {
    "HostConfig": {"Mounts": [{"Source": "kept"}], "Tmpfs": {"/run": ""}},
    "Mounts": [
        {"Type": "volume", "Name": "kept", "Destination": "/kept"},
        {"Type": "volume", "Name": "0a1b", "Destination": "/data"},
    ],
}


def container(*processes):
    return ContainerProcesses(processes=processes, mount_points=("/", "/kept", "/data", "/run"))


def process(name, *ports, **details):
    return ProcessDetails(names=(name,), ports=ports, **details)


@pytest.mark.parametrize(
    ("system", "processes", "ports"),
    [
        ("redis", [process("redis-server", 6379, 16379)], [6379]),
        ("redis", [process("exporter", 6379), process("redis-server", 7001, 17001)], [7001]),
        ("postgres", [process("haproxy", 5000, 5432, 7000)], [5432, 5000, 7000]),
        ("postgres", [process("python3", 8008), process("postgres")], [5432]),
        ("zookeeper", [process("java", 2182, command=("java", "org.a.QuorumPeerMain"))], [2182]),
    ],
)
def test_the_ports_to_try_are_those_that_the_server_has_open(system, processes, ports):
    assert ports_to_try(system, container(*processes)) == ports


@pytest.mark.parametrize(
    ("system", "server", "folder", "storage"),
    [
        ("redis", process("redis-server", 6379, folder="/tmp"), "/tmp", "container"),
        ("redis", process("redis-server", 6379, folder="/kept/db"), "/kept/db", "volume"),
        ("postgres", process("postgres", 5432, folder="/run/pg"), "/run/pg", "memory"),
        (
            "etcd",
            process("etcd", written_files=("/data/member/snap/db",)),
            "/data/member",
            "anonymous volume",
        ),
        (
            "mongodb",
            process("mongod", written_files=("/kept/mongod.log", "/keptx/journal/WiredTigerLog.01")),
            "/keptx",
            "container",
        ),
    ],
)
def test_a_data_folder_is_where_the_server_writes(system, server, folder, storage):
    (place,) = data_places(system, "db", container(server), typed(INSPECTED, Container), ("/kept",))
    assert (place.folder, place.storage, place.misses_data_key) == (folder, storage, storage != "volume")


@pytest.mark.parametrize(
    ("system", "text", "logins"),
    [
        (
            "postgres",
            "postgresql: {authentication: {superuser: {username: u, password: 007}}}",
            [("u", "007")],
        ),
        ("postgres", "listen_addresses = '*'", []),
        ("redis", '# requirepass old\nrequirepass "a b"\nuser u on >p ~* +@all', [("", "a b"), ("u", "p")]),
        ("nats", 'accounts { A: { users: [{user: a, password: "p q"}] } }', [("a", "p q")]),
        ("nats", "authorization {\n  token: t\n}", [("", "t")]),
    ],
)
def test_a_configuration_file_gives_its_logins(system, text, logins):
    assert list(SYSTEMS[system].logins_in_file(text)) == logins


@pytest.mark.parametrize("seed", range(30))
def test_each_failover_counts_once_although_a_deposed_primary_still_claims_its_role(seed):
    rng, record, members = random.Random(seed), PrimaryRecord(), ["a", "b", "c"]
    primary, truth = "a", []

    def look(claimants, away=""):
        states = {name: MemberState(("",) * (name in claimants)) for name in members if name != away}
        record.add_answers(states, 0.0)

    look({primary})
    for _ in range(10):
        away = rng.choice(members)
        look({primary}, away)
        old = primary
        if away == primary and rng.random() < 0.7:
            primary = rng.choice([name for name in members if name != away])
            truth.append((old, primary))
            look({primary}, away)
        look({old, primary})
        look({primary})
    assert [(failover.old, failover.new) for failover in record.failovers] == truth


def test_a_cluster_with_several_writers_has_no_failovers():
    record, leads = PrimaryRecord(), MemberState(("",))
    for states in ({"a": leads, "b": leads}, {"a": leads}, {"b": leads}):
        record.add_answers(states, 0.0)
    assert (record.has_several_writers, record.failovers) == (True, [])
