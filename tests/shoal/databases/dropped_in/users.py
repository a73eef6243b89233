"""Asks each user of records about the two databases beside this file. test_records.py runs it with them."""

import time
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from shoal.databases.catalog import strip_shell_notices
from shoal.databases.credentials import Login
from shoal.databases.processes import ports_to_try
from shoal.docker.api.containers import Config
from shoal.docker.compose.databases import DATA_FOLDERS, declares_server_port, system_of
from shoal.engines.live.refusals import check_scenario_is_playable
from shoal.node.model.processes import ContainerProcesses, ProcessDetails
from shoal.report.remedies import remedies_for
from shoal.runs.ready_clients import logins
from shoal.runs.ready_clients.connection import ServerConnection
from shoal.runs.ready_clients.data_places import data_places
from shoal.runs.ready_clients.settings import ServerSettings
from shoal.runs.survey import servers
from shoal.runs.survey.derivation import derive_scenario
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.results.stores import StoreResult
from shoal.scenario.results.survey import FoundStore, Survey
from shoal.scenario.schema.background import ScenarioClient, ScenarioTraffic
from shoal.scenario.workload_models.base import Request
from shoal.testbed.interface import Unsupported

SPEC = ScenarioTraffic(source="db", system="toydb", model="set")
REPLIES = {7777: (b"toy?", b"toy!"), 6379: (b"*1\r\n$4\r\nROLE\r\n", b"*1\r\n$6\r\nmaster\r\n")}


def scenario(keys):
    return parse(f"title: t\ncompose: c.yaml\nlasts: 1s\ntraffic: [{{from: db, system: toydb, {keys}}}]")


def running(*names, port, **details):
    process = ProcessDetails(names=names, ports=(port,), **details)
    return ContainerProcesses(processes=(process,), mount_points=("/",))


def test_a_scenario_has_its_options():
    assert scenario("model: set, consistency: weak").traffic[0].system == "toydb"
    with pytest.raises(ScenarioError, match="choose from strong, weak"):
        scenario("model: set, consistency: local")


def test_its_missing_library_is_named():
    with pytest.raises(Unsupported, match="needs the Python package toy_library"):
        check_scenario_is_playable(scenario("model: set"), is_guest=True)


def test_a_workload_knows_its_shell():
    assert ScenarioClient(command=("/bin/toysh",)).database_client_preset.echo == "say {mark}"
    assert strip_shell_notices("toy: hello\n7\n") == "7\n"


@pytest.mark.parametrize(
    ("image", "command", "system"),
    [
        ("example.org/toy:1", [], "toydb"),
        ("own", ["start-toy"], "toydb"),
        ("toy", ["toysh"], ""),
        ("eqalpha/keydb", [], "keydb"),
        ("own", ["keydb-server"], "keydb"),
        ("redis:8", [], "redis"),
        ("own", ["redis-server"], "redis"),
    ],
)
def test_a_compose_file_shows_its_servers(image, command, system):
    assert system_of({"image": image, "command": command}) == system


def test_a_compose_file_shows_its_port_and_its_data():
    assert declares_server_port({"expose": ["7777"]})
    assert "/var/lib/toy" in DATA_FOLDERS


@pytest.mark.parametrize(("system", "program"), [("redis", "keydb-server"), ("keydb", "redis-server")])
def test_the_clients_of_a_family_take_each_others_servers(system, program):
    processes = (*running(program, port=7001).processes, *running("exporter", port=6379).processes)
    assert ports_to_try(system, ContainerProcesses(processes=processes)) == [7001]


async def test_a_survey_finds_its_stores(monkeypatch):
    containers = {
        "toy": running("toyd", port=7777),
        "fork": running("keydb-server", "redis-server", port=6379),
        "proxy": running("haproxy", port=6379),
        "old": running("redis-server", port=6379),
        "new": running("keydb-server", port=6379),
    }
    contact = partial(SimpleNamespace, is_lookup_only=False, is_sharing_only=False)
    contacts = [contact(caller="proxy", callee="fork"), contact(caller="new", callee="old")]
    testbed = Mock(read_container_output=AsyncMock(return_value=Mock(contacts=contacts)))

    def exchange(probe, request, _is_whole):
        known, reply = REPLIES[probe.port]
        return reply if request == known else b""

    monkeypatch.setattr(servers, "read_processes", AsyncMock(side_effect=lambda _, name: containers[name]))
    monkeypatch.setattr(servers.PortProbe, "_exchange", exchange)
    finder = servers.ServerFinder(testbed, Mock(containers=dict.fromkeys(containers, Mock())), print)
    stores = {store.members: store.system for store in await finder.look()}
    assert stores == {("toy",): "toydb", ("fork",): "keydb", ("new", "old"): "redis"}
    assert finder.servers["proxy"].part == "proxy"


def test_a_derived_scenario_has_its_consistency():
    survey = Survey(stores=(FoundStore(system="toydb", members=("db",)),))
    assert derive_scenario(survey, "c.yaml").traffic[0].consistency == "weak"


def test_its_data_folder_is_found(monkeypatch):
    monkeypatch.setattr("shoal.runs.ready_clients.data_places.storage_at", lambda *_: "container")
    (place,) = data_places("toydb", "db", running("toyd", port=7777, written_files=("/d/toy.log",)), None, ())
    assert place.folder == "/d"


async def test_its_logins_are_found(monkeypatch):
    settings = ServerSettings(Config(env=("TOY_SECRET=a", "TOY_CONFIGURATION=b")), AsyncMock())
    monkeypatch.setattr(logins, "read_server_settings", AsyncMock(return_value=settings))
    found = await logins.find_logins(SPEC, "db", Mock(found_passwords={}))
    assert found[:2] == [Login("kid", "a"), Login("parent", "b")]


async def test_a_ready_client_uses_its_driver():
    testbed = Mock(now=time.monotonic, sleep_until=AsyncMock())
    connection = ServerConnection(SPEC, "db", Login(), testbed, Mock(containers={"db": Mock()}))
    await connection.call(lambda session: session.write("s", 0, Request("add", 7)), 60)
    result = await connection.call(lambda session: session.read("s", 0, may_lag=False), 60)
    connection.disconnect()
    assert result.value == (7,)


def test_a_report_has_its_remedy():
    store = StoreResult(system="toydb", consistency="weak", members=("db",), settings={"db": {"sync": "off"}})
    assert remedies_for(store, {"crash"}, {"db"}) == ["Turn sync on, which is off."]
