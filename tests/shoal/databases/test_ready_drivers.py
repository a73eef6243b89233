"""Single sessions of the ready clients, against real servers on the loopback interface."""

import contextlib
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from shoal.cluster.live.etcd_binary import find_binary
from shoal.databases.credentials import Login
from shoal.databases.drivers import etcd, mongodb, mysql, nats, postgres, zookeeper
from shoal.databases.session import AccessDenied, NoEffect, Tunnels
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload_models.base import Request
from tests.node.calls.test_real_drivers import HOST, postgresql, run, serving  # noqa: F401 - a fixture
from tests.support.choice import for_releases
from tests.support.loopback_tunnels import connect_on_loopback
from tests.support.session import need_command
from tests.support.waiting import wait_until
from tests.tools.real_bugs.table import CLUSTERS

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


@contextlib.contextmanager
def connected(kind, port, *login, members=("db",)):
    system = kind.__module__.rpartition(".")[2]
    spec = ScenarioTraffic(source=members, system=system, model="cas-register", port=port)
    tunnels = Tunnels(lambda tunnel, *_: connect_on_loopback(tunnel, HOST, port), spec)
    session = kind(spec, Login(*login), tunnels)
    session.timeout_s = 30
    try:
        session.connect()
        yield session
    finally:
        session.tunnels.cut()
        with contextlib.suppress(Exception):
            session.cleanup.close()
        tunnels.close()


def test_postgres_leaves_no_setting_in_its_session(postgresql):  # noqa: F811
    with connected(postgres.PostgresSession, postgresql[0], "root", "", "postgres") as session:
        session.create_store("s")
        for function in ("begin", "commit"):
            session.write("s", 0, Request(function))
            assert session.execute("show transaction_isolation").rows == [["serializable"]]
        assert session._connection.run("show transaction_isolation") == [["read committed"]]
        assert session._connection.run("show synchronous_commit") == [["on"]]


def test_postgres_is_no_primary_once_its_session_has_ended(postgresql):  # noqa: F811
    port, sql = postgresql
    with connected(postgres.PostgresSession, port, "root", "", "postgres") as session:
        assert session.leads_store("s")
        sql("select pg_terminate_backend(pid, 5000) from pg_stat_activity where application_name = 'shoal'")
        with pytest.raises((*session.fault_errors, OSError)):
            session.leads_store("s")


def test_postgres_holds_writes_back_while_many_wait_for_a_standby(postgresql, monkeypatch):  # noqa: F811
    port, sql = postgresql
    monkeypatch.setattr(postgres, "WAITING_MAX", 1, raising=False)

    def require_standby(name):
        sql(f"alter system set synchronous_standby_names = '{name}'")
        sql("select pg_reload_conf(), pg_sleep(1)")

    def write(key):
        with connected(postgres.PostgresSession, port, "root", "", "postgres") as session:
            session.write("waits", key, Request("write", 1))

    sql("create table waits (k bigint primary key, v bigint)")
    require_standby("absent")
    with ThreadPoolExecutor() as threads:
        try:
            threads.submit(write, 1)
            wait_until(lambda: "SyncRep" in sql("select wait_event from pg_stat_activity"))
            assert isinstance(threads.submit(write, 2).exception(10), NoEffect)
        finally:
            require_standby("")
    write(3)


def test_mysql_does_not_guess_the_role_of_one_of_several_members(tmp_path):
    build = CLUSTERS["mysql"].folder()
    server = ["env", f"LD_LIBRARY_PATH={build}", build / "mysqld", "--no-defaults", "--user=root"]
    server += [f"--datadir={tmp_path}/db", "--socket=socket", "--mysqlx=off", f"--bind-address={HOST}"]
    (tmp_path / "first.sql").write_text("create database d; create user u; grant all on d.* to u;")
    run(*server, "--initialize-insecure")
    with serving(*server, "--port=PORT", f"--init-file={tmp_path}/first.sql") as port:
        with connected(mysql.MysqlSession, port, "u", "", "d") as alone:
            alone.create_store("s")
        with (
            connected(mysql.MysqlSession, port, "u", "", "d", members=("a", "b")) as member,
            pytest.raises(AccessDenied, match="the source is not known"),
        ):
            member.has_store("s")


