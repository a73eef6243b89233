"""Runs one etcd member as a process on this machine.

If etcd exits before it is ready, the error message includes the last lines of its log.
"""

import asyncio
import contextlib
import os
import ssl
import subprocess
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

lazy import aiohttp

from shoal.cluster.live.etcd_binary import EtcdFailed as EtcdFailed
from shoal.cluster.live.etcd_binary import choose_etcd_binary
from shoal.cluster.live.etcd_binary import find_binary as find_binary
from shoal.cluster.processes import port_bind_error
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY
from shoal.node.keeper.clocks import kernel_supports_clock_faults as is_guest_kernel
from shoal.system.machine import timeouts

POLL_S = 0.01
STOP_S = 1.0
"""The last members of a store wait much longer than this for a new leader, in vain."""
LOG_LINES_SHOWN = 5
HEALTH = "/health?exclude=NOSPACE"
"""A full etcd counts as ready, because its clients make room (kvstore/etcd_space.py)."""
QUOTA_BYTES = 2 << 30
"""The size at which etcd's database is full. This is etcd's default."""
SPARE_BYTES = 16 << 20
"""A full etcd gets this much more when it starts, so that its hosts can register."""

HISTORY_REVISIONS = 10_000
"""Revisions that etcd keeps for watches that reconnect. It compacts older ones every five minutes."""
ENTRIES_PER_SNAPSHOT = 1_000
"""etcd holds Raft's log in memory until it makes a snapshot. Before 3.6, its default is 100,000 entries."""


@dataclass(frozen=True, slots=True)
class EtcdMember:
    """The name, directory and addresses of an etcd member. Its data and log outlive its process."""

    name: str
    directory: Path
    client_port: int
    peer_port: int
    address: str = "127.0.0.1"
    certificates: Path | None = None
    """A directory with ca.pem, cert.pem and key.pem. If set, clients and peers must use mutual TLS."""
    saves_cpu: bool = False
    """Whether a single member ticks rarely, at the price of a slower start."""
    is_durable: bool = False
    """Whether the data must survive a power failure of the machine, and not only a crash of etcd."""

    @property
    def client_endpoint(self) -> str:
        """The host:port at which clients reach this member."""
        return f"{self.address}:{self.client_port}"

    @property
    def peer_url(self) -> str:
        """The URL at which the other etcd members reach this member."""
        return f"{self.url_scheme}://{self.address}:{self.peer_port}"

    @property
    def url_scheme(self) -> str:
        """The scheme of the member's URLs: "https" if it has certificates, else "http"."""
        return "http" if self.certificates is None else "https"

    @property
    def data_directory(self) -> Path:
        """Path of etcd's data directory."""
        return self.directory / "data"

    @property
    def log_path(self) -> Path:
        """Path of the log, to which every start appends."""
        return self.directory / "etcd.log"


def etcd_command_line(binary: Path, member: EtcdMember, cluster: Sequence[EtcdMember]) -> list[str]:
    """Return the command line that starts or restarts an etcd member.

    The election timeout is short because all members are local, and because etcd's minimum lease TTL is one
    and a half election timeouts.
    """
    heartbeat_ms, election_ms = (20, 100) if len(cluster) == 1 else (50, 250)
    if len(cluster) == 1 and member.saves_cpu:
        heartbeat_ms, election_ms = 125, 625
    client_url = f"{member.url_scheme}://{member.client_endpoint}"
    settings = {
        "name": member.name,
        "data-dir": str(member.data_directory),
        "listen-client-urls": client_url,
        "advertise-client-urls": client_url,
        "listen-peer-urls": member.peer_url,
        "initial-advertise-peer-urls": member.peer_url,
        "initial-cluster": ",".join(f"{other.name}={other.peer_url}" for other in cluster),
        "heartbeat-interval": str(heartbeat_ms),
        "election-timeout": str(election_ms),
        "auto-compaction-mode": "revision",
        "auto-compaction-retention": str(HISTORY_REVISIONS),
        "snapshot-count": str(ENTRIES_PER_SNAPSHOT),
        "logger": "zap",
        "log-level": "warn",
        "log-outputs": "stderr",
        "unsafe-no-fsync": "false" if member.is_durable else "true",
        # Web pages in a browser on this machine must not read or write the store.
        "enable-grpc-gateway": "false",
        "cors": client_url,
        "host-whitelist": member.address,
        **_tls_flags(member),
    }
    if len(cluster) == 1 and is_guest_kernel():  # its timer ticks are costly
        # The leases of supervised nodes are long, and a commit of the backend only shortens a recovery.
        settings |= {"heartbeat-interval": "500", "election-timeout": "2500", "backend-batch-interval": "10s"}
    with contextlib.suppress(FileNotFoundError):
        needed = (member.data_directory / "member/snap/db").stat().st_size + SPARE_BYTES
        if needed > QUOTA_BYTES:
            settings["quota-backend-bytes"] = str(needed)
    return [str(binary), *(f"--{name}={value}" for name, value in settings.items())]


