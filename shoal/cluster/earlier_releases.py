"""Keeps the `shoal up` of releases up to 0.6.0 from deleting a cluster that this release stops.

That command deletes a stopped cluster unless it cannot read the record, so the record gets today's format.
"""

import signal
from contextlib import suppress

from shoal.advice.suggestions import suggested_command
from shoal.cluster.command import GRACE_S_MAX
from shoal.cluster.processes import ignore_interrupts, is_process_alive, send_signal
from shoal.cluster.record import Cluster, ClusterError, cluster_directory_path, load
from shoal.versions.stored_formats import CLUSTER


@ignore_interrupts()
def upgrade_running_cluster(name: str) -> None:
    """Upgrade the record of a cluster that is about to stop, if a release up to 0.6.0 runs it.

    The `shoal up` that has started it may still wait in a terminal, and deletes the cluster as soon as the
    supervisor exits. A live supervisor would write the former format once more, so it is ended here.
    """
    cluster = _load_older_record(name)
    if cluster is None or cluster.boot_id or cluster.is_remote or not is_process_alive(cluster.supervisor):
        return
    with suppress(OSError):  # the disk is full: upgrade_stopped_cluster() tries again, and reports it
        if cluster.is_simulated:
            cluster.save_record()
            return
        from shoal.cluster.live import node_processes  # slow to import

        send_signal(cluster.supervisor, signal.SIGSTOP)
        cluster.save_record()
        node_processes.stop(*cluster.nodes, grace_s=GRACE_S_MAX)
        send_signal(cluster.supervisor, signal.SIGKILL)


def upgrade_stopped_cluster(name: str) -> None:
    """Upgrade a stopped cluster's record, if an earlier release has written it. Raises ClusterError."""
    if (cluster := _load_older_record(name)) is None:
        return
    cluster.forget_processes()
    try:
        cluster.save_record()
    except OSError as error:
        raise ClusterError(
            f'cluster "{name}" is stopped, but {cluster.record_path} cannot be written ({error.strerror}). '
            f'Repeat "{suggested_command("stop", name)}", or an earlier Shoal can delete the cluster'
        ) from None


def _load_older_record(name: str) -> Cluster | None:
    """Return a cluster if its record has an earlier format, and can be saved where it was found."""
    directory = cluster_directory_path(name)
    try:
        cluster = load(name) if CLUSTER.is_older((directory / "cluster.json").read_bytes()) else None
    except OSError, ClusterError:
        return None  # no release can read it
    return cluster if cluster is not None and cluster.directory.resolve() == directory.resolve() else None
