"""Chooses the exit code of a command that should give a verdict, but has met an error."""

from shoal.cli.output import print_error
from shoal.cluster.record import ClusterTimedOut
from shoal.node.errors import TimedOut

INVALID, UNDECIDED = 2, 3
OWN_TIMEOUTS = (TimedOut, ClusterTimedOut)
"""They say nothing about the user's files or programs."""


def report_error(error: Exception) -> int:
    """Print an error that has prevented a run, and return the exit code."""
    print_error(str(error))
    return UNDECIDED if isinstance(error, OWN_TIMEOUTS) else INVALID
