"""Each ready client reads, writes and meets failures with one real server, without a cluster.

tests/e2e/test_other_releases.py repeats these tests with the oldest drivers.
"""

import asyncio
import contextlib
import signal
import time
from types import SimpleNamespace

import pytest

from shoal.databases.catalog import HTTP, SYSTEMS
from shoal.databases.credentials import Login
from shoal.databases.session import AccessDenied, Conflict, NoEffect, NotPrimary, OtherValue, Unconfirmed
from shoal.judge import Outcome
from shoal.runs.ready_clients import connection
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload_models.base import Request
from tests.support.loopback_tunnels import connect_on_loopback
from tests.support.ready_servers import BUILDS, LOGINS, PASSWORD, running_server
from tests.support.waiting import TIMEOUT_S, until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

WRITES_AND_READS = {
    "set": ([("add", 1), ("add", 2)], [(1, 2)]),
    "register": ([("write", 1), ("write", 2)], [2]),
    "cas-register": ([("write", 1), ("cas", (1, 2))], [2]),
    "counter": ([("add", 1), ("add", 1)], [2]),
    "queue": ([("enqueue", 1), ("enqueue", 2)], [1, 2, None]),
    "log": ([("append", 1), ("append", 2)], [(1, 2)]),
    "list-append": ([("begin", None), ("append", 1), ("append", 2), ("commit", None)], [(1, 2)]),
}


class Client(connection.ServerConnection):
    """Connects straight to a server, and has a store of its own."""

    def __init__(self, server, model="cas-register", consistency="", login=None):
        spec = ScenarioTraffic(
            source=("db",),
            system=server.system,
            model=model,
            consistency=consistency,
            to=server.host,
            port=server.port,
        )
        testbed = SimpleNamespace(
            now=time.monotonic,
            sleep_until=lambda moment: asyncio.sleep(moment - time.monotonic()),
            connect_tunnel=lambda _node, _container, *where: connect_on_loopback(*where),
        )
        docker = SimpleNamespace(containers={"db": SimpleNamespace(node="node-1")})
        super().__init__(spec, "db", login or LOGINS.get(server.system, Login()), testbed, docker)
        self.store = f"shoal_{model}_{consistency}".replace("-", "_")

    async def do(self, work):
        result = await self.call(work, TIMEOUT_S)
        assert result.outcome is Outcome.OK, result.said
        return result.value

    async def create_store(self):
        """Wait until the server serves, as a run does."""
        async with asyncio.timeout(TIMEOUT_S):
            while (await self.call(lambda session: session.create_store(self.store), 10)).error:
                await asyncio.sleep(0.1)
        assert await self.do(lambda session: (session.has_store(self.store), session.has_store("other"))) == (
            True,
            False,
        )

    async def read(self):
        return await self.do(lambda session: session.read(self.store, 0, may_lag=False))

    async def write(self, function, argument=None, timeout_s=TIMEOUT_S):
        request = Request(function, argument)
        return await self.call(lambda session: session.write(self.store, 0, request), timeout_s)


@pytest.fixture
def connect():
    with contextlib.ExitStack() as opened:

        def connect(*arguments, **options):
            opened.callback((client := Client(*arguments, **options)).disconnect)
            return client

        yield connect


def kind_of(result):
    return result.outcome, type(result.error)


async def check_models(server, connect):
    offers = SYSTEMS[server.system]
    choices = [(model, "") for model in offers.models]
    choices += [("register", weaker) for weaker in offers.consistencies[1:] if weaker != "wait"]
    for model, consistency in choices:
        client, (writes, reads) = connect(server, model, consistency), WRITES_AND_READS[model]
        await client.create_store()
        assert not await client.read()
        for write in writes:
            result = await client.write(*write)
            assert result.outcome is Outcome.OK, (model, consistency, result.said)
        for expected in reads:
            value = await client.read()
            assert (tuple(sorted(value)) if model == "set" else value) == expected, (model, consistency)
        client.disconnect()


