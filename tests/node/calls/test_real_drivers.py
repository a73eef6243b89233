"""Real drivers call real servers through a relay. With RECORD_CALLS=1, this rewrites recordings/."""

import asyncio
import itertools
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import grpc
import pytest

from shoal.node.calls.events import ReplyBegan, RequestBegan
from shoal.node.calls.reader import ConnectionReader
from tests.node.calls.replay import check_truth, feed, save
from tests.node.calls.truth import DRIVERS
from tests.support.choice import by_suite
from tests.support.compilers import go_program
from tests.support.debian import Release, cache
from tests.support.session import need_command
from tests.support.waiting import wait_until
from tests.tools.yardstick.table import MONGODB

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
HOST = "127.0.0.1"
PROGRAMS = Path(__file__).parent / "drivers"
PYPI = ["psycopg[binary]", "asyncpg", "pg8000", "PyMySQL", "mysql-connector-python", "redis", "pymongo<4.14"]
NPM = ["pg", "mysql2", "ioredis", "@grpc/grpc-js", "mongodb@6"]
DEBIAN = [f"golang-github-{name}-dev" for name in ("jackc-pgx-v4", "go-sql-driver-mysql", "gomodule-redigo")]
SERVERS = {
    "PostgreSQL": "postgresql",
    "MySQL": "mariadb",
    "Redis": "redis",
    "MongoDB": "mongod",
    "gRPC": "grpc_server",
}
NEW_TABLE = "DROP TABLE IF EXISTS notes; CREATE TABLE notes (id int PRIMARY KEY, body text)"


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout.strip()


def install(command, packages):
    inputs = " ".join([sys.version, *packages])  # pip chooses wheels and dependencies by Python's version
    folder = cache() / "drivers" / f"{zlib.crc32(inputs.encode()):08x}"
    if not (folder / "ready").exists():
        run(*command, folder, *packages)
        (folder / "ready").touch()
    return folder


@pytest.fixture(scope="module")
def python():
    folder = install([sys.executable, "-m", "pip", "install", "--quiet", "--target"], PYPI)
    return ["env", f"PYTHONPATH={folder}", sys.executable, PROGRAMS / "calls.py"]


@pytest.fixture(scope="module")
def node():
    folder = install(
        [need_command("npm", "npm"), "install", "--no-audit", "--ignore-scripts", "--prefix"], NPM
    )
    return ["env", f"NODE_PATH={folder}/node_modules", "node", PROGRAMS / "calls.js"]


@pytest.fixture(scope="module")
def go(tmp_path_factory):
    folder = tmp_path_factory.mktemp("go")
    source = folder / "src/calls"
    source.mkdir(parents=True)
    shutil.copy(PROGRAMS / "calls.go", source)
    (source / "go.mod").write_text("module calls\n")  # without it, Go does not find imports that end in /v4
    libraries = cache() / "drivers" / "+".join(DEBIAN)
    if not (libraries / "ready").exists():
        Release(tmp_path_factory.mktemp("apt"), "trixie").download(DEBIAN, libraries, left_out=())
    settings = {"GOPATH": f"{folder}:{libraries}/usr/share/gocode", "GO111MODULE": "off", "CGO_ENABLED": "0"}
    run(go_program(), "build", cwd=source, env=os.environ | settings)
    return [source / "calls"]


@contextmanager
def serving(*command, **options):
    """Run a server, and yield the port that has replaced PORT in its command."""
    with socket.create_server((HOST, 0)) as free:
        port = free.getsockname()[1]

    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex((HOST, port)) == 0

    with subprocess.Popen([str(word).replace("PORT", str(port)) for word in command], **options) as process:
        try:
            wait_until(is_listening)
            yield port
        finally:
            process.terminate()


@pytest.fixture(scope="module")
def postgresql():
    found = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    programs = Path(found or need_command("initdb", "postgresql")).parent
    with tempfile.TemporaryDirectory() as folder:
        options = {"cwd": folder}
        if os.geteuid() == 0:
            options["user"] = "nobody"
            shutil.chown(folder, "nobody")
        run(programs / "initdb", "-Uroot", "-Atrust", "-EUTF8", "--no-locale", "--no-sync", folder, **options)
        with serving(programs / "postgres", "-D.", "-F", "-h", HOST, "-k", "", "-pPORT", **options) as port:
            login = ["-h", HOST, f"-p{port}", "-Uroot", "-dpostgres"]
            wait_until(lambda: subprocess.call([programs / "pg_isready", *login]) == 0)
            yield port, lambda sql: run(programs / "psql", *login, "-XAtc", sql)


@pytest.fixture(scope="module")
def mariadb():
    server, client = need_command("mariadbd", "mariadb-server"), need_command("mariadb", "mariadb-client")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "app").mkdir()
        options = [
            f"--datadir={folder}",
            f"--socket={folder}/socket",
            f"--bind-address={HOST}",
            "--port=PORT",
        ]
        with serving(server, "--no-defaults", "--user=root", "--skip-grant-tables", *options) as port:
            yield port, lambda sql: run(client, "--no-defaults", "-S", f"{folder}/socket", "app", "-Ne", sql)


