"""Starts a simulated cluster, and finds its checkpoints ("moments"). This runs in the `shoal` command."""

from __future__ import annotations

from pathlib import Path

from shoal.advice.suggestions import suggested_command
from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions, build_node_entries
from shoal.cluster.record import (
    NAME,
    RECORDING,
    Cluster,
    ClusterError,
    cluster_directory_path,
    require_running_cluster,
)
from shoal.cluster.simulated import recording
from shoal.cluster.supervisor_process import start_supervisor

START = "start"
"""The checkpoint that every cluster saves automatically when it starts."""
SAVED_MAX = 20
NO_BLOCK = -1
"""The address block of a simulated cluster, which uses no addresses on this machine."""


def start(name: str, initial: recording.InitialState) -> Cluster:
    """Start a simulated cluster; return when its nodes answer. Raises ClusterError."""
    options = ClusterOptions(name, initial.nodes, initial.managers, settings=initial.settings)
    nodes = build_node_entries(options, 0)  # the supervisor gives them the addresses of its world
    cluster = Cluster(
        name=name, directory=cluster_directory_path(name), block=NO_BLOCK, swarm=initial.swarm, nodes=nodes
    )
    with lifecycle.claim_new_cluster(name):
        cluster.save_record()
        recording.create_recording_file(cluster.directory / RECORDING, initial)
        return start_supervisor(cluster, lifecycle.SIMULATED_SUPERVISOR, lambda _: None)


def require_simulated_cluster(name: str) -> Cluster:
    """Return a running simulated cluster. Raises ClusterError."""
    cluster = require_running_cluster(name)
    if not cluster.is_simulated:
        other = suggested_command("up -d --simulated --name other")
        raise ClusterError(f'cluster "{name}" runs in real time: "{other}" starts one on virtual time')
    return cluster


def checkpoint_path(cluster: Cluster, moment: str) -> Path:
    """Return the path of a checkpoint from `shoal save`. Raises ClusterError if the name is invalid."""
    if not NAME.fullmatch(moment):
        raise ClusterError(
            f'"{moment}" cannot name a moment: use at most 32 lower-case letters, digits, - and _'
        )
    return cluster.directory / "saved" / f"{moment}.jsonl"


def checkpoint_names(cluster: Cluster) -> list[str]:
    """Return the names of all checkpoints from `shoal save`, oldest first."""
    paths = (cluster.directory / "saved").glob("*.jsonl")
    return [path.stem for path in sorted(paths, key=lambda path: path.stat().st_mtime_ns)]