async def check_conflict_of_transactions(server, connect):
    """Both read the register, and then write it. The server must roll one of them back."""
    clients = [connect(server), connect(server)]
    for client in clients:
        await client.write("begin")
        await client.read()

    async def write_and_end(client):
        result = await client.write("write", 2)
        assert (await client.write("rollback" if result.error else "commit")).outcome is Outcome.OK
        return kind_of(result)

    results = await asyncio.gather(*map(write_and_end, clients))
    assert set(results) == {(Outcome.OK, type(None)), (Outcome.FAILED, Conflict)}


async def check_refusals_of_redis(server, connect):
    client = connect(server)

    async def send(*command):
        await client.do(lambda session: session._call("", command))

    waiting = connect(server, "register", "wait")
    assert kind_of(await waiting.write("write", 1, timeout_s=2)) == (Outcome.UNKNOWN, Unconfirmed)
    for setting in ("maxmemory", "min-replicas-to-write"):
        await send("CONFIG", "SET", setting, 1)
        assert kind_of(await client.write("write", 3)) == (Outcome.FAILED, NoEffect)
        await send("CONFIG", "SET", setting, 0)
    await send("REPLICAOF", server.host, server.port)
    assert kind_of(await client.write("write", 3)) == (Outcome.FAILED, NotPrimary)
    await send("REPLICAOF", "NO", "ONE")


@pytest.mark.parametrize(
    "system", [name for name in SYSTEMS if name != HTTP and (name in BUILDS or not SYSTEMS[name].fork_of)]
)
async def test_a_client_tells_confirmed_failed_and_unknown_operations_apart(system, connect, tmp_path):
    with running_server(system, tmp_path) as server:
        await check_models(server, connect)

        if system in LOGINS or system == "mongodb":
            user = LOGINS.get(system, Login("shop")).user
            stranger = connect(server, login=Login(user, "wrong", "shop"))
            assert kind_of(await stranger.write("write", 3)) == (Outcome.FAILED, AccessDenied)
        if system == "redis":
            anonymous = connect(server, login=Login())
            assert kind_of(await anonymous.write("write", 3)) == (Outcome.FAILED, AccessDenied)
            await check_refusals_of_redis(server, connect)
        if "list-append" in SYSTEMS[system].models:
            await check_conflict_of_transactions(server, connect)

        patient, impatient = connect(server), connect(server)
        assert kind_of(await patient.write("cas", (1, 3))) == (Outcome.FAILED, OtherValue)
        assert await impatient.read() == 2, "no failed write has had an effect"

        while not server.is_stopped():
            server.send_signal(signal.SIGSTOP)
            await asyncio.sleep(0.01)
        open_write = asyncio.ensure_future(patient.write("write", 4))
        assert (await impatient.write("write", 5, timeout_s=0.5)).outcome is Outcome.UNKNOWN
        assert not open_write.done()

        server.send_signal(signal.SIGKILL)
        broken = await open_write
        assert broken.outcome is Outcome.UNKNOWN
        assert not isinstance(broken.error, TimeoutError | Unconfirmed), "the driver has seen the end"
        await until(lambda: not server.is_listening())
        assert (await patient.write("write", 6, timeout_s=2)).outcome is Outcome.FAILED


async def test_the_client_of_redis_follows_a_key_to_its_primary(connect, tmp_path):
    options = "--cluster-enabled", "yes", "--cluster-port"
    with contextlib.ExitStack() as servers:
        members = []
        for name, port in (("owner", "16381"), ("other", "16382")):
            members.append(servers.enter_context(running_server("redis", tmp_path / name, *options, port)))
        owner, other = (connect(member, login=Login("default", PASSWORD)) for member in members)
        assert kind_of(await other.write("write", 1)) == (Outcome.FAILED, NoEffect), "the cluster is down"

        for client, member in zip((owner, other), members, strict=True):
            announce = "CONFIG", "SET", "cluster-announce-ip", member.host
            await client.do(lambda session, command=announce: session._call("", command))
        await owner.do(lambda session: session._call("", ("CLUSTER", "ADDSLOTSRANGE", 0, 16383)))
        meet = "CLUSTER", "MEET", members[0].host, members[0].port, 16381
        await other.do(lambda session: session._call("", meet))
        await other.create_store()
        assert (await other.write("write", 7)).outcome is Outcome.OK
        shards = await other.do(lambda session: session.shards)  # a run gives them to all its clients
        await owner.do(lambda session: setattr(session, "shards", shards))
        assert await owner.read() == 7
