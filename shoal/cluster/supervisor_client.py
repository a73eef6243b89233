"""Sends commands to the supervisor of a cluster of this machine."""

import json
import socket
from pathlib import Path
from typing import Any

from shoal.cluster.record import (
    Cluster,
    ClusterError,
    ClusterTimedOut,
    NodeEntry,
    require_running_cluster,
)
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine import timeouts
lazy from shoal.system.versions.code_digest import code_digest

LOG_LINES = 5


def check_started(entry: NodeEntry) -> None:
    """Raise ClusterError if the node has died."""
    if entry.state == "dead":
        log = entry.config.directory / "output.log"
        raise ClusterError(f"{entry.config.name} did not start: {log_tail(log)}")


def log_tail(log: Path) -> str:
    """Return the last lines of a log as one line."""
    try:
        lines = log.read_text(errors="replace").strip().splitlines()
    except OSError:
        lines = []
    return " / ".join(lines[-LOG_LINES:]) or "its log is empty"


def send_supervisor_command(
    cluster: Cluster, *, timeout_s: float = timeouts.HANG_S, what: str = "", **words: str
) -> Any:
    """Have a cluster's supervisor process execute a command, and return the response. Raises ClusterError.

    If ``what`` names what the command waits for, a long wait is reported on stderr.
    """
    if cluster.is_remote:
        raise ClusterError(foreign_store_message(cluster))
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
        connection.settimeout(timeout_s * timeouts.timeout_scale_factor())
        try:
            connection.connect(str(cluster.command_socket))
            connection.sendall(json.dumps(words).encode())
            connection.shutdown(socket.SHUT_WR)
            timeouts.Deadline(timeout_s, what).wait_readable(connection.fileno())
            answer = json.loads(connection.recv(65536) or b"{}")
        except (OSError, ValueError) as error:
            raise (ClusterTimedOut if isinstance(error, TimeoutError) else ClusterError)(
                f'the supervisor of cluster "{cluster.name}" does not answer ({error}): '
                f'stop the cluster with "{suggested_command("stop", cluster.name)}", '
                f'and resume it with "{suggested_command("up -d", cluster.name)}"'
            ) from None
    if "error" in answer:
        raise ClusterError(answer["error"])
    return answer


def check_restartable(cluster: Cluster) -> None:
    """Raise ClusterError if Shoal's code has changed since the cluster started.

    A restarted node would then mix the old modules that are already loaded with new modules from disk.
    """
    if cluster.is_simulated or cluster.is_remote or cluster.is_temporary:
        return
    if cluster.code != code_digest():
        raise ClusterError(
            f'another version of Shoal has started cluster "{cluster.name}", so a host might not come back. '
            f'Nothing was stopped. "{suggested_command("stop", cluster.name)}" stops the cluster, '
            f'and "{suggested_command("up -d", cluster.name)}" resumes it with this version'
        )


def restart_node(name: str, node: str) -> None:
    """Restart a node of this machine, and wait until it is ready. Raises ClusterError."""
    cluster = require_running_cluster(name)
    if cluster.node_by_name(node).is_alive:  # a dead one has nothing to lose
        check_restartable(cluster)
    send_supervisor_command(cluster, command="restart", node=node)
    check_started(require_running_cluster(name).node_by_name(node))


def foreign_store_message(cluster: Cluster) -> str:
    """Say that Shoal cannot stop an etcd member of a cluster on other machines, and what to do."""
    return (
        f'Shoal has not started the etcd of cluster "{cluster.name}", and cannot stop a member. '
        'Stop it where it runs, as with "docker compose kill etcd-2"'
    )
