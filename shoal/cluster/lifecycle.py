"""Starts and stops clusters, and their nodes."""

from __future__ import annotations

import os
import select
import shutil
import signal
import ssl
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Literal

from shoal.advice.suggestions import suggested_command
from shoal.cluster.address_blocks import reserve_address_block
from shoal.cluster.deletion import delete_cluster_directory
from shoal.cluster.layout import ClusterOptions, build_cluster_record
from shoal.cluster.ownership import is_cluster_directory_locked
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
    require_running_cluster,
)
from shoal.cluster.supervisor_client import check_restartable as check_restartable
from shoal.cluster.supervisor_client import check_started, log_tail
from shoal.cluster.supervisor_client import send_supervisor_command as send_supervisor_command
from shoal.machine import timeouts

STOP_TIMEOUT_S = 15.0
FULL_BYTES = 1 << 20
"""If a start fails with fewer free bytes than this, a full disk is reported as the cause."""

Progress = Callable[[Cluster], None]

_supervisors: list[subprocess.Popen[bytes]] = []
"""The supervisors that this process has started, and must reap."""


def start(options: ClusterOptions, progress: Progress) -> Cluster:
    """Start a cluster and wait until all nodes are ready. On failure, stop it and raise ClusterError."""
    remove_dead_cluster(options.name)
    try:
        claimed = reserve_address_block(options.block, name=options.name, last=options.temporary)
        with claimed.held:
            cluster = build_cluster_record(options, claimed.block)
            _download_etcd(cluster)
            cluster.make_directory()
            module, owner = "shoal.cluster.live.supervisor", os.getpid() if options.temporary else None
            return start_supervisor(cluster, module, progress, claimed.held.fileno(), owner=owner)
    except BaseException:
        with suppress(OSError):
            cluster_directory_path(options.name).rmdir()  # the empty one that has reserved a temporary name
        raise


def _download_etcd(cluster: Cluster) -> None:
    """Download etcd if it is needed and not cached yet.

    The calling command does this instead of the background supervisor, so that the user sees the messages.
    """
    if not cluster.nodes[0].config.internet:
        return
    from shoal.cluster.live import etcd_binary  # most commands do not need it

    if not etcd_binary.DOWNLOAD.unpack_folder.is_dir():
        with suppress(etcd_binary.EtcdFailed):  # the supervisor reports it, if the cluster needs a store
            etcd_binary.choose_etcd_binary()


def remove_dead_cluster(name: str) -> None:
    """Clean up after a dead cluster of this name. Raises ClusterError if it is still running."""
    cluster = load(name)
    if cluster is not None:
        is_seen = is_process_alive(cluster.supervisor) or any(entry.is_alive for entry in cluster.nodes)
        if is_seen or cluster.is_remote or is_cluster_directory_locked(cluster.directory):
            raise ClusterError(
                f'cluster "{name}" is already running: see "{suggested_command("status", name)}", '
                f'stop it with "{suggested_command("down", name)}", or start another one with --name'
            )
        stop(name)


def start_supervisor(
    cluster: Cluster, module: str, progress: Progress, *held: int, owner: int | None = None
) -> Cluster:
    """Start the cluster's supervisor process with `python -m module`, and wait until all nodes are ready.

    The supervisor inherits the file descriptors ``held``. If ``owner`` is a PID, the cluster stops when that
    process exits.
    """
    changes = None
    try:
        cluster.save_record()
        supervisor, changes = _spawn_supervisor(cluster, module, held, owner)
        _supervisors.append(supervisor)
        return _wait_ready(cluster.name, identify_process(supervisor.pid), changes, progress)
    except BaseException as error:
        is_full = isinstance(error, Exception) and _is_disk_full(cluster.directory)
        stop(cluster.name)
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
        if all(entry.state == "ready" for entry in cluster.nodes):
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


def restart(name: str, node: str) -> None:
    """Restart a node, and wait until it is ready. Raises ClusterError."""
    from shoal.cluster.hosts.host import open_host  # slow to import, and `shoal up` does not need it

    with closing(open_host(require_running_cluster(name), node)) as host:
        host.power.restart()


def kill_pause_or_resume_node(cluster_name: str, node: str, verb: Literal["kill", "pause", "resume"]) -> None:
    """Kill, freeze or resume a node. Raises ClusterError if it is not running."""
    from shoal.cluster.hosts.host import open_host

    cluster = require_running_cluster(cluster_name)
    with closing(open_host(cluster, node)) as host:
        if cluster.is_simulated:
            if was_running := cluster.node_by_name(node).is_alive:
                send_supervisor_command(cluster, command=verb, node=node)
        elif verb == "kill":
            if (result := host.power.kill()) == "killed during a sync":
                raise ClusterError(
                    f"{node} is killed, but had not finished all syncs: it may have lost synced data"
                )
            was_running = result == "killed"
        else:
            was_running = host.power.freeze() if verb == "pause" else host.power.resume()
    if not was_running:
        again = suggested_command(f"restart {node}", cluster_name)
        raise ClusterError(f'{node} is not running: start it with "{again}"')


@ignore_interrupts()
def stop(name: str) -> bool:
    """Stop a cluster, whatever state it is in, and delete its files. Raises ClusterError.

    Return False if there is no cluster of this name. Ctrl-C is ignored until the cleanup has finished.
    """
    directory = cluster_directory_path(name)
    try:
        cluster = load(name)
    except ClusterFromNewerVersion:
        raise
    except ClusterError:
        cluster = None  # unreadable: the processes are found by their environment
    had_directory = directory.exists()
    if cluster is not None and is_process_alive(cluster.supervisor) and cluster.supervisor is not None:
        send_signal(cluster.supervisor, signal.SIGCONT)
        send_signal(cluster.supervisor, signal.SIGTERM)
        wait_for_exit([cluster.supervisor], STOP_TIMEOUT_S)
    left = _remaining_processes(cluster, directory)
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
    delete_cluster_directory(directory)
    return had_directory or bool(left)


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
