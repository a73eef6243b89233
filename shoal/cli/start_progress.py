"""Shows a progress line on the terminal while a cluster starts."""

from shoal.cli.terminal import set_status_line
from shoal.cluster.record import Cluster


class ClusterStartProgress:
    """A terminal progress line that shows how many nodes of a starting cluster are ready."""

    def __init__(self) -> None:
        self._last = ""

    def show_ready_count(self, cluster: Cluster) -> None:
        """Update the terminal's progress line with the number of nodes that are ready."""
        ready = sum(entry.state == "ready" for entry in cluster.nodes)
        started = sum(entry.process is not None for entry in cluster.nodes)
        if cluster.swarm and not cluster.etcd:
            what = "etcd"
        elif 0 < started < len(cluster.nodes):
            what = f"{started} of {len(cluster.nodes)} hosts started"
        else:
            what = f"{ready} of {len(cluster.nodes)} hosts ready"
        text = f"Starting cluster {cluster.name}: {what}"
        if text != self._last:
            set_status_line(text)
        self._last = text

    def erase_line(self) -> None:
        """Erase the progress line from the terminal."""
        set_status_line("")