@pytest.mark.parametrize("last_operation", ["read", "write"])
@pytest.mark.parametrize("attempt", [0, *for_releases([1, 2])])  # the kill races with the journal
def test_a_value_from_a_single_mongodb_survives_a_kill(tmp_path, last_operation, attempt):
    build = CLUSTERS["mongodb"].folder()
    server = ["env", f"LD_LIBRARY_PATH={build}", build / "mongod", "--dbpath", tmp_path, "--nounixsocket"]
    server += ["--bind_ip", HOST, "--port", "PORT", "--journalCommitInterval", 500]
    with serving(*server) as port, connected(mongodb.MongodbSession, port) as session:
        session.create_store("s")
        session.write("s", 0, Request("write", 1))
        process = int((tmp_path / "mongod.lock").read_text())
        if last_operation == "write":
            session.write("s", 0, Request("write", 2))
        else:
            session._database.s.update_one({"_id": 0}, {"$set": {"v": 2}})  # it is not in the journal yet
            assert session.read("s", 0, may_lag=False) == 2
        os.kill(process, signal.SIGKILL)
    with serving(*server) as port, connected(mongodb.MongodbSession, port) as session:
        session._database.command("profile", 2)
        assert session.read("s", 0, may_lag=False) == 2
        assert session._database.system.profile.find_one({"op": "query"})["command"]["maxTimeMS"]


@pytest.mark.parametrize(("subject", "code"), [("$JS.API.STREAM.MSG.GET.s", 10037), ("s.0", 10164)])
def test_nats_tells_an_error_from_an_empty_register(tmp_path, subject, code):
    server = CLUSTERS["nats"].folder() / "nats-server", "-js", "-sd", tmp_path, "-a", HOST, "-p", "PORT"
    with serving(*server) as port, connected(nats.NatsSession, port) as session:
        session.create_store("s")
        session.write("s", 0, Request("write", 1))
        assert session.read("s", 1, may_lag=False) is None
        ask = session._client.request
        refuse = AsyncMock(
            return_value=SimpleNamespace(data=json.dumps({"error": {"err_code": code}}).encode())
        )
        session._client.request = lambda to, *rest, **keys: (refuse if to == subject else ask)(
            to, *rest, **keys
        )
        with pytest.raises(NoEffect):
            session.write("s", 0, Request("cas", (1, 2)))
        with contextlib.suppress(NoEffect):
            assert session.read("s", 0, may_lag=False) == 1


def test_etcd_needs_no_password_while_authentication_is_off(tmp_path):
    urls = [f"--{kind}-client-urls=http://{HOST}:PORT" for kind in ("listen", "advertise")]
    with (
        serving(find_binary(), *urls, f"--listen-peer-urls=http://{HOST}:0", cwd=tmp_path) as port,
        connected(etcd.EtcdSession, port, "root", "unused") as session,
    ):
        assert not session.has_store("s")


@pytest.mark.release
def test_an_idle_session_of_zookeeper_stays_open(tmp_path):
    settings = f"dataDir=data clientPortAddress={HOST} clientPort=PORT tickTime=200 admin.enableServer=false"
    java = need_command("java", "default-jre-headless"), "-cp", CLUSTERS["zookeeper"].folder() / "*"
    main = "org.apache.zookeeper.server.ZooKeeperServerMain"
    script = f'printf "%s\\n" {settings} >zoo.cfg; exec "$@" {main} zoo.cfg'
    with serving("sh", "-c", script, "sh", *java, cwd=tmp_path) as port, contextlib.ExitStack() as opened:

        def try_to_connect():
            with contextlib.suppress(ConnectionError):
                return opened.enter_context(connected(zookeeper.ZookeeperSession, port))

        wait_until(try_to_connect)
        session = try_to_connect()
        time.sleep(6)  # a session lasts 20 ticks
        assert not session.has_store("s")
