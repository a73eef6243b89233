"""Starts one real server of each system that has a ready client, on a loopback address."""

import contextlib
import json
import os
import signal
import socket
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from shoal.databases.credentials import Login
from tests.support.addresses import free_port, some_address
from tests.support.session import need_command
from tests.support.waiting import wait_until
from tests.tools.real_bugs.table import CLUSTERS, MARIADB

BUILDS = CLUSTERS | {"mariadb": MARIADB}
PASSWORD = "marmalade7"
LOGINS = {
    "mysql": Login("shop", PASSWORD, "shop"),
    "nats": Login("shop", PASSWORD),
    "postgres": Login("shop", PASSWORD, "postgres"),
    "redis": Login("", PASSWORD),
}
"""The other servers need no password."""


@dataclass
class Server:
    system: str
    folder: Path
    host: str = field(default_factory=some_address)
    port: int = 0
    pid: int = 0

    def spare_port(self) -> int:
        return free_port(self.host, socket.SOCK_STREAM)

    def is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((self.host, self.port)) == 0

    def is_stopped(self) -> bool:
        """Return whether SIGSTOP has reached every thread of the server and of its children."""
        states = [file for pid in self._pids() for file in Path(f"/proc/{pid}/task").glob("*/stat")]
        with contextlib.suppress(OSError):  # a thread has just ended
            return all(file.read_text().rpartition(") ")[2][0] in "TZ" for file in states)
        return False

    def _pids(self) -> list[int]:
        children = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()
        return [self.pid, *map(int, children)]

    def send_signal(self, number: int) -> None:
        """Signal the server and its children. Those of PostgreSQL have left its process group."""
        for pid in self._pids():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)


@contextlib.contextmanager
def running_server(system: str, folder: Path, *options: str) -> Iterator[Server]:
    """Yield a server that listens. It may not serve yet."""
    build, server = BUILDS[system].folder(), Server(system, folder)
    server.port = server.spare_port()
    folder.mkdir(exist_ok=True)
    command = ["env", f"LD_LIBRARY_PATH={build}", *map(str, _prepare_command(server, build)), *options]

    def is_listening() -> bool:
        assert process.poll() is None, (folder / "log").read_text()
        return server.is_listening()

    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process,
    ):
        server.pid = process.pid
        try:
            wait_until(is_listening, why=f"{system} does not listen")
            yield server
        finally:
            if process.poll() is None:
                server.send_signal(signal.SIGSTOP)  # so that it starts no further child
                server.send_signal(signal.SIGKILL)


def _prepare_command(server: Server, build: Path) -> list[object]:
    """Write a server's first files, and return its command."""
    host, port, folder = server.host, server.port, server.folder
    match server.system:
        case "consul":
            ports = {name: server.spare_port() for name in ("server", "serf_lan")}
            ports |= {"http": port, "dns": -1, "grpc": -1, "serf_wan": -1}
            settings = {"ports": ports, "bind_addr": host, "client_addr": host, "disable_update_check": True}
            (folder / "consul.json").write_text(json.dumps(settings))
            return [build / "consul", "agent", "-dev", "-config-file=consul.json"]
        case "etcd":
            urls = [f"--{kind}-client-urls=http://{host}:{port}" for kind in ("listen", "advertise")]
            return [build / "etcd", *urls, f"--listen-peer-urls=http://{host}:0"]
        case "mongodb":
            return [build / "mongod", "--dbpath=.", "--nounixsocket", f"--bind_ip={host}", f"--port={port}"]
        case "mariadb" | "mysql":
            return _prepare_mysql(server, build)
        case "nats":
            login = "--user=shop", f"--pass={PASSWORD}"
            return [build / "nats-server", "-js", "-sd", ".", "-a", host, "-p", port, *login]
        case "postgres":
            (folder / "password").write_text(PASSWORD)
            # It refuses to run as root, and leaves its shared memory behind when it is killed.
            as_user = "unshare", "--map-user=1", "--ipc"
            login = "-Ushop", "-Ascram-sha-256", "--pwfile=password"
            _run(folder, *as_user, build / "bin/initdb", *login, "--no-sync", "--no-locale", "data")
            (folder / "data/pg_hba.conf").write_text("host all all all scram-sha-256\n")
            memory = "--dynamic-shared-memory-type=mmap"
            return [
                *as_user,
                build / "bin/postgres",
                "-Ddata",
                "-F",
                "-h",
                host,
                "-p",
                port,
                "-k",
                "",
                memory,
            ]
        case "redis":
            return [build / "redis-server", "--bind", host, "--port", port, "--requirepass", PASSWORD]
        case "zookeeper":
            settings = f"dataDir=data clientPortAddress={host} clientPort={port} admin.enableServer=false"
            (folder / "zoo.cfg").write_text(settings.replace(" ", "\n"))
            java = need_command("java", "default-jre-headless"), "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"
            return [*java, "-cp", build / "*", "org.apache.zookeeper.server.ZooKeeperServerMain", "zoo.cfg"]
    raise AssertionError(f"add a server for {server.system}")


def _prepare_mysql(server: Server, build: Path) -> list[object]:
    data = server.folder / "data"
    options = ["--no-defaults", "--user=root", f"--datadir={data}", "--socket=socket", "--skip-name-resolve"]
    options += [f"--bind-address={server.host}", f"--port={server.port}", "--innodb-use-native-aio=off"]
    if server.system == "mariadb":
        data.mkdir()
        return [build / "mariadbd", *options, "--skip-grant-tables", "--innodb-log-file-size=8M"]
    options += ["--mysqlx=off", "--performance-schema=off", "--innodb-redo-log-capacity=8M"]
    _run(
        server.folder, "env", f"LD_LIBRARY_PATH={build}", build / "mysqld", *options, "--initialize-insecure"
    )
    first = server.folder / "first.sql"
    first.write_text(
        f"create database shop; create user shop identified by '{PASSWORD}'; grant all on shop.* to shop;"
    )
    return [build / "mysqld", *options, f"--init-file={first}"]


def _run(folder: Path, *command: object) -> None:
    done = subprocess.run(list(map(str, command)), cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
