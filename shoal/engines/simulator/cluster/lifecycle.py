"""Starts a simulated cluster, and finds its checkpoints ("moments"). This runs in the `shoal` command."""

from pathlib import Path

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
from shoal.cluster.supervisor_process import start_supervisor
from shoal.engines.simulator.cluster import recording
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine import durable_files

SAVED = "saved"
"""The folder of a cluster's checkpoints."""
START = "start"
"""The checkpoint that every cluster saves automatically when it starts."""
END = "end"
"""In a stopped cluster, the name of the moment at which it has stopped."""
BEFORE_REWIND = "before-rewind-"
"""With a number, the name of a checkpoint that has what a rewind would have discarded."""
SAVED_MAX = 20
"""How many checkpoints the user can save, and how many rewinds keep theirs."""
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


def save_work_before_rewind(cluster: Cluster, target: str) -> str:
    """Save the present as a checkpoint if no other has all that the user has done; return its name or "".

    The oldest such checkpoint makes room, unless it is the ``target`` of the rewind. Raises OSError.
    """
    path, names = cluster.directory / RECORDING, checkpoint_names(cluster)
    work = _work_in(path)
    if not work or any(_work_in(checkpoint_path(cluster, name))[: len(work)] == work for name in names):
        return ""
    automatic = [name for name in names if is_automatic(name)]
    for name in set(automatic[: 1 - SAVED_MAX]) - {target}:
        checkpoint_path(cluster, name).unlink()
    number = max((int(name.removeprefix(BEFORE_REWIND)) for name in automatic), default=0) + 1
    moment = f"{BEFORE_REWIND}{number}"
    durable_files.replace_file(checkpoint_path(cluster, moment), path.read_bytes())
    return moment


def _work_in(path: Path) -> list[object]:
    """Return the inputs of a recording that can change a cluster; none if it cannot be replayed."""
    try:
        _, entries = recording.read(path)
    except ClusterError:
        return []
    work: list[object] = []
    for _, entry in entries:
        if isinstance(entry, recording.Ask) and entry.method not in ("GET", "HEAD"):
            work.append((entry.node, entry.path, entry.query, entry.body))
        elif isinstance(entry, recording.Send | recording.Change | recording.Inject | recording.Heal):
            work.append(entry)
    return work


def is_automatic(moment: str) -> bool:
    """Return whether a rewind has saved a checkpoint."""
    return moment.startswith(BEFORE_REWIND) and moment.removeprefix(BEFORE_REWIND).isdecimal()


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
    return cluster.directory / SAVED / f"{moment}.jsonl"


def checkpoint_names(cluster: Cluster) -> list[str]:
    """Return the names of all checkpoints from `shoal save`, then those of rewinds, oldest first."""
    paths = (cluster.directory / SAVED).glob("*.jsonl")
    return [
        path.stem
        for path in sorted(paths, key=lambda path: (is_automatic(path.stem), path.stat().st_mtime_ns))
    ]
