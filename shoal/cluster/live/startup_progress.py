"""Reports the progress of a cluster's start to the command that waits for it."""

import contextlib
import os

from shoal.cluster.record import Cluster


class StartupProgressPipe:
    """A pipe through which a cluster's supervisor tells the waiting `shoal up` to reread cluster.json.

    It is used only during startup, and is closed once all nodes are ready.
    """

    def __init__(self, descriptor: int) -> None:
        self._descriptor: int | None = descriptor

    def signal_cluster_state_changed(self, cluster: Cluster) -> None:
        """Notify `shoal up` that cluster.json has changed, and close the pipe if all nodes are ready."""
        if self._descriptor is not None:
            with contextlib.suppress(OSError):  # `shoal up` has exited
                os.write(self._descriptor, b".")
            if all(entry.state == "ready" for entry in cluster.nodes):
                self.close()

    def close(self) -> None:
        """Close this process's end of the pipe that reports startup progress to `shoal up`.

        Forked children must call this too, because `shoal up` sees EOF only when every copy is closed.
        """
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None
