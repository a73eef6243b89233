"""Inspects the files of a cluster that does not run, without changing them."""

import shutil
import tempfile
from contextlib import closing
from pathlib import Path

from shoal.cluster.layout import etcd_directory, swarm_store_directory
from shoal.cluster.record import AUTHORITY, Cluster, ClusterError, cluster_directory_path, load
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.kvstore.errors import StoreError
lazy from shoal.kvstore.sqlite import SqliteJournal

STATE = "state.db"
WRITTEN_AFTER_STATE = ("state.db-reserve", "containers", "volumes", "layers")
"""A node creates these files only after its state.db."""


def has_data(directory: Path) -> bool:
    """Return whether a node has ever run in a cluster's directory. Until then, it holds no user's data."""
    return any(directory.glob("node-*/*"))


def find_resumable_cluster(name: str) -> Cluster | None:
    """Return the cluster of this name, if it is stopped and was kept. Raises ClusterError."""
    cluster = load(name)
    if cluster is None or not cluster.is_stopped or cluster.is_temporary:
        return None
    has_run = has_data(cluster_directory_path(name)) or any(node.state == "ready" for node in cluster.nodes)
    return cluster if has_run else None


def volume_names(directory: Path) -> list[str]:
    """Return the volumes in a live cluster's directory, each as NODE/NAME."""
    folders = sorted(directory.glob("node-*/volumes/*"))
    return [f"{folder.parents[1].name}/{folder.name}" for folder in folders]


def cannot_resume(name: str, reason: object) -> ClusterError:
    """Return the error for a stopped cluster that does not start."""
    return ClusterError(
        f'cluster "{name}" cannot resume: {reason}\nIt is kept, with its volumes, in '
        f'{cluster_directory_path(name)}. "{suggested_command("down", name)}" deletes it.'
    )


def check_data_opens(cluster: Cluster, found_in: Path) -> None:
    """Raise ClusterError if a store is missing or damaged. Its process would start empty, or fail later."""
    if cluster.directory.resolve() != found_in.resolve():
        raise ClusterError(f"it was created in {cluster.directory}: move it back there")
    if cluster.is_simulated:
        return  # the replay checks the recording, before it writes anything
    needed = [swarm_store_directory(cluster, address) for address in cluster.formed]
    if cluster.swarm:
        members = range(1, cluster.etcd_members + 1)
        needed += [etcd_directory(cluster, number) / "data/member/wal" for number in members]
    if cluster.certificate_directory is not None:
        needed.append(cluster.certificate_directory / AUTHORITY)
    for folder in needed:
        if not any(folder.glob("*")):
            raise ClusterError(f"{folder} is missing or empty: restore it")
    for entry in cluster.nodes:
        directory = entry.config.directory
        if problem := _state_problem(directory):
            raise ClusterError(f"{problem}. Restore it, or move {directory} away to start that host empty")


def _state_problem(directory: Path) -> str:
    """Say why the store of the node in ``directory`` cannot be opened; "" if it can."""
    state = directory / STATE
    if not (state.exists() and state.stat().st_size):
        is_lost = any((directory / name).exists() for name in WRITTEN_AFTER_STATE)
        return f"{state} is missing or empty" if is_lost else ""
    # Opening a database applies its journal, so a copy is opened.
    with tempfile.TemporaryDirectory(prefix="shoal-state-") as scratch:
        try:
            for name in (STATE, f"{STATE}-wal", f"{STATE}-journal"):
                if (directory / name).exists():
                    shutil.copyfile(directory / name, Path(scratch, name))
            with closing(SqliteJournal(Path(scratch, STATE))) as journal:
                journal.read()
        except (StoreError, OSError) as error:
            reason = str(error.__cause__ or error).replace(scratch, str(directory))
            return f"{state} cannot be opened ({reason})"
    return ""
