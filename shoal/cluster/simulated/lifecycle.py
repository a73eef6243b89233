"""Starts a simulated cluster, and finds the moments that it has saved. This runs in the `shoal` command."""

from __future__ import annotations

from pathlib import Path

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions, node_entries
from shoal.cluster.record import NAME, RECORDING, Cluster, ClusterError, directory_of, existing
from shoal.cluster.simulated import recording
from shoal.suggestions import suggested

START = "start"
"""The moment that each cluster saves by itself."""
SAVED_MAX = 20
NO_BLOCK = -1
"""It uses no addresses of this machine."""


def start(name: str, beginning: recording.Beginning) -> Cluster:
    """Start a simulated cluster; return when its nodes answer. Raises ClusterError."""
    options = ClusterOptions(name, beginning.nodes, beginning.managers, settings=beginning.settings)
    nodes = node_entries(options, 0)  # the supervisor gives them the addresses of its world
    lifecycle.make_room(name)
    cluster = Cluster(
        name=name, directory=directory_of(name), block=NO_BLOCK, swarm=beginning.swarm, nodes=nodes
    )
    cluster.make_directory()
    recording.begin(cluster.directory / RECORDING, beginning)
    return lifecycle.supervise(cluster, "shoal.cluster.simulated.supervisor", lambda _: None)


def simulated(name: str) -> Cluster:
    """Return a running simulated cluster. Raises ClusterError."""
    cluster = existing(name)
    if not cluster.is_simulated:
        other = suggested("up -d --simulated --name other")
        raise ClusterError(f'cluster "{name}" runs in real time: "{other}" starts one on virtual time')
    return cluster


def saved_path(cluster: Cluster, moment: str) -> Path:
    """Return the file of a saved moment. Raises ClusterError if the name is not allowed."""
    if not NAME.fullmatch(moment):
        raise ClusterError(
            f'"{moment}" cannot name a moment: use at most 32 lower-case letters, digits, - and _'
        )
    return cluster.directory / "saved" / f"{moment}.jsonl"


def saved_names(cluster: Cluster) -> list[str]:
    """Return the names of all saved moments, the one that was saved last at the end."""
    paths = (cluster.directory / "saved").glob("*.jsonl")
    return [path.stem for path in sorted(paths, key=lambda path: path.stat().st_mtime_ns)]
