"""Preparation finds a login for each member, and a store that all of them see. The servers are fakes."""

import asyncio
import io
import tarfile
import time
from dataclasses import astuple, dataclass, field
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest

from shoal.databases.session import AccessDenied, LoginUnusable, NotPrimary, Session
from shoal.docker.api.containers import Config, Container
from shoal.docker.api.errors import EngineApiError
from shoal.engines.guest.messages import KernelStatus, Played
from shoal.engines.guest.outcome import result_of
from shoal.runs.ready_clients import access, connection, preparation
from shoal.scenario.results.result import Result
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.machine.timeouts import LoadAdjustedClock
from shoal.system.masking.known import known_secrets
from shoal.testbed.interface import StepFailed, Unsupported
from shoal.testbed.response import Response
from shoal.web.runs import RunRecording

IN_FILE = "marmalade7"


@dataclass
class Server:
    variables: str = ""
    command: tuple[str, ...] = ()
    accepts: tuple[str, str] | None = None
    is_primary: bool = True
    misses: str = ""
    refusals: int = 0
    errors: list[Exception] = field(default_factory=list)
    """What the next attempts to create a store raise."""
    delay: int = 0
    """How often it does not yet see a store that exists."""


@dataclass
class Cluster:
    """Stands in for the Docker client and for the connections."""

    containers: dict[str, Server] = field(default_factory=dict)
    stores: set = field(default_factory=set)
    found_passwords: dict = field(default_factory=dict)
    unused_stores = ()

    def prepare(self, system, *servers, **options):
        self.containers = {f"n{number}": server for number, server in enumerate(servers)}
        spec = ScenarioTraffic(source=tuple(self.containers), system=system, model="set", **options)
        testbed = SimpleNamespace(now=time.monotonic, sleep_until=lambda _: asyncio.sleep(0.001))
        return asyncio.run(preparation.take_store(spec, testbed, self))

    def logins(self, system, *servers):
        return [astuple(login) for login in self.prepare(system, *servers).logins.values()]

    async def inspect(self, name):
        server = self.containers[name]
        return Container(config=Config(env=server.variables.split(), cmd=server.command))

    try_inspect = inspect

    async def send_to_host_of(self, _name, call):
        path = call.path
        member, archive = tarfile.TarInfo("pw"), io.BytesIO()
        member.size = len(IN_FILE) + 1
        if path.endswith("=/folder/pw"):
            member.type = tarfile.DIRTYPE
        with tarfile.open(fileobj=archive, mode="w") as packed:
            packed.addfile(member, io.BytesIO(f"{IN_FILE}\n".encode()))
        return call.result_of(Response(200 if path.endswith("/pw") else 404, archive.getvalue()))

    def connect(self, spec, name, login, *_):
        server = self.containers[name]

        def has_store(store):
            if server.refusals:
                server.refusals -= 1
                raise ConnectionRefusedError
            if server.accepts not in (None, (login.user, login.password)):
                raise AccessDenied
            exists = (login.database, store) in self.stores and store != server.misses
            server.delay -= exists
            return exists and server.delay < 0

        def create_store(store):
            has_store(store)
            if server.errors:
                raise server.errors.pop(0)
            if not server.is_primary:
                raise NotPrimary
            for other in self.containers.values():
                other.misses = store if other.refusals else other.misses
            self.stores.add((login.database, store))

        async def call(work, _timeout_s):
            methods = {"has_store": has_store, "create_store": create_store, "describe_error": repr}
            session = SimpleNamespace(spec=spec, login=login, fault_errors=(), shards=(), **methods)
            session.require_store = partial(Session.require_store, session)
            return connection._attempt(work, session)

        return Mock(call=call)


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr(access, "ServerConnection", (cluster := Cluster()).connect)
    for name, seconds in {"START_S": 2.0, "DENIED_S": 0.0, "ARRIVAL_S": 0.0}.items():
        monkeypatch.setattr(preparation, name, seconds, raising=False)
    return cluster


@pytest.mark.parametrize(
    ("script", "password"),
    [
        ('redis-server --requirepass "$(cat /pw)"', IN_FILE),
        ("redis-server --requirepass $(< $F); true", IN_FILE),
        ('# it\'s a file\nexport Q="$(cat "$F")"\nredis-server --requirepass \\\n "$Q"', IN_FILE),
        ('redis-server --requirepass "${P:?is not set}"', "pw"),
        ("redis-server --requirepass ${Q:-a}$P", "apw"),
        ("redis-server --requirepass 'a$P'\\$", "a$P$"),
        ('redis-server --requirepass "a$(vault read)"', "spare"),
        ("Q=$Q; redis-server --requirepass $Q$(cat /missing)", "spare"),
    ],
)
def test_a_password_is_expanded_as_by_the_shell(cluster, script, password):
    server = Server("P=pw F=/pw REDIS_PASSWORD=spare", ("sh", "-c", script))
    assert cluster.logins("redis", server) == [("", password, "")]


@pytest.mark.parametrize(
    ("system", "server", "login"),
    [
        ("redis", Server(command=("--requirepass p=$w",)), ":p=$w:"),
        ("redis", Server("VALKEY_PASSWORD=p"), ":p:"),
        ("nats", Server(command=("-js", "-user", "u", "-pass=p")), "u:p:"),
        ("mysql", Server("MYSQL_ALLOW_EMPTY_PASSWORD=1 MYSQL_USER=u MYSQL_PASSWORD=p"), "root::"),
        (
            "mysql",
            Server("MYSQL_RANDOM_ROOT_PASSWORD=1 MYSQL_ROOT_PASSWORD=r MYSQL_USER=u MYSQL_PASSWORD=p"),
            "u:p:",
        ),
        ("postgres", Server("PGUSER=u", accepts=("u", "")), "u::u"),
        ("postgres", Server("POSTGRESQL_USERNAME=u POSTGRESQL_PASSWORD=p POSTGRESQL_DATABASE=d"), "u:p:d"),
        ("mongodb", Server("MONGODB_ROOT_PASSWORD=p"), "root:p:"),
    ],
)
def test_the_login_of_an_image_is_found(cluster, system, server, login):
    assert cluster.logins(system, server) == [tuple(login.split(":"))]


