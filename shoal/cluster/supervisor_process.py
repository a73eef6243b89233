"""Starts the supervisor of a cluster from a command, and ends it together with all its processes."""

import os
import select
import shutil
import signal
import ssl
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from shoal.cluster.command import GRACE_S_MAX
from shoal.cluster.locks import is_cluster_directory_locked
from shoal.cluster.processes import (
    MARKER,
    ProcessIdentity,
    find_cluster_processes,
    identify_process,
    ignore_interrupts,
    is_process_alive,
    is_process_busy,
    send_signal,
    wait_for_exit,
)
from shoal.cluster.record import (
    Cluster,
    ClusterError,
    ClusterFromNewerVersion,
    ClusterTimedOut,
    cluster_directory_path,
    disk_full_message,
    load,
)
from shoal.cluster.stored_data import has_data
from shoal.cluster.supervisor_client import check_started, log_tail
from shoal.system.machine import timeouts
from shoal.system.versions.release import current_release
lazy from shoal.cluster.live import node_processes

STOP_TIMEOUT_S = 15.0
FULL_BYTES = 1 << 20
"""If a start fails with fewer free bytes than this, a full disk is reported as the cause."""

Progress = Callable[[Cluster], None]

_supervisors: list[subprocess.Popen[bytes]] = []
"""The supervisors that this process has started, and must reap."""


def start_supervisor(
    cluster: Cluster, module: str, progress: Progress, *held: int, owner: int | None = None
) -> Cluster:
    """Start the cluster's supervisor process with `python -m module`, and wait until all nodes are ready.

    The supervisor inherits the file descriptors ``held``. If ``owner`` is a PID, the cluster stops when that
    process exits. If the start fails, all processes are ended, and the files stay. Raises ClusterError.
    """
    changes, is_resuming = None, has_data(cluster.directory)
    cluster.release = current_release()
    try:
        cluster.save_record()
        supervisor, changes = _spawn_supervisor(cluster, module, held, owner)
        _supervisors.append(supervisor)
        return _wait_ready(cluster.name, identify_process(supervisor.pid), changes, progress)
    except BaseException as error:
        is_full = isinstance(error, Exception) and _is_disk_full(cluster.directory)
        end_processes(cluster.name, is_graceful=is_resuming)
        if is_full:
            raise ClusterError(disk_full_message(cluster.directory.parent)) from None
        raise
    finally:
        if changes is not None:
            os.close(changes)


def _is_disk_full(directory: Path) -> bool:
    """Return whether the disk that holds ``directory`` has less than 1 MiB free."""
    try:
        disk = shutil.disk_usage(directory)
    except OSError:
        return False
    return disk.free < min(FULL_BYTES, disk.total)  # a disk without a size has 0 of both


def _spawn_supervisor(
    cluster: Cluster, module: str, held: tuple[int, ...], owner: int | None
) -> tuple[subprocess.Popen[bytes], int]:
    """Start a cluster's supervisor. Return the process, and a pipe that signals changes to cluster.json.

    SSL_CERT_FILE is set to /dev/null so that importing aiohttp does not load the system's CA certificates,
    which would take a tenth of the startup time. A node loads them when it first pulls an image
    (node/edge/images/web.py).

    Python's -P flag keeps the working directory, which may be an untrusted project, out of sys.path.
    """
    changes, writer = os.pipe()
    log = cluster.directory / "supervisor.log"
    with log.open("ab") as output:
        supervisor = subprocess.Popen(  # noqa: S603 - our own module, and a checked name
            [sys.executable, "-P", "-m", module, cluster.name, str(writer), *([str(owner)] if owner else [])],
            env={
                **os.environ,
                MARKER: str(cluster.directory),
                "SHOAL_HOME": str(cluster.directory.parent),
                "PYTHONPATH": os.pathsep.join(sys.path),
                "SSL_CERT_FILE": os.devnull,
                "SHOAL_SSL_CERT_FILE": ssl.get_default_verify_paths().cafile or "",
            },
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
            pass_fds=(*held, writer),
        )
    os.close(writer)
    return supervisor, changes


