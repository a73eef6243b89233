"""Keeps the tests on this machine from the user's own servers, which they would take for the project's."""

import errno
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

from shoal.cluster.record import Cluster
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.commands import last_line
from shoal.node.keeper.socket_table import read_sockets
from shoal.node.model.gaps import Gap
from shoal.system.linux import connection_guard, syscalls
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.commands import OTHER_ENGINE
from shoal.trial.plan.layout import published_ports

DNS_PORT = 53
PORTS_VARIABLE = "SHOAL_NODE_HOST_PORTS"
PROXY_VARIABLES = ("http_proxy", "https_proxy", "all_proxy")
LOG_BYTES_MAX = 1 << 16
_AT_LOCALHOST = ("127.0.0.1", "::1", "0.0.0.0", "::")  # noqa: S104 - only compared
_PROBE = "import socket, sys; sys.exit(not socket.socket().connect_ex(('127.0.0.1', int(sys.argv[1]))))"


def guard_prefix(cluster: Cluster, log: Path, gate: Path, gated_ports: Sequence[int]) -> tuple[str, ...]:
    """Return the words before a command that guard its connections."""
    assert cluster.supervisor is not None, "the cluster runs"
    age_s = time.clock_gettime(syscalls.CLOCK_BOOTTIME) - cluster.supervisor.started / os.sysconf(
        "SC_CLK_TCK"
    )
    named = map(int, re.findall(r"\d+", os.environ.get(PORTS_VARIABLE, "")))
    paths = [f"{cluster.directory.resolve()}/"]
    if agent := os.environ.get("SSH_AUTH_SOCK"):
        paths.append(os.path.realpath(agent))
    rules = connection_guard.Rules(
        log=str(log),
        processes=[cluster.supervisor.pid],
        ports=sorted({DNS_PORT, *named, *_ports_of_proxies()}),
        network=os.readlink("/proc/self/ns/net"),
        paths=paths,
        since=time.time() - age_s,
        gate=str(gate),
        gated_ports=gated_ports,
    )
    log.touch()
    return connection_guard.command_prefix(rules)


def variables_under_guard() -> dict[str, str]:
    """Turn off LeakSanitizer, which would fail at a program's exit because it cannot trace the program."""
    return {"LSAN_OPTIONS": f"{os.environ.get('LSAN_OPTIONS', '')}:detect_leaks=0"}


def _ports_of_proxies() -> Iterator[int]:
    for name, value in os.environ.items():
        with suppress(ValueError):
            if name.lower() in PROXY_VARIABLES:
                yield urlsplit(value if "//" in value else f"//{value}").port or 0


def require_guard() -> None:
    """Try out the guard, and raise Unsupported if it does not work on this machine."""
    with socket.create_server(("127.0.0.1", 0)) as server, tempfile.NamedTemporaryFile() as log:
        rules = connection_guard.Rules(log.name, [], [], os.readlink("/proc/self/ns/net"), [], 0.0)
        probe = sys.executable, "-I", "-S", "-c", _PROBE, str(server.getsockname()[1])
        done = subprocess.run(  # noqa: S603 - our own programs
            [*connection_guard.command_prefix(rules), *probe],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            start_new_session=True,
            check=False,
        )
    if done.returncode:
        reason = last_line(done.stderr).rpartition("guarded: ")[2] or "a connection has got past the guard"
        raise Unsupported(
            f"Shoal cannot keep tests on this machine from your own servers ({reason}). It needs "
            "kernel.yama.ptrace_scope below 2, and no debugger around it. Or run the tests with --in SERVICE"
        )


def read_refusals(log: Path) -> Iterator[Gap | str]:
    """Empty the log of refusals, and yield a gap or a note for each.

    A refused server is like a port at which nothing listens, as on a new machine. But there the tests would
    have an engine, so what they wanted of it has not happened.
    """
    lines = []
    with suppress(OSError), log.open("r+", errors="replace") as file:
        lines = file.read(LOG_BYTES_MAX).splitlines()
        file.truncate(0)
    for kind, _, what in (line.partition(" ") for line in dict.fromkeys(lines)):
        if kind == connection_guard.PORT:
            yield (
                f"Shoal has kept your tests from {what}, which is a server of yours and not the project's. "
                f"If they may use it and change its data, set {PORTS_VARIABLE}=[{what.rpartition(':')[2]}]"
            )
        elif kind == connection_guard.SOCKET:
            yield f"Shoal has kept your tests from {what}, which is a server of yours and not the project's"
        elif kind == connection_guard.ENGINE:
            yield Gap(
                "dropped", f"Shoal has kept your tests from the engine at {what}", "let them use DOCKER_HOST"
            )
        elif kind == OTHER_ENGINE:
            yield Gap("dropped", f"Shoal has refused docker {what} for your tests", "leave that option out")


def require_published_ports_free(project: DeployableComposeProject, warn: Callable[[str], None]) -> None:
    """Raise Unsupported if another program on this machine has a port at which the tests seek the project."""
    busy = {
        (protocol, row.port)
        for protocol in ("tcp", "udp")
        for row in read_sockets(protocol)
        if row.is_serving and str(row.address) in _AT_LOCALHOST
    }
    for name, service in project.services_in_dependency_order.items():
        if not project.hosts_of(name):
            continue
        for port in service.get("ports", ()):
            number = str(port.get("published", ""))  # of a range, Docker takes any free port
            if number.isdecimal() and (port.get("protocol", "tcp"), int(number)) in busy:
                raise Unsupported(
                    f"{name} publishes port {number}, but another program of this machine has it: "
                    "stop that one, for example with docker compose down"
                )
    for published in published_ports(project):
        if _needs_root(published.outside):
            warn(
                f"{published.service} publishes port {published.outside}, which needs root on this machine: "
                "if the tests use it, publish one above 1023"
            )


def _needs_root(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError as error:
            return error.errno != errno.EADDRINUSE
    return False