def _tls_flags(member: EtcdMember) -> dict[str, str]:
    """Return the etcd flags that require clients and peers to have a certificate from the same CA."""
    if member.certificates is None:
        return {}
    settings: dict[str, str] = {}
    for side in ("", "peer-"):
        settings |= {
            f"{side}trusted-ca-file": str(member.certificates / AUTHORITIES),
            f"{side}cert-file": str(member.certificates / CERTIFICATE),
            f"{side}key-file": str(member.certificates / KEY),
            f"{side}client-cert-auth": "true",
        }
    return settings


class EtcdProcess:
    """The process of one etcd member. It can be stopped and restarted any number of times."""

    def __init__(self, member: EtcdMember, cluster: Sequence[EtcdMember] = ()) -> None:
        """Prepare to run an etcd member.

        ``cluster`` lists all members of its etcd cluster. Omit it for a single-member cluster.
        """
        self.member = member
        self._cluster = tuple(cluster) or (member,)
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def pid(self) -> int | None:
        """The PID, or None if it is not running."""
        return self._process.pid if self._process is not None and self._process.poll() is None else None

    def start(self, binary: Path | None = None, more_flags: Sequence[str] = ()) -> None:
        """Start etcd in a new session (setsid), so that it keeps running when the terminal closes.

        By default, the binary is chosen for the member's data. ``more_flags`` override the usual flags.
        Raises EtcdFailed if no available etcd binary can open the member's data directory, or if the client
        port or the peer port is in use.
        """
        assert self.pid is None, f"etcd {self.member.name} runs already"
        binary = binary or choose_etcd_binary(self.member.data_directory, downloads=False).path
        for port in (self.member.client_port, self.member.peer_port):
            check_port_free(self.member.address, port)
        self.member.directory.mkdir(parents=True, exist_ok=True)
        # etcd also reads settings from ETCD_*. The user may have set them for another etcd.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCD_")}
        with self.member.log_path.open("ab") as log:
            self._process = subprocess.Popen(  # noqa: S603 - no shell, and no user input
                [*etcd_command_line(binary, self.member, self._cluster), *more_flags],
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def restart(self, binary: Path) -> None:
        """Start etcd again on its data. Raises EtcdFailed if that is gone: hosts would forget the swarm."""
        if not self.member.data_directory.is_dir():
            raise EtcdFailed(f"{self.member.data_directory} is missing: restore it")
        self.start(binary)

    async def wait_ready(self, timeout_s: float = timeouts.HANG_S) -> None:
        """Wait until this etcd member accepts writes. Raises EtcdFailed if it exits or the wait times out."""
        deadline = timeouts.Deadline(timeout_s)
        while not await is_healthy(self.member):
            self._check_running()
            if deadline.is_over():
                raise EtcdFailed(
                    f"{self._display_name()} did not answer within {timeout_s:g} s{self._log_tail()}"
                )
            await asyncio.sleep(POLL_S)
        self._check_running()

    def stop(self) -> None:
        """Ask etcd to exit, and kill it if it takes long. Some versions can lose data if they are killed."""
        if self._process is not None:
            self._process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(STOP_S * timeouts.timeout_scale_factor())
        self.kill()

    def kill(self) -> None:
        """Kill the etcd process with SIGKILL, and keep its data directory."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def _check_running(self) -> None:
        if self.pid is None:
            raise EtcdFailed(f"{self._display_name()} has ended{self._log_tail()}")

    def _display_name(self) -> str:
        return f"etcd {self.member.name} at {self.member.client_endpoint}"

    def _log_tail(self) -> str:
        with self.member.log_path.open(errors="replace") as log:
            lines = deque(log, LOG_LINES_SHOWN)
        return f"; {self.member.log_path} ends with:\n{''.join(lines)}" if lines else ""


def check_port_free(address: str, port: int) -> None:
    """Raise EtcdFailed if this port is in use."""
    if (error := port_bind_error(address, port)) is not None:
        raise EtcdFailed(
            f"etcd cannot listen on {address} port {port}: {error.strerror}; "
            "stop the program that uses it, or choose another port"
        )


async def is_healthy(member: EtcdMember) -> bool:
    """Return whether the member reports that it is healthy, which means that it can commit."""
    url = f"{member.url_scheme}://{member.client_endpoint}{HEALTH}"
    try:
        request = aiohttp.request("GET", url, ssl=_ssl_context(member) or True)
        async with timeouts.timeout(1.0), request as answer:
            return b'"health":"true"' in await answer.read()
    except OSError, TimeoutError, aiohttp.ClientError:
        return False


def _ssl_context(member: EtcdMember) -> ssl.SSLContext | None:
    if member.certificates is None:
        return None
    context = ssl.create_default_context(cafile=str(member.certificates / AUTHORITIES))
    context.load_cert_chain(member.certificates / CERTIFICATE, member.certificates / KEY)
    return context
