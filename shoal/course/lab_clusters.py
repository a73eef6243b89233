"""Chooses the cluster for a lab that a student starts, so that her work on other labs stays."""

from collections.abc import Sequence

from shoal.cluster.record import LAB_OF_CLUSTER, RECORDING, ClusterError, cluster_directory_path, load
from shoal.cluster.stored_data import has_data
from shoal.engines.simulator.cluster import lifecycle as launch
from shoal.engines.simulator.cluster import recording
from shoal.system.advice.suggestions import suggested_command


def is_lab_cluster(name: str) -> bool:
    """Return whether a lab has started the cluster of this name."""
    return (cluster_directory_path(name) / LAB_OF_CLUSTER).exists()


def is_cluster_of_seed(name: str, seed: int) -> bool:
    """Return whether the cluster of this name was started for a student's seed, and so for her lab."""
    return is_lab_cluster(name) and (cluster_directory_path(name) / LAB_OF_CLUSTER).read_text() == str(seed)


def may_have_work(name: str) -> bool:
    """Return whether a student may have built something in a lab's cluster. Raises ClusterError, OSError.

    Only the recording of a simulated cluster can prove that she has not.
    """
    if not is_lab_cluster(name):
        return False
    cluster = load(name)
    if cluster is None:
        return has_data(cluster_directory_path(name))
    if not cluster.is_simulated or launch.checkpoint_names(cluster) != [launch.START]:
        return True
    try:
        _, entries = recording.read(cluster.directory / RECORDING)
    except ClusterError:
        return True
    return any(
        isinstance(entry, recording.Ask) and entry.method not in ("GET", "HEAD") for _, entry in entries
    )


def choose_cluster(names: Sequence[str], seed: int) -> str:
    """Return the one of ``names`` that has the lab of this seed, or else the first without other work.

    Raises ClusterError if there is none.
    """
    for name in names:
        if is_cluster_of_seed(name, seed):
            return name
    for name in names:
        if not may_have_work(name):
            return name
    raise ClusterError(
        f'cluster "{names[0]}" has your work on another lab, or under another name. Nothing was changed. '
        "Give this lab another cluster with --name, or delete that work with "
        f'"{suggested_command("down", names[0])}"'
    )
