"""A scenario with a ready client is validated, keeps its password secret, and is suggested."""

import subprocess
import sys

import pytest

import shoal
from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.engines.live.refusals import check_scenario_is_playable
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.files.secret_references import with_secret_references
from shoal.scripting.session import Refused
from shoal.testbed.interface import Unsupported

HEAD = "title: t\ncontainers: {db: {image: redis, on: node-1}}\nlasts: 1s\n"


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ("system: kafka, model: set", "zookeeper"),
        ("system: etcd", "needs a model: choose from set, register, cas-register"),
        ("system: etcd, model: queue", "has no model queue"),
        ("system: etcd, model: set, consistency: stale", "choose from linearizable, serializable"),
        ("system: etcd, model: set, database: x", "has no database"),
        ("system: etcd, model: set, port: 0", "port"),
        ("system: etcd, model: set, to: 'db:2379'", "its port in port"),
        ("system: etcd, model: set, read: [cat]", 'leave out either "read" or "system"'),
        ("to: db, password: x", "belongs to a ready client: add system"),
    ],
)
def test_a_wrong_option_is_refused_with_advice(keys, message):
    with pytest.raises(ScenarioError, match=message):
        parse(f"{HEAD}traffic: [{{from: db, {keys}}}]")


def test_a_saved_scenario_has_no_password(tmp_path):
    file = tmp_path / "s.yaml"
    file.write_text(f"{HEAD}traffic: [{{from: db, system: redis, model: set, password: marmalade7}}]")
    assert with_secret_references(load(file)).traffic[0].password == "<secret:REDIS_CLIENT_PASSWORD>"


def test_the_simulator_names_the_engine_that_has_ready_clients():
    with shoal.simulated(nodes=1) as swarm, pytest.raises(Refused, match=r"use shoal\.live\(\)"):
        swarm.workload("set", [swarm.run("db")], system="redis")


@pytest.mark.slow
@pytest.mark.long
def test_check_suggests_a_client_for_each_untested_server(tmp_path):
    (tmp_path / "compose.yaml").write_text("""
        services:
          etcd1: {image: "quay.io/coreos/etcd:v3.5.17"}
          etcd2: {image: own, command: [/opt/etcd]}
          backup: {image: "postgres:15", command: [pg_dump]}
          sentinel: {image: "redis:7", command: [redis-server, s.conf, --sentinel]}
          tested: {image: "mongo:7"}
          init: {image: "quay.io/coreos/etcd:v3.5.17", entrypoint: [bash, /add-users.sh]}
          seed: {image: "mysql:8", command: [sh, -c, "until mysqladmin ping; do sleep 1; done"]}
    """)
    (tmp_path / "s.yaml").write_text(
        "compose: compose.yaml\ntraffic: [{system: mongodb, model: set, from: tested}]\nlasts: 1s"
    )
    command = sys.executable, "-m", "shoal", "scenario", "check", "s.yaml"
    assert subprocess.check_output(command, cwd=tmp_path, text=True).splitlines()[1:] == [
        "s.yaml: Shoal has a ready client for etcd. To use it, add to traffic (one entry for each cluster): "
        "{system: etcd, model: set, from: [etcd1, etcd2]}"
    ]


@pytest.mark.parametrize("system", [name for name in SYSTEMS if name != HTTP])
def test_a_missing_driver_is_named_before_anything_starts(system, monkeypatch):
    scenario = parse(
        f"title: t\ncompose: c.yaml\nlasts: 1s\ntraffic: [{{system: {system}, model: set, from: db}}]"
    )
    check_scenario_is_playable(scenario, is_guest=True)
    monkeypatch.setitem(sys.modules, SYSTEMS[system].library, None)
    with pytest.raises(Unsupported, match=f"{system} needs the Python package .*make runtime"):
        check_scenario_is_playable(scenario, is_guest=True)