def test_a_standby_gets_the_login_of_its_primary(cluster):
    standby = Server("PGUSER=replicator PGPASSWORD=r", is_primary=False)
    primary = Server("POSTGRES_USER=u POSTGRES_PASSWORD=p")
    assert cluster.logins("postgres", standby, primary) == [("u", "p", "u")] * 2


def test_a_replica_with_its_own_password_gets_the_database_of_its_source(cluster):
    source = Server("MYSQL_ROOT_PASSWORD=p MYSQL_DATABASE=d")
    replica = Server("MYSQL_ROOT_PASSWORD=r", accepts=("root", "r"), is_primary=False)
    assert cluster.logins("mysql", source, replica) == [("root", "p", "d"), ("root", "r", "d")]


def test_the_elected_member_needs_no_variables(cluster):
    first = Server("MONGO_INITDB_ROOT_USERNAME=u MONGO_INITDB_ROOT_PASSWORD=p", is_primary=False)
    assert cluster.logins("mongodb", first, Server(accepts=("u", "p"))) == [("u", "p", "")] * 2


def test_the_store_waits_for_the_last_member(cluster):
    assert cluster.prepare("mysql", Server(), Server(refusals=3)).name == "shoal_set_1"


def test_a_store_that_does_not_arrive_is_replaced(cluster):
    assert cluster.prepare("mysql", Server(), Server(misses="shoal_set_1")).name == "shoal_set_2"


@pytest.mark.parametrize("given", [{}, {"password": "x"}, {"user": "u", "password": "x"}])
def test_a_rejected_guess_is_undecided(cluster, given):
    with pytest.raises(StepFailed, match="rejects its client") as raised:
        cluster.prepare("mysql", Server(accepts=("u", "p")), **given)
    assert raised.value.facts.is_unknown == ("user" not in given)


def test_the_host_masks_a_password_that_its_guest_has_found(cluster):
    cluster.prepare("redis", Server(command=("sh", "-c", "redis-server --requirepass `cat /pw`")))
    run = Result(title="t", world="guest", seed=0), KernelStatus("", 0, 0, 0, ""), RunRecording().printed
    played = Played(*run, 0.0, 0.0, 0.0, (), passwords=tuple(cluster.found_passwords.items()))
    known_secrets.clear()
    received = msgspec.msgpack.decode(msgspec.msgpack.encode(played), type=Played)
    result_of(received, (), Mock(date=0, is_fast=True))
    assert known_secrets.mask_text(IN_FILE) == "<secret:n0/requirepass>"


def test_a_password_is_read_from_the_file_that_a_variable_names(cluster):
    assert cluster.logins("mysql", Server("MYSQL_ROOT_PASSWORD_FILE=/pw")) == [("root", IN_FILE, "")]
    assert cluster.logins("mysql", Server("MYSQL_ROOT_PASSWORD_FILE=/folder/pw")) == [("root", "", "")]


def test_a_long_election_does_not_count_as_a_rejection(cluster, monkeypatch):
    server = Server(errors=[NotPrimary()] * 9 + [AccessDenied()])
    monkeypatch.setattr(LoadAdjustedClock, "now", lambda _: -len(server.errors))  # a second for each attempt
    monkeypatch.setattr(preparation, "START_S", 60.0)
    monkeypatch.setattr(preparation, "DENIED_S", 5.0)
    assert cluster.prepare("mysql", server).name == "shoal_set_1"


def test_a_store_that_arrives_late_is_kept(cluster, monkeypatch):
    monkeypatch.setattr(preparation, "ARRIVAL_S", 60.0)
    assert cluster.prepare("mysql", Server(), Server(delay=2)).name == "shoal_set_1"


@pytest.mark.parametrize(
    ("server", "said", "is_unknown"),
    [
        (Server(refusals=1), "mysql is not ready after 0 s", False),
        (Server(errors=[Unsupported("too old")]), "too old", True),
        (Server(errors=[LoginUnusable("no such database")]), "or its `database`", True),
    ],
)
def test_only_a_server_that_never_serves_fails_the_run(cluster, monkeypatch, server, said, is_unknown):
    monkeypatch.setattr(preparation, "START_S", 0.0)
    with pytest.raises(StepFailed, match=said) as raised:
        cluster.prepare("mysql", server)
    assert raised.value.facts.is_unknown == is_unknown


def test_settings_that_cannot_be_read_make_the_run_undecided(cluster):
    cluster.inspect = AsyncMock(side_effect=EngineApiError("no store", 500))
    with pytest.raises(StepFailed, match="the settings of n0 cannot be read") as raised:
        cluster.prepare("mysql", Server())
    assert raised.value.facts.is_unknown


def test_each_workload_takes_the_store_that_was_prepared_for_it(cluster):
    other, own = cluster.prepare("redis", Server()), cluster.prepare("mysql", Server())
    cluster.unused_stores = [other, own]
    assert cluster.prepare("mysql", Server()) is own
    assert cluster.unused_stores == [other]
