"""The errors of clusters."""


class ClusterError(Exception):
    """An error for the user: what is wrong, and what to do."""


class ClusterTimedOut(ClusterError):
    """A process of the cluster has not started or answered in time."""


class ClusterFromNewerVersion(ClusterError):
    """Raised for a cluster started by a newer Shoal. Its processes and files must not be touched."""
