"""Starts and stops clusters, restarts nodes, and sends commands to the supervisor."""

from __future__ import annotations

import json
import os
import select
import shutil
import signal
import socket
import ssl
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Literal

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
    NodeEntry,
    cluster_directory_path,
    disk_full_message,
    load,
    require_running_cluster,
)
from shoal.machine import timeouts

STOP_TIMEOUT_S = 15.0
LOG_LINES = 5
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
        if is_seen or is_cluster_directory_locked(cluster.directory):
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
            _check_started(entry)
        if is_over:
            raise ClusterError(
                f"the cluster did not start: {_log_tail(cluster.directory / 'supervisor.log')}"
            )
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


def _check_started(entry: NodeEntry) -> None:
    """Raise ClusterError if the node has died."""
    if entry.state == "dead":
        log = entry.config.directory / "output.log"
        raise ClusterError(f"{entry.config.name} did not start: {_log_tail(log)}")


def _log_tail(log: Path) -> str:
    try:
        lines = log.read_text(errors="replace").strip().splitlines()
    except OSError:
        lines = []
    return " / ".join(lines[-LOG_LINES:]) or "its log is empty"


def send_supervisor_command(cluster: Cluster, *, timeout_s: float = timeouts.HANG_S, **words: str) -> Any:
    """Have a cluster's supervisor process execute a command, and return the response. Raises ClusterError."""
    if cluster.is_remote:
        raise ClusterError(f'cluster "{cluster.name}" runs on other machines: you can only do this there')
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
        connection.settimeout(timeout_s * timeouts.timeout_scale_factor())
        try:
            connection.connect(str(cluster.command_socket))
            connection.sendall(json.dumps(words).encode())
            connection.shutdown(socket.SHUT_WR)
            timeouts.Deadline(timeout_s).wait_readable(connection.fileno())
            answer = json.loads(connection.recv(65536) or b"{}")
        except (OSError, ValueError) as error:
            raise (ClusterTimedOut if isinstance(error, TimeoutError) else ClusterError)(
                f'the supervisor of cluster "{cluster.name}" does not answer ({error}): '
                f'stop the cluster with "{suggested_command("down", cluster.name)}", '
                f'and start it again with "{suggested_command("up -d", cluster.name)}"'
            ) from None
    if "error" in answer:
        raise ClusterError(answer["error"])
    return answer


def check_restartable(cluster: Cluster) -> None:
    """Raise ClusterError if Shoal's code has changed since the cluster started.

    A restarted node would then mix the old modules that are already loaded with new modules from disk.
    """
    if cluster.is_simulated or cluster.is_remote or cluster.code == "":
        return
    from shoal.versions.code_digest import code_digest

    if cluster.code != code_digest():
        raise ClusterError(
            f'another version of Shoal has started cluster "{cluster.name}", so a node might not come back. '
            f'Nothing was stopped. "{suggested_command("down", cluster.name)}" deletes the cluster, '
            f'and "{suggested_command("up -d", cluster.name)}" starts a new one'
        )


def restart(name: str, node: str) -> None:
    """Restart a node, and wait until it is ready. Raises ClusterError."""
    cluster = require_running_cluster(name)
    if cluster.node_by_name(node).is_alive:  # a dead one has nothing to lose
        check_restartable(cluster)
    send_supervisor_command(cluster, command="restart", node=node)
    _check_started(require_running_cluster(name).node_by_name(node))


def kill_pause_or_resume_node(cluster_name: str, node: str, verb: Literal["kill", "pause", "resume"]) -> None:
    """Freeze, resume or kill a node (live/node_processes.py). Raises ClusterError if it is not running."""
    from shoal.cluster.live import node_processes  # slow to import, and `shoal up` does not need it

    cluster = require_running_cluster(cluster_name)
    entry = cluster.require_node_on_this_machine(node)
    unfinished: list[str] = []
    actions: dict[str, Callable[[NodeEntry], bool]] = {
        "kill": partial(node_processes.kill, on_unfinished=partial(unfinished.append, node)),
        "pause": node_processes.freeze,
        "resume": node_processes.resume,
    }
    if cluster.is_simulated and entry.is_alive:
        send_supervisor_command(cluster, command=verb, node=node)
    elif cluster.is_simulated or not actions[verb](entry):
        again = suggested_command(f"restart {node}", cluster_name)
        raise ClusterError(f'{node} is not running: start it with "{again}"')
    if unfinished:
        raise ClusterError(f"{node} is killed, but had not finished all syncs: it may have lost synced data")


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
