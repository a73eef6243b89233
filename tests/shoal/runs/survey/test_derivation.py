"""Which stores the servers of a project form, and which scenario searches them."""

import random

import pytest

from shoal.node.model.gaps import Gap
from shoal.runs.survey.derivation import derive_scenario, describe_survey
from shoal.runs.survey.grouping import group_servers
from shoal.runs.survey.handshakes import Answer
from shoal.runs.survey.inspection import folder_for_volume
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_short_yaml
from shoal.scenario.results.stores import peers_of_members
from shoal.scenario.results.survey import FoundStore, Survey

PATRONI = FoundStore(
    system="postgres",
    members=("pg1", "pg2"),
    coordinators=("etcd", "lb"),
    proxies={"lb": 5000},
    data={"pg1": ("/data",), "pg2": ("/data", "/wal")},
    failover_s=30,
)


def generated_project(rng):
    """Return servers, their calls, and the true (system, members, coordinators) of each store."""
    servers, calls, truth = {}, set(), []

    def add_cluster(prefix, system, parts):
        names = [f"{prefix}-{number}" for number in range(len(parts))]
        servers.update({name: Answer(system, part) for name, part in zip(names, parts, strict=True)})
        for number, name in enumerate(names[1:], start=1):  # a random tree of calls, in any direction
            calls.add(tuple(rng.sample((name, rng.choice(names[:number])), 2)))
        return names

    for number in range(rng.randint(1, 4)):
        system, size = rng.choice(("redis", "mongodb", "postgres", "etcd")), rng.randint(1, 3)
        helpers = rng.randint(0, 2) if system in ("redis", "mongodb") else 0
        names = add_cluster(f"s{number}", system, ["member"] * size + ["coordinator"] * helpers)
        if system == "postgres" and rng.random() < 0.5:
            deciders = add_cluster(f"d{number}", rng.choice(("etcd", "consul")), ["member"] * 3)
            calls.add((rng.choice(names), rng.choice(deciders)))
            names += deciders
        servers[f"proxy-{number}"] = Answer(system, "proxy")
        calls.update({("app", names[0]), (f"proxy-{number}", names[0])})
        truth.append((system, tuple(names[:size]), set(names[size:])))
    return servers, calls, truth


@pytest.mark.parametrize("seed", range(40))
def test_servers_that_talk_to_each_other_form_a_store(seed):
    servers, calls, truth = generated_project(random.Random(seed))
    stores = group_servers(servers, calls)
    assert sorted((store.system, store.members, set(store.coordinators)) for store in stores) == sorted(truth)


def test_the_derived_scenario_is_a_valid_file_with_all_that_was_found():
    text = scenario_to_short_yaml(derive_scenario(Survey(stores=(PATRONI,), others=("app",)), "compose.yaml"))
    assert text.splitlines()[2:] == [
        "compose: compose.yaml",
        "data: {pg1: /data, pg2: [/data, /wal]}",
        "installed: true",
        "traffic:",
        "  - {from: [pg1, pg2], model: set, system: postgres}",
        "  - {from: lb, to: lb, model: set, system: postgres, port: 5000}",
        "chaos:",
        "  - {containers: [pg1, pg2], coordinators: [etcd, lb], without: [crash-point], "
        "every: [15s, 30s], from: 12s, until: 132s}",
        "settle: 1m",
        "may_crash: [app]",
        "may_stay_down: [app]",
    ]
    assert parse(text).chaos[0].coordinators == ("etcd", "lb")


def test_a_program_that_talks_with_several_members_gets_the_faults_of_a_coordinator():
    calls = [("manager", "a"), ("b", "manager"), ("app", "a"), ("a", "b"), ("b", "a")]
    store = FoundStore(system="mysql", members=("a", "b"), peers=(*peers_of_members(("a", "b"), calls),))
    scenario = derive_scenario(Survey(stores=(store,), others=("app", "manager")), "compose.yaml")
    assert scenario.chaos[0].coordinators == ("manager",)


def test_mongodb_is_asked_for_what_its_own_settings_give():
    sharded = FoundStore(system="mongodb", members=("a", "b"), routers=("mongos",), coordinators=("mongos",))
    (workload,) = derive_scenario(Survey(stores=(sharded,)), "compose.yaml").traffic
    assert (workload.source, workload.consistency) == (("mongos",), "default")


def test_the_user_learns_what_was_found_and_what_was_left_out():
    assert [
        *describe_survey(
            Survey(stores=(PATRONI,), others=("app",), gaps=(Gap("dropped", "bus demands TLS"),))
        )
    ] == [
        "Found postgres in pg1 and pg2, with etcd as its coordinator, behind lb:5000.",
        "Not tested: bus demands TLS.",
        "Not judged, because they are no stores that Shoal knows: app.",
    ]


@pytest.mark.parametrize(
    ("folder", "added", "volume"),
    [
        ("/home/postgres/data", ["/home/postgres/data"], "/home/postgres"),
        ("/tmp/nats/jetstream", ["/tmp/nats", "/tmp/nats/jetstream"], "/tmp"),
        ("/default.etcd/member", ["/default.etcd", "/default.etcd/member"], "/default.etcd"),
        ("/var/lib/db", ["/var/lib/db"], "/var/lib/db"),
        ("/data", [], "/data"),
    ],
)
def test_a_data_folder_gets_its_volume_where_the_image_has_an_owner(folder, added, volume):
    assert folder_for_volume(folder, added) == volume