def _wait_ready(name: str, supervisor: ProcessIdentity | None, changes: int, progress: Progress) -> Cluster:
    """Wait until all nodes of a starting cluster are ready, and return the cluster. Raises ClusterError.

    The cluster's state file is read again whenever the supervisor writes to the pipe ``changes``.
    """
    deadline = timeouts.Deadline(what="the cluster to start")
    is_over = False
    while True:
        cluster = load(name)
        assert cluster is not None, "the record was written before the supervisor was started"
        progress(cluster)
        # A simulated cluster resumes with its faults, so its nodes may be dead or frozen.
        awaited = ("ready", "paused", "dead") if cluster.is_simulated else ("ready",)
        if all(entry.state in awaited for entry in cluster.nodes):
            return cluster
        for entry in cluster.nodes:
            check_started(entry)
        if is_over:
            raise ClusterError(f"the cluster did not start: {log_tail(cluster.directory / 'supervisor.log')}")
        starting = [supervisor, *(entry.process for entry in cluster.nodes if entry.state != "ready")]
        deadline.restart()
        while not select.select([changes], [], [], timeouts.STEP_S)[0]:
            if any(map(is_process_busy, starting)):
                deadline.restart()
            if deadline.is_over():
                raise ClusterTimedOut(
                    f"the cluster was not ready in time, so it was stopped: {timeouts.REMEDY}"
                )
        is_over = not os.read(changes, 4096)


@ignore_interrupts()
def end_processes(name: str, *, is_graceful: bool) -> bool:
    """End all processes of a cluster, whatever state it is in. Return whether any was left to kill.

    With ``is_graceful``, containers get their full grace periods. Raises ClusterError.
    """
    directory = cluster_directory_path(name)
    try:
        cluster = load(name)
    except ClusterFromNewerVersion:
        raise
    except ClusterError:
        cluster = None  # unreadable: the processes are found by their environment
    if cluster is not None and cluster.supervisor is not None:
        is_hurried = not (is_graceful or cluster.is_remote)
        send_signal(cluster.supervisor, signal.SIGCONT)
        send_signal(cluster.supervisor, signal.SIGINT if is_hurried else signal.SIGTERM)
        timeout_s = STOP_TIMEOUT_S + (GRACE_S_MAX if is_graceful else 0)
        wait_for_exit([cluster.supervisor], timeout_s, "the cluster to stop")
    if cluster is not None and is_graceful and (orphans := [node for node in cluster.nodes if node.is_alive]):
        node_processes.stop(*orphans, grace_s=GRACE_S_MAX)
    has_killed = False
    while left := _remaining_processes(cluster, directory):  # again: they may have forked meanwhile
        has_killed = True
        for process in left:
            send_signal(process, signal.SIGKILL)
        if remaining := wait_for_exit(left, timeouts.HANG_S):
            numbers = ", ".join(str(process.pid) for process in remaining)
            raise ClusterError(f"these processes do not end: {numbers}")
    for child in list(_supervisors):
        if child.poll() is not None:
            _supervisors.remove(child)
    if is_cluster_directory_locked(directory):
        raise ClusterError(
            f'cluster "{name}" runs in another PID namespace, such as a container: stop it there'
        )
    return has_killed


def _remaining_processes(cluster: Cluster | None, directory: Path) -> list[ProcessIdentity]:
    """Return the processes of a cluster that are still running.

    These are the processes listed in cluster.json, plus any process whose environment marks it as belonging
    to the cluster in ``directory``.
    """
    recorded = (
        []
        if cluster is None
        else [*(e.process for e in cluster.nodes), *cluster.etcd, cluster.broker_process, cluster.supervisor]
    )
    everything = {
        process.pid: process for process in recorded if process is not None and is_process_alive(process)
    }
    everything |= {process.pid: process for process in find_cluster_processes(directory)}
    return list(everything.values())