@pytest.fixture(scope="module")
def redis(tmp_path_factory):
    command = [need_command("redis-server", "redis-server"), "--bind", HOST, "--port", "PORT"]
    with serving(*command, cwd=tmp_path_factory.mktemp("redis")) as port:
        yield port, None


@pytest.fixture(scope="module")
def mongod(tmp_path_factory):
    """Run a replica set with one member, since transactions need one."""
    need_command("micromamba", "micromamba")  # Debian has no MongoDB
    server, shell = (MONGODB.folder() / "bin" / name for name in ("mongod", "mongo"))
    options = ["--bind_ip", HOST, "--port", "PORT", "--nounixsocket", "--replSet", "one", "--dbpath", "."]
    with serving(server, *options, cwd=tmp_path_factory.mktemp("mongod"), stdout=subprocess.DEVNULL) as port:
        run(shell, f"{HOST}:{port}", "--eval", "rs.initiate(); while (!db.isMaster().ismaster) sleep(100)")
        yield port, None


@pytest.fixture(scope="module")
def http_server(go):
    with serving(*go, "serve", "PORT") as port:
        yield port, None


@pytest.fixture(scope="module")
def grpc_server():
    def add(request, context):
        context.send_initial_metadata(())
        return request

    methods = {"Add": add, "Down": lambda _, context: context.abort(grpc.StatusCode.UNAVAILABLE, "down")}
    handlers = {name: grpc.unary_unary_rpc_method_handler(method) for name, method in methods.items()}
    with ThreadPoolExecutor(1) as pool:
        server = grpc.server(pool, [grpc.method_handlers_generic_handler("shop.v1.Orders", handlers)])
        port = server.add_insecure_port(f"{HOST}:0")
        server.start()
        yield port, None
        server.stop(0).wait()


class Relay:
    """Records traffic. It resets a connection when the reply to a write of the kind `cut_at` begins."""

    def __init__(self, port, cut_at=None):
        self.port, self.cut_at, self.pieces, self.has_cut = port, cut_at, [], False
        self._numbers, self._connections, self._target = itertools.count(), [], None

    async def run(self, *command):
        async with await asyncio.start_server(self._connect, HOST, 0) as server:
            process = await asyncio.create_subprocess_exec(*command, str(server.sockets[0].getsockname()[1]))
            await process.wait()
            await asyncio.gather(*self._connections)
        return process.returncode

    async def _connect(self, from_caller, to_caller):
        self._connections.append(asyncio.current_task())
        number, reader = next(self._numbers), ConnectionReader()
        from_callee, to_callee = await asyncio.open_connection(HOST, self.port)
        await asyncio.gather(
            self._forward(number, reader, True, from_caller, to_callee),
            self._forward(number, reader, False, from_callee, to_caller),
        )

    async def _forward(self, number, reader, is_from_caller, source, sink):
        sink.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        with suppress(ConnectionError):
            while data := await source.read(4 if self.cut_at and is_from_caller else 65536):
                if self._target and is_from_caller:
                    await asyncio.sleep(0.1)  # lets the server answer a Flush before it gets the Sync
                self.pieces.append((number, is_from_caller, data))
                for event in feed(reader, is_from_caller, data):
                    if isinstance(event, RequestBegan) and event.kind == self.cut_at:
                        self._target = self._target or event.number
                    self.has_cut |= isinstance(event, ReplyBegan) and event.number == self._target
                if self.has_cut:
                    break
                sink.write(data)
        sink.close()


def prepare(request, name):
    port, query = request.getfixturevalue(SERVERS.get(DRIVERS[name].protocol, "http_server"))
    if query:
        query(NEW_TABLE)
    return request.getfixturevalue(DRIVERS[name].language), port, query


def drivers_of(protocol=""):
    """Leave the cases that compile the Go program to releases. test_recordings.py replays their bytes."""
    names = [name for name, driver in DRIVERS.items() if protocol in driver.protocol]
    without_go = [
        name for name in names if DRIVERS[name].language != "go" and DRIVERS[name].protocol in SERVERS
    ]
    return by_suite(names, long=without_go)


@pytest.mark.parametrize("name", drivers_of())
async def test_the_calls_of_a_driver_are_read(request, name):
    program, port, _ = prepare(request, name)
    relay = Relay(port)
    assert await relay.run(*program, name) == 0
    check_truth(relay.pieces, DRIVERS[name])
    if os.environ.get("RECORD_CALLS"):
        save(name, relay.pieces)


@pytest.mark.parametrize(("kind", "rows"), [("INSERT notes", "1"), ("COMMIT of INSERT notes", "8")])
@pytest.mark.parametrize("name", drivers_of("SQL"))
async def test_a_write_survives_a_reset_at_the_beginning_of_its_reply(request, name, kind, rows):
    program, port, query = prepare(request, name)
    relay = Relay(port, cut_at=kind)
    assert await relay.run(*program, name) != 0
    assert relay.has_cut
    assert query("SELECT count(*) FROM notes") == rows
