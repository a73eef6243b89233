"""Starts a simulated cluster, and finds its checkpoints ("moments"). This runs in the `shoal` command."""

from __future__ import annotations

from pathlib import Path

from shoal.advice.suggestions import suggested_command
from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions, build_node_entries
from shoal.cluster.ownership import claim_cluster_name
from shoal.cluster.record import (
    NAME,
    RECORDING,
    Cluster,
    ClusterError,
    cluster_directory_path,
    require_cluster,
    require_running_cluster,
)
from shoal.cluster.simulated import mounted_folders, recording
from shoal.cluster.stored_data import cannot_resume
from shoal.cluster.supervisor_process import start_supervisor
from shoal.machine import durable_files

START = "start"
"""The checkpoint that every cluster saves automatically when it starts."""
END = "end"
"""In a stopped cluster, the name of the moment at which it has stopped."""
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


def check_replay_spares_files(cluster: Cluster) -> None:
    """Raise ClusterError if resuming a simulated cluster could repeat old writes to the user's files."""
    try:
        _, entries = recording.read(cluster.directory / RECORDING)
        for source in sorted(mounted_folders.writable_bind_sources(entries)):
            created_ns = checkpoint_path(cluster, START).stat().st_mtime_ns
            if mounted_folders.has_changed(source, created_ns):
                raise ClusterError(
                    f"it would run all its programs again, and they can write to {source}, which has changed "
                    f'since the cluster was created. "{suggested_command(f"rewind {END}", cluster.name)}" '
                    "resumes it all the same."
                )
    except (ClusterError, OSError) as error:
        raise cannot_resume(cluster.name, error) from None


def resume_at(cluster: Cluster, moment: str) -> None:
    """Resume a stopped simulated cluster at a checkpoint, or at END. Raises ClusterError, OSError."""
    path = cluster.directory / RECORDING
    with claim_cluster_name(cluster.name):
        if not require_cluster(cluster.name).is_stopped:
            raise ClusterError(f'another command has just resumed cluster "{cluster.name}": try again')
        latest = path.read_bytes()
        if moment in checkpoint_names(cluster):
            durable_files.replace_file(path, checkpoint_path(cluster, moment).read_bytes())
    try:
        lifecycle.resume(ClusterOptions(cluster.name), (), lambda _: None)
    except BaseException:
        durable_files.replace_file(path, latest)
        raise


def require_simulated_cluster(name: str, *, may_be_stopped: bool = False) -> Cluster:
    """Return a simulated cluster, which by default must be running. Raises ClusterError."""
    cluster = require_cluster(name) if may_be_stopped else require_running_cluster(name)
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
