"""A real etcd for a test, on free loopback ports."""

import os
import signal
import socket
import subprocess
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path

from shoal.cluster.live.etcd import EtcdMember, EtcdProcess
from shoal.cluster.live.etcd_binary import find_binary
from tests.support.waiting import TIMEOUT_S


def free_ports(count: int) -> list[int]:
    """TCP ports of 127.0.0.1 that nobody has at this moment."""
    with ExitStack() as stack:
        probes = [stack.enter_context(socket.socket()) for _ in range(count)]
        for probe in probes:
            probe.bind(("127.0.0.1", 0))
        return [probe.getsockname()[1] for probe in probes]


def some_member(directory: Path, name: str = "etcd-1") -> EtcdMember:
    """A member that nobody else is."""
    client_port, peer_port = free_ports(2)
    return EtcdMember(name, directory, client_port, peer_port)


@asynccontextmanager
async def running_etcd(directory: Path) -> AsyncIterator[EtcdProcess]:
    """One etcd that answers; gone afterwards, whatever the test did to it."""
    etcd = EtcdProcess(some_member(directory))
    try:
        etcd.start()
        await etcd.wait_ready()
        yield etcd
    finally:
        etcd.kill()


def etcdctl(etcd: EtcdProcess, *words: str) -> str:
    """Run etcdctl against a member, and return its output."""
    command = [find_binary("etcdctl"), f"--endpoints={etcd.member.client_endpoint}", *words]
    return subprocess.check_output(command, text=True)


def pause(etcd: EtcdProcess) -> None:
    """Freeze it with SIGSTOP, and wait until all threads have stopped. Its connections stay open."""
    os.kill(etcd.pid, signal.SIGSTOP)
    deadline = time.monotonic() + TIMEOUT_S
    while etcd.pid is not None and not _is_stopped(etcd.pid) and time.monotonic() < deadline:
        time.sleep(0.01)  # a thread may still run on another processor


def resume(etcd: EtcdProcess) -> None:
    """Resume it after a pause."""
    os.kill(etcd.pid, signal.SIGCONT)


def _is_stopped(pid: int) -> bool:
    """Return whether every thread of a process is stopped (proc(5))."""
    try:
        threads = [path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/stat")]
    except OSError:
        return True  # a thread or the whole process has exited
    return all(thread.rpartition(")")[2].split()[0] in "TtZX" for thread in threads)
